"""A quorum's volumes are rolled back without a trace, while the third node is down."""

import pathlib
import subprocess
import unittest

from harness import DraxTestCase, Node, cli_run, put_until_done, wait_until


def copy(source: str, target: str) -> None:
    subprocess.run(["cp", "-a", f"{source}/.", target], check=True)


def roll_back(node: Node, backup: str) -> None:
    """Each file keeps its inode, as after the rollback of a volume."""
    for path in sorted(pathlib.Path(node.home).rglob("*"), reverse=True):
        if not (backup / path.relative_to(node.home)).exists():
            path.rmdir() if path.is_dir() else path.unlink()
    copy(backup, node.home)


def start(nodes: list[Node]) -> None:
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.ready_wait()


class Rollback(DraxTestCase):
    def returning_node_stops(self, abandoned_starts: int) -> None:
        *two, third = nodes = self.cluster(3, flags=["--witness-dir", "none"]).nodes
        backups = {node: self.directory() for node in two}
        for node in nodes:
            node.stop()
        for node in two:
            copy(node.home, backups[node])
        for _ in range(abandoned_starts):
            start(nodes)
            put_until_done(third, "color", "abandoned", 30)
            for node in nodes:
                node.stop()

        for node in two:
            roll_back(node, backups[node])
        start(two)
        self.assertEqual(two[0].status()["loss"], "none")
        put_until_done(two[0], "color", "current", 30)
        third.start(wait=False)
        problem = wait_until(lambda: third.status()["problem"], 60, "the third node stops")
        wait_until(lambda: "history differs" in third.status()["problem"], 60, problem)
        for stale in False, True:
            self.fails("UNAVAILABLE", third.call, "get", "color", stale=stale)
        for node in two:
            put_until_done(node, "after", node.name, 30)
            self.assertEqual(node.call("get", "color")["value"], b"current")

        third.stop()
        saved = pathlib.Path(self.directory(), "saved")
        self.assertEqual(cli_run("snapshot", "save", str(saved), "--home", third.home)[0], 0)
        self.assertIn(b"abandoned", saved.read_bytes())

    def test_both_histories_have_had_one_election(self) -> None:
        self.returning_node_stops(abandoned_starts=1)

    def test_the_abandoned_history_has_had_more_elections(self) -> None:
        self.returning_node_stops(abandoned_starts=3)


if __name__ == "__main__":
    unittest.main()
