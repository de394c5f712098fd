"""Nodes and clients on low-bandwidth links: requests are slow, but do not fail."""

import json

from harness import Cluster, DraxTestCase, Node, cli_run, wait_until
from slow_link import SlowLink
from wire import NoAnswer, RpcError

CLIENTS = 64
VALUE_BYTES = 16000


class NarrowLine(DraxTestCase):
    mbit = 10.0

    def setUp(self) -> None:
        super().setUp()
        self.lines: list[SlowLink] = []
        self.trio = self.own(Cluster(3))
        for node in self.trio.nodes:
            line = SlowLink(node.raft_addr, self.mbit, 0.025)
            self.addCleanup(line.close)
            node.flags += ["--raft-advertise", line.addr]
        self.trio.start()

    def leader(self) -> Node:
        found: Node = self.trio.leader()
        return found


class ManyWrites(NarrowLine):
    def test_nothing_is_repeated_nor_lost(self) -> None:
        """Two seconds' worth of data is in flight. It is queued, and sent only once."""
        leader = self.leader()
        before = leader.status()
        load = ("--clients", str(CLIENTS), "--connections", "8", "--value-size", str(VALUE_BYTES),
                "--duration", "8s")
        code, out, err = cli_run("--timeout", "30s", "-o", "json", "bench", "put", *load,
                                 endpoints=leader.addr, timeout=90)
        self.assertEqual(code, 0, err)
        self.assertFalse(json.loads(out)["errors"])
        after = leader.status()
        writes = after["revision"] - before["revision"]
        self.assertGreater(writes, 2 * CLIENTS)
        self.assertLess(after["commit"] - before["commit"], writes * 1.1)
        self.assertEqual(after["term"], before["term"])
        leader.call("put", "small", "x", timeout=2)  # all earlier requests have been sent


class LargeValue(NarrowLine):
    mbit = 2.0

    def test_it_is_written_once(self) -> None:
        """The value takes six seconds to reach a follower, which is longer than a client's
        timeout."""
        leader = self.leader()
        term = leader.status()["term"]
        try:
            leader.call("put", "large", b"x" * 1500000, timeout=15)
        except (RpcError, NoAnswer) as problem:
            self.assertIn("TIMEOUT", str(problem))
        wait_until(lambda: leader.call("exists", "large")["exists"], 30, "the value")
        once = leader.call("txn", [["large", "version", "=", 1]], [], [])
        self.assertTrue(once["succeeded"])
        leader.call("put", "small", "x", timeout=5)
        status = leader.status()
        self.assertEqual((status["term"], status["role"]), (term, "leader"))


class NarrowClient(DraxTestCase):
    """Each transfer takes longer than a client's timeouts for a response and for silence."""

    def test_a_large_value_is_written_and_read(self) -> None:
        node = self.node()
        line = SlowLink(node.addr, 1.5, 0.025)
        self.addCleanup(line.close)
        value = b"x" * 1400000
        code, out, err = cli_run("put", "large", "-", stdin=value, endpoints=line.addr)
        self.assertEqual((code, err), (0, ""))
        self.assertTrue(node.call("txn", [["large", "version", "=", 1]], [], [])["succeeded"])
        code, out, err = cli_run("get", "large", endpoints=line.addr)
        self.assertEqual((code, err), (0, ""))
        self.assertEqual(len(out), len(value) + 1)
