"""draxd --actors threads: what differs from three processes."""

import ctypes
import os
import pathlib
import signal
import socket

from harness import DraxTestCase, Process, put_until_done

THREADS = ["--actors", "threads"]
PTRACE_ATTACH, WAIT_ALL = 16, 0x40000000


class Threads(DraxTestCase):
    def test_one_process_that_is_started_again_whole(self) -> None:
        node = self.node(flags=THREADS)
        (pid,) = set(node.actors().values())
        self.assertEqual(pathlib.Path(f"/proc/{pid}/comm").read_text(), "drax-actors\n")
        node.call("put", "k", "v")
        node.kill("raft")
        put_until_done(node, "after", "v", 30)
        self.assertNotIn(pid, node.actors().values())
        self.assertEqual(node.call("get", "k")["value"], b"v")

    def test_a_data_directory_works_with_threads_and_processes(self) -> None:
        node = self.node(env={"DRAX_ACTORS": "Threads"})
        node.call("put", "k", "v")
        node.flags = ["--actors=processes"]
        self.assertEqual(len(set(node.restart().actors().values())), 3)
        self.assertEqual(node.call("get", "k")["value"], b"v")

    def test_without_a_supervisor(self) -> None:
        node = self.node(start=False)
        alone = Process(node.argv("actors"), log=node.log)
        self.addCleanup(alone.close)
        put_until_done(node, "k", "v", 30)
        second = Process(node.argv("storage"))
        self.addCleanup(second.close)
        self.assertEqual(second.wait(30), 69)
        alone.signal(signal.SIGTERM)
        self.assertEqual(alone.wait(30), 0)

    def test_an_actor_that_cannot_start_ends_the_node(self) -> None:
        node = self.node(flags=THREADS, start=False)
        host, port = node.raft_addr.split(":")
        with socket.create_server((host, int(port))):
            self.assertEqual(node.start(wait=False).process.wait(30), 69)

    def test_actors_that_hang_beside_the_main_thread_are_noticed(self) -> None:
        node = self.node(flags=THREADS)
        pid = node.pid_of("raft")
        names = pathlib.Path(f"/proc/{pid}/task").glob("*/comm")
        named = {int(name.parent.name) for name in names if name.read_text() == "drax-actors\n"}
        stopped = [thread for thread in named - {pid}
                   if ctypes.CDLL(None).ptrace(PTRACE_ATTACH, thread, None, None) == 0]
        self.assertGreaterEqual(len(stopped), 2)
        try:
            node.process.line_wait(lambda line: "actors has taken no turn" in line, 60)
        finally:
            os.kill(pid, signal.SIGKILL)
            for thread in stopped:
                while os.WIFSTOPPED(os.waitpid(thread, WAIT_ALL)[1]):
                    continue
        put_until_done(node, "k", "v", 30)
