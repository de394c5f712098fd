"""drax-cli backup, as the timers of several machines run it."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kernel
from harness import DraxTestCase, Node, cli_run
from keyed import cli
from watched import disk


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


def day_pass(node: Node) -> None:
    record = json.loads(node.call("get", ".drax/backup")["value"])
    node.call("put", ".drax/backup", json.dumps({**record, "time": record["time"] - 86400}))


class Backup(DraxTestCase):
    def test_three_nodes_make_one_good_copy_a_day(self) -> None:
        nodes = self.cluster(3).nodes
        for day in b"first", b"second":
            top = disk(self, "100m")
            nodes[0].call("put", "day", day)

            def timer(node: Node) -> str:
                return cli("backup", f"{top}/{node.name}", endpoints=node.addr)

            with ThreadPoolExecutor(3) as pool:
                printed = "".join(pool.map(timer, nodes)).split()
            printed += "".join(map(timer, nodes)).split()  # and later, with the lock free
            self.assertEqual(printed, [str(path) for path in Path(top).glob("*/*")])
            self.assertEqual(len(printed), 1)
            self.assertEqual(os.stat(printed[0]).st_mode & 0o777, 0o600)
            new = self.node(start=False)
            cli("snapshot", "restore", printed[0], new.home, new.addr, new.raft_addr)
            self.assertEqual(new.start().call("get", "day")["value"], day)
            day_pass(nodes[0])

    def test_fourteen_are_kept_and_other_files_stay(self) -> None:
        node, folder = self.node(), Path(disk(self, "100m"))
        node.call("put", "k", "v")
        older = [f"drax-2999-01-{day:02}-000000.snapshot" for day in range(1, 20)]  # a wrong clock
        others = ["drax-mine.snapshot", older[0] + ".keep"]
        for name in *older, *others, older[0] + ".part":
            (folder / name).touch()
        made = Path(cli("backup", str(folder), endpoints=node.addr).strip()).name
        self.assertCountEqual(os.listdir(folder), [made, *older[-13:], *others])

    def test_the_last_fifth_of_a_disk_stays_free(self) -> None:
        node, small = self.node(), disk(self, "10m")
        node.call("put", "k", os.urandom(1 << 20))
        old = Path(small, "drax-2020-01-01-000000.snapshot")
        old.write_bytes(bytes(7500 << 10))
        code, _, said = cli_run("backup", small, "--keep", "1", endpoints=node.addr)
        self.assertEqual((code, os.listdir(small)), (74, [old.name]))
        self.assertIn("last 20%", said)
        self.assertIn(".snapshot", cli("backup", disk(self, "10m"), endpoints=node.addr))

    def test_a_node_that_nobody_used_stays_unused(self) -> None:
        node = self.node()
        self.assertEqual(cli("backup", self.directory(), endpoints=node.addr), "")
        self.assertEqual(node.status()["revision"], 0)
