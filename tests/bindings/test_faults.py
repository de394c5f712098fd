"""Runs every binding through the same faults at the same time. agent.py describes the commands."""

import contextlib
import os
import signal
import socket
import threading

from harness import DraxTestCase, Node, cli_run, wait_until
from slow_link import SlowLink
from stranger import HERE, PATIENCE_S, Program, go, python


class Cable(SlowLink):
    """A relay to a node, which can be cut and restored."""

    whole = True
    plug = threading.Lock()

    def connect(self, here: socket.socket, there: socket.socket) -> None:
        with self.plug:
            if self.whole:
                super().connect(here, there)
                return
        here.close()
        there.close()

    def cut(self) -> None:
        for end in list(self.connections):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def unplug(self) -> None:
        with self.plug:
            self.whole = False
        self.cut()


class Faults(DraxTestCase):
    def agents_start(self, *addresses: str, discovery: str = "on") -> None:
        """Agents behind a cable must not discover their node, or they would go around it."""
        commands = [(*python(), HERE / "agent.py", kind) for kind in ("threads", "asyncio")]
        commands += [(go() / "agent", kind) for kind in ("direct", "dialer")]
        env = ("env", f"DRAX_DISCOVERY={discovery}")
        self.agents = [Program(self, ",".join(addresses), *env, *each) for each in commands]

    def ask(self, line: str) -> None:
        for number, agent in enumerate(self.agents):
            agent.say(line.format(number))

    def expect(self, line: str) -> None:
        self.assertEqual([agent.line() for agent in self.agents], [line] * len(self.agents))

    def cli(self, nodes: list[Node], *words: str) -> str:
        endpoints = ",".join(node.addr for node in nodes)
        code, out, error = cli_run("--endpoints", endpoints, "--timeout", "50s", *words)
        self.assertEqual(code, 0, error)
        return out.decode().strip()

    def cable(self, node: Node) -> Cable:
        cable = Cable(node.addr, mbit=1000)
        self.addCleanup(cable.close)
        return cable

    def count_await(self, node: Node, least: int) -> None:
        with node.client() as client:
            wait_until(
                lambda: int(client.call("get", "n", stale=True)["value"]) >= least, PATIENCE_S
            )

    def test_killed_leaders(self) -> None:
        cluster = self.cluster(3)
        self.agents_start(*cluster.addrs())
        self.cli(cluster.nodes[:1], "put", "n", "0")
        self.ask("count n 20")
        self.count_await(cluster.nodes[0], 8)
        leader = cluster.leader()
        leader.crash()
        self.expect("counted")
        self.assertEqual(self.cli(cluster.nodes, "get", "n"), "80")
        leader.start()
        self.ask("watch d last")
        self.expect("watching")
        for key, value in (("d/a", "1"), ("d/b", "last")):
            leader = cluster.leader()
            leader.crash()
            self.cli(cluster.nodes, "put", key, value)
            leader.start()
        self.expect("d/a=1 d/b=last")

    def test_an_endpoint_without_a_majority(self) -> None:
        """The node's gateway keeps its connections, but its raft actor is cut off."""
        nodes = self.cluster(3).nodes[::-1]
        self.agents_start(*(node.addr for node in nodes))
        self.ask("watch d last")
        self.expect("watching")
        for pid in (nodes[0].pid, nodes[0].pid_of("raft")):  # the first would replace the second
            os.kill(pid, signal.SIGSTOP)
        self.cli(nodes, "put", "d/a", "last")
        self.expect("d/a=last")

    def test_cut_connections(self) -> None:
        node = self.node()
        cable = self.cable(node)
        self.agents_start(cable.addr, discovery="off")
        self.cli([node], "put", "n", "0")
        self.ask("count n 20")
        for least in range(5, 80, 10):
            self.count_await(node, least)
            cable.cut()
        self.expect("counted")
        self.assertEqual(self.cli([node], "get", "n"), "80")
        self.ask("hold locks/{} 6")
        self.expect("held")
        cable.unplug()
        self.expect("lost")
        wait_until(lambda: not node.call("range", "locks/", "locks0")["count"], PATIENCE_S)
        cable.whole = True
        self.expect("fenced")

    def test_compacted_watches(self) -> None:
        """A restored snapshot has no history. What was deleted meanwhile must not stay."""
        node = self.node()
        cable = self.cable(node)
        self.agents_start(cable.addr, discovery="off")
        for key in ("d/gone", "d/kept"):
            self.cli([node], "put", key, "1")
        self.ask("watch d last")
        self.expect("watching")
        cable.unplug()
        saved = os.path.join(self.directory(), "saved")
        for words in (["del", "d/gone"], ["put", "d/new", "last"], ["snapshot", "save", saved]):
            self.cli([node], *words)
        node.crash()
        node.wipe()
        self.cli([node], "snapshot", "restore", saved, node.home, node.addr, node.raft_addr)
        node.start()
        cable.whole = True
        self.expect("d/kept=1 d/new=last")
