"""Addresses that get reused: a connection is established, but another node is at its other end."""

import os
import unittest

from harness import DraxTestCase, Node, cli_run, put_until_done
from slow_link import SlowLink

MBIT = 1000
TIMEOUT_S = 20


def warning_wait(node: Node, text: str) -> str:
    assert node.process
    return node.process.line_wait(lambda line: "warning" in line and text in line, TIMEOUT_S)


class Addresses(DraxTestCase):
    def named(self, name: str, peers: list[str]) -> tuple[Node, SlowLink]:
        """A node that peers reach through a relay. The relay stands for a host name: as with DNS,
        a new target affects only new connections."""
        node = self.node(name, start=False, peers=peers)
        relay = SlowLink(node.raft_addr, MBIT)
        self.addCleanup(relay.close)
        node.flags = ["--raft-advertise", relay.addr]
        return node.start(), relay

    def waiting_node(self) -> Node:
        """A new node that never finds a cluster."""
        absent = self.node("absent", start=False)
        node: Node = self.node("waiting", start=False, peers=[absent.addr])
        node.start(wait=False)
        return node

    def test_two_nodes_swap_addresses_for_a_while(self) -> None:
        a, _ = self.named("a", [])
        b, to_b = self.named("b", [a.addr])
        c, to_c = self.named("c", [a.addr])
        b_id, c_id = b.status()["node"], c.status()["node"]
        b.stop()
        c.stop()
        to_b.target, to_c.target = to_c.target, to_b.target
        b.start(wait=False)
        c.start(wait=False)
        self.assertIn(f"reaches node {c_id}", warning_wait(a, f"of member {b_id}"))
        to_b.target, to_c.target = to_c.target, to_b.target
        for node in (a, b, c):
            put_until_done(node, "key", node.name, TIMEOUT_S)

    def test_a_node_without_a_cluster_has_the_address(self) -> None:
        a, _ = self.named("a", [])
        b, to_b = self.named("b", [a.addr])
        waiting = self.waiting_node()
        b.stop()
        right, to_b.target = to_b.target, ("127.0.0.1", int(waiting.raft_addr.split(":")[1]))
        warning_wait(a, "reaches node")
        to_b.target = right
        b.start(wait=False)
        put_until_done(a, "key", "value", TIMEOUT_S)

    def test_a_peer_name_leads_to_another_new_node_at_first(self) -> None:
        first, joining = self.node("first"), self.node("joining", start=False)
        relay = SlowLink(self.waiting_node().addr, MBIT)
        self.addCleanup(relay.close)
        joining.peers = [relay.addr]
        joining.start(wait=False)
        assert joining.process
        joining.process.line_wait(lambda line: f"no node of {relay.addr}" in line, TIMEOUT_S)
        relay.target = ("127.0.0.1", int(first.addr.split(":")[1]))
        joining.ready_wait(TIMEOUT_S)

    def test_joining_at_the_address_that_a_snapshot_was_restored_for(self) -> None:
        source = self.node("source")
        source.call("put", "key", "saved")
        path = os.path.join(self.directory(), "snapshot")
        self.assertEqual(cli_run("snapshot", "save", path, endpoints=source.addr)[0], 0)
        restored = self.node("restored", start=False)
        joining = self.node("joining", start=False, peers=[restored.addr])
        command = ("snapshot", "restore", path, restored.home, joining.addr, joining.raft_addr)
        self.assertEqual(cli_run(*command)[0], 0)
        restored.start()
        joining.start(wait=False)
        joining.ready_wait(TIMEOUT_S)
        put_until_done(joining, "new", "value", TIMEOUT_S)
        self.assertEqual(joining.call("get", "key")["value"], b"saved")
        self.assertEqual([line for line in joining.log if "instead" in line], [])


if __name__ == "__main__":
    unittest.main()
