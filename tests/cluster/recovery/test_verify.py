"""drax-cli verify, on real nodes whose states are equal, damaged or different."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import time

from harness import START_TIMEOUT_S, DraxTestCase, Node, cli_run, ports_find, wait_until
from recovery.test_damage import LARGE, DamageTestCase, files, flip, value
from recovery.test_salvage import Writer
from value_log import CLEANING, SEGMENTS, moved_values_write


def verify(node: Node) -> tuple[int, dict[str, str]]:
    """The exit code, and the result for each address."""
    code, out, _ = cli_run("-o", "json", "verify", endpoints=node.addr)
    return code, {line["addr"]: line["result"] for line in map(json.loads, out.splitlines())}


def verified_s(node: Node) -> int:
    found: int = wait_until(lambda: node.status()["verified_s"], START_TIMEOUT_S, "verified_s")
    return found


class Equal(DraxTestCase):
    def test_members_are_compared_under_load_and_without_a_quorum(self) -> None:
        first, second, third = nodes = self.cluster(3).nodes
        self.assertIsNone(first.status()["verified_s"])
        began = int(time.time())
        writers = [Writer(f"writer{at}", [node]) for at, node in enumerate(nodes)]
        for writer in writers:
            writer.start()
            self.addCleanup(writer.join)
            self.addCleanup(writer.done.set)
        wait_until(lambda: all(w.acknowledged for w in writers), START_TIMEOUT_S, "writes")
        self.assertEqual(verify(first), (0, {node.addr: "ok" for node in nodes}))
        for writer in writers:
            writer.done.set()
            writer.join()
        passed = verified_s(third)
        self.assertGreaterEqual(passed, began)
        self.assertEqual(verified_s(third.restart()), passed)

        second.stop()
        third.stop()
        results = {first.addr: "ok", second.addr: "unknown", third.addr: "unknown"}
        self.assertEqual(verify(first), (69, results))

    def test_the_output_of_a_single_node(self) -> None:
        node = self.node()
        for number in range(3):
            node.call("put", f"key{number}", "value")
        code, out, err = cli_run("verify", "--progress", endpoints=node.addr)
        status = node.status()
        self.assertEqual(code, 0)
        self.assertRegex(out.decode(), rf"^{status['node']}\t{node.addr}\tok\tdigest \w{{16}} ")
        self.assertIn("checked 3 keys in ", err)
        self.assertEqual(node.call("verify", 1, 0)["outcome"], "interrupted")


class Damaged(DamageTestCase):
    def test_damage_is_reported_and_repaired(self) -> None:
        first = self.first_node()
        nodes = [first] + [self.node(name, peers=[first.addr], flags=CLEANING) for name in "bc"]
        moved_values_write(nodes[2])
        all_ok = (0, {node.addr: "ok" for node in nodes})
        wait_until(lambda: verify(first) == all_ok, START_TIMEOUT_S, "three equal members")
        flip(nodes[2], SEGMENTS, LARGE[-100:])
        self.assertEqual(verify(first), (1, {**all_ok[1], nodes[2].addr: "damaged"}))
        wait_until(lambda: verify(first) == all_ok, START_TIMEOUT_S, "the repair")
        self.assertEqual(value(nodes[2], "large"), LARGE)

    def test_files_that_the_running_node_does_not_read_are_checked(self) -> None:
        node = self.node()
        for pattern, damage in (
            ("*.ldb", "removed"),
            ("values/*.vlog", "removed"),
            ("*.log", "zeroed"),
            ("MANIFEST*", "zeroed"),
        ):
            node.call("put", "key", pattern)
            node.call("put", "large", LARGE)
            node.restart().call("put", "later", pattern)  # a start makes a table of LevelDB's log
            self.assertEqual(verify(node), (0, {node.addr: "ok"}))
            for path in files(node, f"state/*/{pattern}"):
                if damage == "removed":
                    path.unlink()
                else:
                    with path.open("r+b") as file:
                        file.write(bytes(16))
            repaired_s = node.status()["vitals"]["repaired_s"]
            wait_until(lambda: int(time.time()) > repaired_s, START_TIMEOUT_S, "the next second")
            self.assertEqual(verify(node), (1, {node.addr: "damaged"}), pattern)
            self.assertEqual(value(node, "key"), pattern.encode())
            self.assertEqual(value(node, "large"), LARGE)

    def test_a_node_without_a_state_fails(self) -> None:
        node = self.first_node()
        node.stop()
        shutil.rmtree(os.path.join(node.home, "state"))
        node.start(wait=False)
        wait_until(lambda: node.status()["problem"], START_TIMEOUT_S, "a problem")
        code, _, err = cli_run("verify", endpoints=node.addr)
        self.assertEqual(code, 1)
        self.assertIn("damaged or missing", err)


class Different(DraxTestCase):
    def before_the_first_election(self) -> list[Node]:
        """Two stopped members. Only a cluster's first term is not drawn, and so can be repeated."""
        nodes = [self.node(name, start=False, flags=["--witness-dir", "none"]) for name in "ab"]
        advertised = [node.raft_addr for node in nodes]
        for node in nodes:
            node.peers = [each.addr for each in nodes]
            node.flags += ["--raft-advertise", node.raft_addr]
            node.raft_addr = f"127.0.0.1:{ports_find(1)[0]}"
            node.start(wait=False)
        for node in nodes:
            node.log_wait("running node=")
        for node, address in zip(nodes, advertised):
            node.crash()
            node.raft_addr = address
        return nodes

    def test_a_member_with_another_history_differs(self) -> None:
        """Both members go on from one backup, with different writes. Each is correct in itself, and
        with only two of them no majority replaces either state."""
        nodes = self.before_the_first_election()
        top = self.directory()

        def copy(node: Node, name: str, back: bool = False) -> None:
            paths = [node.home, os.path.join(top, name + node.name)]
            if back:
                shutil.rmtree(os.path.join(node.home, "state"))
            source, target = reversed(paths) if back else paths
            os.makedirs(target, exist_ok=True)
            for part in ("state", "journal", "synced", "commit"):
                subprocess.run(["cp", "-a", os.path.join(source, part), target], check=True)

        def life(text: str) -> tuple[int, int]:
            """Returns where the logs end."""
            for node in nodes:
                copy(node, "backup", back=True)
                node.start(wait=False)
            for node in nodes:
                node.ready_wait()
            nodes[0].call("put", "key", text)
            self.assertEqual([value(node, "key") for node in nodes], [text.encode()] * 2)
            status = nodes[0].status()
            for node in nodes:
                node.crash()
            return status["term"], status["applied"]

        for node in nodes:
            copy(node, "backup")
        seen: dict[tuple[int, int], str] = {}  # Raft would notice logs whose terms differ
        for name in map(str, range(10)):
            if (other := seen.setdefault(life(name), name)) != name:
                break
            copy(nodes[0], name)
        self.assertNotEqual(other, name)
        copy(nodes[0], other, back=True)
        for node in nodes:
            node.start(wait=False)
        for node in nodes:
            node.ready_wait()
        code, results = verify(nodes[0])
        self.assertEqual((code, set(results.values())), (1, {"differs"}))
