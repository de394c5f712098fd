"""The disk of a node's witness file stalls, while its data directory is on a healthy disk."""

import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import Iterator

import disk
import kernel
from harness import START_TIMEOUT_S, DraxTestCase, Node, cli_run, wait_until


def setUpModule() -> None:
    disk.enter()


def reported(node: Node) -> bool:
    _, out, _ = cli_run("-o", "json", "doctor", endpoints=node.addr)
    return "witness" in {json.loads(line)["finding"] for line in out.splitlines()}


class Witness(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.disk = disk.Disk(32 << 20)
        self.addCleanup(self.disk.close)
        self.server = self.node(flags=["--witness-dir", os.path.join(self.disk.path, "a", "b")])

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        kernel.command("fsfreeze", "--freeze", self.disk.path)
        try:
            yield
        finally:
            kernel.command("fsfreeze", "--unfreeze", self.disk.path)

    def serves_and_reports(self) -> None:
        for number in range(20):
            self.server.call("put", "key", str(number))
            self.assertEqual(self.server.call("get", "key")["value"], b"%d" % number)
        wait_until(lambda: reported(self.server), START_TIMEOUT_S, "the finding")

    def test_the_witness_lags_and_then_catches_up(self) -> None:
        node = self.server
        backup = os.path.join(self.directory(), "backup")
        node.stop()
        shutil.copytree(node.home, backup, ignore=shutil.ignore_patterns("run", "reserve*"))
        node.start()
        with self.stalled():
            self.serves_and_reports()
        wait_until(lambda: not reported(node), START_TIMEOUT_S, "the end of the finding")
        node.crash()
        subprocess.run(["cp", "-a", f"{backup}/.", node.home], check=True)
        node.start()
        self.assertIn("was copied or restored", "\n".join(node.process.lines()))

    def test_a_node_starts_without_its_witness(self) -> None:
        self.server.stop()
        with self.stalled():
            self.server.start()
            self.serves_and_reports()
        wait_until(lambda: not reported(self.server), START_TIMEOUT_S, "the end of the finding")
