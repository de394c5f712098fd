"""A joining node is ready only when it has caught up and votes."""

import os
import select
import socket
import unittest
import urllib.error
import urllib.request

from harness import DraxTestCase, Process, ports_find
from slow_link import SlowLink

TIMEOUT_S = 20


def readyz(http: str) -> int:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{http}/readyz", timeout=TIMEOUT_S) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        with error:
            return error.code


class Readiness(DraxTestCase):
    def test_all_signals_wait_for_the_promotion(self) -> None:
        first = self.node("first")
        for number in range(20):
            revision = first.call("put", f"key/{number}", os.urandom(100_000))["index"]

        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(manager.close)
        manager.bind(os.path.join(self.directory(), "notify"))
        manager.settimeout(TIMEOUT_S)
        read_fd, write_fd = os.pipe()
        self.addCleanup(os.close, read_fd)
        self.addCleanup(os.close, write_fd)
        http = f"127.0.0.1:{ports_find(1)[0]}"
        node = self.node("joining", start=False, peers=[first.addr])
        # Heartbeats pass, but the data would take 16 s.
        line = SlowLink(node.raft_addr, mbit=1)
        self.addCleanup(line.close)
        node.flags = ["--raft-advertise", line.addr, "--http", http, "--ready-fd", str(write_fd)]
        node.process = Process(node.argv(), {"NOTIFY_SOCKET": manager.getsockname()}, node.log,
                               pass_fds=[write_fd])

        self.assertRegex(manager.recv(4096), b"^EXTEND_TIMEOUT_USEC=")
        node.process.line_wait(lambda text: "until it has caught up" in text, TIMEOUT_S)
        self.assertEqual(node.status()["role"], "learner")
        self.assertEqual([text for text in node.process.lines() if "ready" in text], [])
        self.assertEqual(select.select([read_fd], [], [], 0)[0], [])
        self.assertEqual(readyz(http), 503)

        line.bytes_a_second *= 1000
        while manager.recv(4096) != b"READY=1":
            pass
        status = node.status()
        self.assertEqual((status["role"], status["revision"]), ("follower", revision))
        self.assertLessEqual(status["members_index"], status["applied"])
        node.ready_wait()
        self.assertEqual(os.read(read_fd, 1), b"\n")
        self.assertEqual(readyz(http), 200)


if __name__ == "__main__":
    unittest.main()
