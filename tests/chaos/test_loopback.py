"""A cluster on several machines gets no member at a loopback address."""

import os
import sys

import network
from harness import START_TIMEOUT_S, DraxTestCase, Node, Process, cli_run, ports_find

EXIT_UNAVAILABLE, EXIT_CONFIG = 69, 78
# Forwards a port on loopback to the same port of another host, as `ssh -L` does.
TUNNEL = """
import socket, sys, threading
def forward(source, target):
    while data := source.recv(65536):
        target.sendall(data)
    target.shutdown(socket.SHUT_WR)
host, port = sys.argv[1], int(sys.argv[2])
entrance = socket.create_server(("127.0.0.1", port))
while True:
    ends = entrance.accept()[0], socket.create_connection((host, port))
    for direction in ends, ends[::-1]:
        threading.Thread(target=forward, args=direction).start()
"""


def setUpModule() -> None:
    network.enter()


class Loopback(DraxTestCase):
    hosts: network.Network

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.hosts = network.Network(2)
        cls.addClassCleanup(cls.hosts.close)

    def on(self, number: int, *flags: str, peer: Node | None = None) -> Node:
        """A node that is not started yet."""
        peers = [peer.addr] if peer else []
        node: Node = self.node(start=False, flags=flags, peers=peers, **self.hosts.place(number))
        return node

    def launch(self, node: Node, *flags: str) -> Process:
        """Starts the node with these flags instead of its addresses and peers."""
        if node.process:
            node.process.close()
        argv = [*node.prefix, node.draxd, "--home", node.home, *flags]
        process = node.process = Process(argv, node.env, node.log)
        return process

    def says(self, process: Process, words: str) -> None:
        process.line_wait(lambda line: words in line, START_TIMEOUT_S)

    def refused(self, node: Node, words: str, *flags: str, code: int = EXIT_CONFIG) -> None:
        process = self.launch(node, *flags)
        self.says(process, words)
        self.assertEqual(process.wait(START_TIMEOUT_S), code)

    def members(self, node: Node) -> list[tuple[str, str]]:
        return sorted((m["raft_addr"], m["role"]) for m in node.status()["members"])

    def test_a_new_node_is_refused_before_the_membership_changes(self) -> None:
        first = self.on(0).start()
        second, peer = self.on(1, peer=first), f"--peer={first.addr}"
        advice = "Set --addr to an address that other machines can reach, for example "
        self.refused(second, f"{advice}{self.hosts.host(1)}:2380", peer)
        self.refused(second, advice, peer, "--addr=[::ffff:127.0.0.1]:2380", "--actors=threads")
        check = self.launch(second, "check-config", peer)
        self.says(check, advice)
        self.assertEqual(check.wait(START_TIMEOUT_S), 0)
        self.assertEqual(self.members(first), [(first.raft_addr, "voter")])
        second.start()

    def test_a_node_joins_through_a_tunnel_that_it_advertises(self) -> None:
        first = self.on(0).start()
        flags = "--addr=*:2390", "--advertise=127.0.0.1:2390", f"--peer={first.addr}"
        second = self.launch(self.on(1), *flags)
        self.says(second, "Set --advertise ")
        argv = [*first.prefix, sys.executable, "-c", TUNNEL, self.hosts.host(1), "2391"]
        self.addCleanup(Process(argv, first.env, first.log).close)
        self.says(second, "ready addr=")
        self.assertIn(("127.0.0.1:2391", "voter"), self.members(first))

    def test_a_node_with_a_secret_file_chooses_its_address(self) -> None:
        key = os.path.join(self.directory(), "drax.key")
        first, second = self.on(0, "--key", key).start(), self.on(1)
        self.says(self.launch(second, "--peer", first.addr), "requires authentication")
        second.stop()
        for _ in "join", "restart":
            process = self.launch(second, "--key", key, "--peer", first.addr)
            self.says(process, f"ready addr={self.hosts.host(1)}:2380")
            second.stop()
        listed = cli_run("--endpoints", first.home, "status", "-o", "json")[1]
        self.assertNotIn(b"127.0.0.1", listed)

    def test_data_without_authentication_stays_on_loopback(self) -> None:
        key = os.path.join(self.directory(), "drax.key")
        self.assertEqual(cli_run("key", "new", key)[0], 0)
        node = self.on(1).start()
        node.call("put", "a", "1")
        node.stop()
        process = self.launch(node, "--key", key, "--peer", f"{self.hosts.host(0)}:2380")
        self.says(process, "ready addr=127.0.0.1:2380")
        self.says(process, "Set --addr ")

    def test_a_member_neither_moves_to_loopback_nor_is_added_there(self) -> None:
        first = self.on(0).start()
        second = self.on(1, peer=first).start()
        before = self.members(first)
        error = self.fails("INVALID_ARGUMENT", first.call, "member_add", "localhost:1", "[::1]:2")
        self.assertIn("loopback", str(error))
        second.stop()
        for flags in (), ("--peer", first.addr):  # systemd tries again, as the network may be late
            self.refused(second, "Set --addr ", *flags, code=EXIT_UNAVAILABLE)
        explicit = "--addr=*:2380", "--advertise=[::1]:2380"
        self.refused(second, "Set --advertise ", *explicit, code=EXIT_UNAVAILABLE)
        self.assertEqual(self.members(first), before)
        second.start()

    def test_a_new_node_waits_while_its_cluster_advertises_loopback(self) -> None:
        first = self.on(0)
        second, port = self.on(1, peer=first), first.addr.split(":")[1]
        flags = [f"--addr=*:{port}", f"--raft-addr=*:{ports_find(1)[0]}"]
        self.says(self.launch(first, *flags, f"--advertise=127.0.0.1:{port}"), "ready addr=")
        self.says(second.start(wait=False).process, f"not joining: {first.addr} is on another")
        self.assertEqual(len(self.members(first)), 1)
        first.restart()
        second.ready_wait()

    def test_one_machine_may_mix_loopback_and_its_own_address(self) -> None:
        first = self.on(0).start()
        second = self.on(0, peer=first).start()
        second.stop()
        self.says(self.launch(second), "ready addr=127.0.0.1:2380")
        third = self.on(0)
        self.says(self.launch(third, "--addr=localhost:2390", "--peer", first.addr), "ready addr=")
