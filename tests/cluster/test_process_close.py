"""The harness ends only the processes that it has started, also after the pids have wrapped."""

import unittest

from harness import Process, session_pids


class Close(unittest.TestCase):
    def test_a_later_session_with_the_same_number_is_left_alone(self) -> None:
        ended, stranger = Process(["true"]), Process(["sleep", "60"])
        self.addCleanup(stranger.close)
        ended.wait(30)
        ended.pid = stranger.pid
        ended.close()
        self.assertIsNone(stranger.popen.poll())

    def test_its_own_orphans_are_ended(self) -> None:
        parent = Process(["sh", "-c", "sleep 60 &"])
        parent.wait(30)
        self.assertTrue(session_pids(parent.pid))
        parent.close()
        self.assertEqual(session_pids(parent.pid), [])
