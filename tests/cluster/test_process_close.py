"""The harness ends only the processes that it has started, also after the pids have wrapped. It
waits until their last thread has ended."""

import sys
import unittest

from harness import PATIENCE_S, Process, proc_stats, session_pids, wait_until

MAIN_THREAD_ENDS = """
import ctypes, threading, time
threading.Thread(target=time.sleep, args=[120]).start()
ctypes.CDLL(None).pthread_exit(None)
"""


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

    def test_a_process_lives_until_its_last_thread_ends(self) -> None:
        process = Process([sys.executable, "-c", MAIN_THREAD_ENDS])
        self.addCleanup(process.close)
        wait_until(lambda: dict(proc_stats())[process.pid][0] == "Z", PATIENCE_S, "a zombie")
        self.assertEqual(session_pids(process.pid), [process.pid])
        process.close()
        self.assertEqual(session_pids(process.pid), [])
