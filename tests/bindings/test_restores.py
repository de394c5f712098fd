"""Running clients in Python and behind a Go dialer, and real nodes that are restored or wiped."""

import os

from harness import DraxTestCase, Node, cli_run, wait_until
from stranger import HERE, Program, go, python


class Restores(DraxTestCase):
    def agents_start(self, node: Node) -> None:
        self.agents = [
            Program(self, node.addr, *python(), HERE / "agent.py", "threads"),
            Program(self, node.addr, go() / "agent", "dialer"),
        ]

    def ask(self, line: str) -> None:
        for number, agent in enumerate(self.agents):
            agent.say(line.format(number))

    def expect(self, line: str) -> None:
        self.assertEqual([agent.line() for agent in self.agents], [line] * len(self.agents))

    def cli(self, node: Node, *words: str) -> str:
        code, out, error = cli_run("--endpoints", node.addr, "--timeout", "50s", *words)
        self.assertEqual(code, 0, error)
        return out.decode()

    def counted_at(self, node: Node) -> None:
        """Every agent adds 1 to a counter under a lock, and must do so in this node's cluster."""
        before = int(self.cli(node, "get", "n"))
        self.ask("count n 1")
        self.expect("counted")
        self.assertEqual(int(self.cli(node, "get", "n")), before + len(self.agents))

    def test_a_restore_is_followed_only_when_the_old_cluster_is_gone(self) -> None:
        cluster = self.cluster(3)
        first, *others = cluster.nodes
        self.cli(first, "put", "n", "0")
        saved = os.path.join(self.directory(), "saved")
        self.cli(first, "snapshot", "save", saved)
        self.agents_start(first)
        self.counted_at(first)

        first.crash()
        first.wipe()
        restore = saved, first.home, first.addr, first.raft_addr
        self.cli(first, "snapshot", "restore", "--skip", "1000", *restore)
        first.start(wait=False)
        wait_until(lambda: "does not serve" in str(first.status()["problem"]), 60, "the refusal")
        self.assertIsNone(first.status()["leader"])  # which is how clients know
        self.counted_at(others[0])

        for node in others:
            node.crash()
        self.counted_at(first)

    def test_a_wiped_single_node_is_followed(self) -> None:
        node = self.node()
        self.cli(node, "put", "n", "0")
        self.agents_start(node)
        self.ask("hold lock{} 1000")
        self.expect("held")
        node.crash()
        node.wipe()
        node.start()
        self.expect("lost")
        self.expect("fenced")
        self.cli(node, "put", "n", "0")
        self.counted_at(node)
