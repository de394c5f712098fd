"""The power fails at each call by which a first start changes the disk, and the next start serves.

DRAX_TEST_FIRST names another draxd for the interrupted start, such as an earlier release."""

import itertools
import os
import shutil
from pathlib import Path

import disk
from harness import DRAXD, PATIENCE_S, DraxTestCase, Node, Process, wait_until

FIRST = os.environ.get("DRAX_TEST_FIRST", DRAXD)
CALLS = ["/^mkdir", "/^rename", "fsync", "fdatasync", "/^pwrite"]


def setUpModule() -> None:
    disk.enter()


def has_cluster(node: Node) -> bool:
    identity = Path(node.home, "identity")
    return identity.exists() and "cluster 0\n" not in identity.read_text()


class FirstStart(DraxTestCase):
    def interrupt(self, node: Node, call: str, number: int) -> bool:
        """Kills storage at this call. Returns False if the node has its cluster by then."""
        strace = ["strace", "-o/dev/null", f"--inject={call}:signal=KILL:when={number}"]
        prefixes: dict[str, list[str]] = {"storage": strace, "raft": [], "gateway": []}
        actors = [Process([*prefix, FIRST, *node.argv(actor)[1:]], node.env, node.log)
                  for actor, prefix in prefixes.items()]
        try:
            wait_until(lambda: actors[0].eof or has_cluster(node), PATIENCE_S, "the call")
        finally:
            for actor in actors:
                actor.close()
        return not has_cluster(node)

    def test_the_power_fails_at_every_step(self) -> None:
        volume = disk.Disk()
        self.addCleanup(volume.close)
        node = self.node(start=False, env={"DRAX_WITNESS_DIR": "none"})
        node.home = f"{volume.path}/home"
        with_state = 0
        # What is synced changes only at a sync.
        for call, keeps_names in [*itertools.product(CALLS, [True]), ("fsync", False)]:
            for number in itertools.count(1):
                shutil.rmtree(node.home, ignore_errors=True)
                volume.names_commit()
                if not self.interrupt(node, call, number):
                    break
                if keeps_names:
                    volume.names_commit()
                volume.cut()
                volume.repower()
                with_state += Path(node.home, "state/00000001").exists()
                self.assertEqual(node.start().call("put", "k", "v")["revision"], 1)
                node.crash()
        self.assertGreater(with_state, 10)
