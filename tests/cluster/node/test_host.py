"""Whatever the machine does to a node's processes, the node keeps running or ends as a whole."""

import contextlib
import os
import shutil
import signal
import socket
import struct
import time
import unittest

import harness
from harness import ACTORS, DraxTestCase, Node, pid_signal, proc_stats, put_until_done

TIMEOUT_S = 60
NOBODY = 65534
CAP_NET_BIND_SERVICE = 1 << 10
DESCRIPTORS = 200
HUNG_S = 17  # a little more than SUPERVISOR_HUNG_MS
STRANGERS = 900
GREETING = b"\xff" + b"\0" * 8 + b"\x7f\x03\x00NULL" + b"\0" * 48
READY = b"\x04\x29\x05READY\x0bSocket-Type\x00\x00\x00\x06DEALER\x08Identity\0\0\0\0"
FRAME = b"\x02" + struct.pack(">Q", 3 << 19) + b"x" * 64


def cpu_seconds(pid: int) -> float:
    fields = dict(proc_stats())[pid]
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class HostTest(DraxTestCase):
    def test_hangup(self) -> None:
        node: Node = self.node()
        pids = {"supervisor": node.pid, **node.actors()}
        self.assertEqual(len(pids), 1 + len(ACTORS))
        for pid in pids.values():
            self.assertTrue(pid_signal(pid, signal.SIGHUP))
        put_until_done(node, "k", "v", 5)
        self.assertEqual({"supervisor": node.pid, **node.actors()}, pids)

    def test_few_descriptors(self) -> None:
        """The processes continue with the descriptors that they have, and do not spin."""
        node: Node = self.node(prefix=["prlimit", f"--nofile={DESCRIPTORS}", "--"])
        assert node.process
        client = self.client(node)
        client.call("put", "k", "v")
        gateway = node.pid_of("gateway")
        before = cpu_seconds(gateway)
        many = [self.client(node) for _ in range(DESCRIPTORS)]
        node.process.line_wait(lambda line: "not accepting new connections" in line, TIMEOUT_S)
        time.sleep(HUNG_S)
        self.assertLess(cpu_seconds(gateway) - before, HUNG_S / 4)
        client.call("put", "k", "w")
        self.assertEqual(node.pid_of("gateway"), gateway)
        for other in many:
            other.close()
        node.process.line_wait(lambda line: "accepting new connections again" in line, TIMEOUT_S)
        put_until_done(node, "k", "x", 5)

    def test_announced_frames(self) -> None:
        """A frame takes memory as it comes in, not when it is announced."""
        node: Node = self.node()
        gateway = node.pid_of("gateway")
        host, port = node.addr.rsplit(":", 1)
        with contextlib.ExitStack() as strangers:
            for _ in range(STRANGERS):
                stranger = strangers.enter_context(socket.create_connection((host, int(port))))
                stranger.sendall(GREETING + READY + FRAME)
            put_until_done(node, "k", "v", TIMEOUT_S)  # it has handled all earlier clients
            time.sleep(2)  # twice the longest interval between memory checks
            put_until_done(node, "k", "v", TIMEOUT_S)
            self.assertEqual(node.pid_of("gateway"), gateway)

    def test_busy_service_manager(self) -> None:
        """A notification that does not fit into the queue is sent again."""
        path = os.path.join(self.directory(), "notify")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(path)
            manager.settimeout(TIMEOUT_S)
            others = 0
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
                other.setblocking(False)
                try:
                    while True:
                        other.sendto(b"STATUS=other", path)
                        others += 1
                except BlockingIOError:
                    pass
            self.node(env={"NOTIFY_SOCKET": path})
            said = [manager.recv(4096) for _ in range(others + 1)]
            self.assertEqual(said[-1], b"READY=1")

    @unittest.skipIf(os.geteuid() != 0, "only root gives a file capabilities")
    def test_binary_with_capabilities(self) -> None:
        """Executing such a program clears the parent-death signal, unless root runs it."""
        base = self.directory()
        draxd = shutil.copy(harness.DRAXD, base)
        value = struct.pack("<5I", 0x02000001, CAP_NET_BIND_SERVICE, 0, 0, 0)
        os.setxattr(draxd, "security.capability", value)
        os.chown(base, NOBODY, NOBODY)
        user = f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"
        node: Node = self.node(base=base, draxd=draxd, prefix=["setpriv", *user, "--"])
        node.kill("supervisor")
        node.ended_wait(harness.PATIENCE_S)
