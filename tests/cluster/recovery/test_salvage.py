"""drax-cli snapshot save --home: saving the data of a cluster that has lost quorum for good."""

from __future__ import annotations

import concurrent.futures
import hashlib
import os
import pathlib
import shutil
import signal
import threading

from harness import START_TIMEOUT_S, DraxTestCase, Node, cli_run, wait_until
from value_log import CLEANING, SEGMENTS, moved_values_write
from wire import NoAnswer, RpcError, key_bytes

WRITERS = 4
SOME = 200  # writes


def files(home: str) -> dict[str, tuple[int, str]]:
    """The modification time and the contents of every file under `home`."""
    top = pathlib.Path(home)
    return {
        str(path.relative_to(top)): (
            path.stat().st_mtime_ns,
            hashlib.sha256(path.read_bytes()).hexdigest(),
        )
        for path in top.rglob("*")
        if path.is_file()
    }


class Writer(threading.Thread):
    """Writes new keys through any node that answers, and remembers what was acknowledged."""

    def __init__(self, name: str, nodes: list[Node]) -> None:
        super().__init__()
        self.prefix, self.to = name, nodes
        self.acknowledged: list[str] = []
        self.done = threading.Event()

    def run(self) -> None:
        number = 0
        while not self.done.is_set():
            node = self.to[number % len(self.to)]
            with node.client() as client:
                try:
                    while not self.done.is_set():
                        number += 1
                        key = f"{self.prefix}/{number}"
                        client.call("put", key, "x" * (number % 2000), timeout=1)
                        self.acknowledged.append(key)
                except (RpcError, NoAnswer):
                    continue


class SalvageTestCase(DraxTestCase):
    def saved(
        self, home: str, warning: str | None = None, whole: bool = True
    ) -> tuple[str, dict[str, int]]:
        """Saves a data directory, which must not change. Returns the file and the output."""
        before = files(home)
        path = os.path.join(self.directory(), "saved")
        code, out, err = cli_run("snapshot", "save", path, "--home", home)
        self.assertEqual((code, "lacks the data" in err), (0 if whole else 74, not whole), err)
        if warning is None:
            self.assertEqual(err, "")
        else:
            self.assertIn(warning, err)
        self.assertEqual(files(home), before)
        self.assertEqual(os.listdir(os.path.dirname(path)), ["saved"])
        printed = dict(line.split("\t") for line in out.decode().splitlines())
        return path, {name: int(value) for name, value in printed.items()}

    def refused(self, home: str) -> tuple[int, str]:
        path = os.path.join(self.directory(), "saved")
        code, out, err = cli_run("snapshot", "save", path, "--home", home)
        self.assertEqual((out, len(err.splitlines())), (b"", 1), err)
        self.assertEqual(os.listdir(os.path.dirname(path)), [])
        return code, err

    def restored(self, path: str) -> Node:
        node = self.node("restored", start=False)
        code, _, err = cli_run("snapshot", "restore", path, node.home, node.addr, node.raft_addr)
        self.assertEqual((code, err), (0, ""))
        return node.start()

    def keys(self, node: Node) -> set[str]:
        found: set[str] = set()
        more: dict[str, str] = {}
        with node.client() as client:
            while True:
                page = client.call("list", "", keys_only=True, **more)
                names = [key_bytes(pair["key"]).decode() for pair in page["pairs"]]
                found.update(names)
                if not page["more"]:
                    return found
                more["after"] = names[-1]


class MajorityLost(SalvageTestCase):
    def load(self, nodes: list[Node]) -> list[Writer]:
        writers = [Writer(f"writer{i}", nodes) for i in range(WRITERS)]
        for writer in writers:
            writer.start()
        return writers

    def more_wait(self, writers: list[Writer]) -> None:
        """Waits until more writes of each writer are acknowledged."""
        marks = [len(writer.acknowledged) + SOME // WRITERS for writer in writers]
        wait_until(
            lambda: all(len(w.acknowledged) >= mark for w, mark in zip(writers, marks)),
            START_TIMEOUT_S,
            "writes",
        )

    def end(self, writers: list[Writer]) -> set[str]:
        for writer in writers:
            writer.done.set()
        for writer in writers:
            writer.join()
        return {key for writer in writers for key in writer.acknowledged}

    def test_a_home_of_the_majority_has_all(self) -> None:
        """One node dies first, so both others have to acknowledge whatever is written then."""
        nodes = list(self.cluster(3).nodes)
        writers = self.load(nodes)
        self.more_wait(writers)
        nodes[0].crash()
        self.more_wait(writers)
        nodes[1].crash()
        nodes[2].crash()
        acknowledged = self.end(writers)
        for node in nodes[:2]:
            shutil.rmtree(node.home)
        path, _ = self.saved(nodes[2].home)
        node = self.restored(path)
        self.assertEqual(acknowledged - self.keys(node), set())
        node.call("put", "and", "on")

    def test_of_two_homes_the_one_with_the_last_entry(self) -> None:
        """All nodes die at once. Any two are a quorum, so the newer of them has every write."""
        nodes = list(self.cluster(3).nodes)
        writers = self.load(nodes)
        self.more_wait(writers)
        for node in nodes:
            node.kill()
        for node in nodes:
            node.crash()
        acknowledged = self.end(writers)
        found = [self.saved(node.home) for node in nodes]
        for lost in range(3):
            left = [file for number, file in enumerate(found) if number != lost]
            path, _ = max(left, key=lambda file: (file[1]["term"], file[1]["index"]))
            node = self.restored(path)
            self.assertEqual(acknowledged - self.keys(node), set())
            node.close()


class Running(SalvageTestCase):
    def test_a_survivor_is_saved_with_its_whole_log(self) -> None:
        """The survivor need not have learned that the last write is committed."""
        cluster = self.cluster(3)
        leader, (early, survivor) = cluster.leader(), cluster.followers()
        leader.call("put", "first", "v")
        early.crash()
        leader.call("put", "last", "v")
        leader.crash()
        path = os.path.join(self.directory(), "saved")
        code, _, err = cli_run("snapshot", "save", path, "--home", survivor.home)
        self.assertEqual((code, err), (0, ""))
        self.assertEqual(self.keys(self.restored(path)), {"first", "last"})

        # While it is frozen, any change of its files would be the work of the save.
        for pid in {survivor.pid, *survivor.actors().values()}:
            os.kill(pid, signal.SIGSTOP)
        self.saved(survivor.home)

    def test_a_node_that_keeps_writing_is_refused(self) -> None:
        node = self.node()
        writer = Writer("writer", [node])
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(writer.done.set)
        code, err = self.refused(node.home)
        self.assertEqual(code, 69)
        self.assertIn("--endpoints", err)

    def test_one_write_during_the_copy_fails_the_save(self) -> None:
        node, folder = self.node(), self.directory()
        node.call("put", "before", "v")
        gate = os.path.join(node.home, "journal", "gate.seg")
        os.mkfifo(gate)  # the copy waits here until the pipe has a writer
        with concurrent.futures.ThreadPoolExecutor() as pool:
            save = pool.submit(cli_run, "snapshot", "save", f"{folder}/saved", "--home", node.home)
            wait_until(lambda: os.listdir(folder), START_TIMEOUT_S, "the start of the copy")
            node.call("put", "meanwhile", "v")
            self.addCleanup(os.close, os.open(gate, os.O_RDWR))
            code, out, err = save.result()
        self.assertEqual((code, out, os.listdir(folder)), (69, b"", []))
        self.assertRegex(err, r"\A[^\n]* has written during the save[^\n]*\n\Z")


class Cleaned(SalvageTestCase):
    def test_values_are_saved_from_where_cleaning_has_left_them(self) -> None:
        node = self.node(flags=CLEANING)
        pairs = moved_values_write(node)
        node.crash()
        copy = self.restored(self.saved(node.home)[0])
        self.assertTrue({key: copy.call("get", key)["value"] for key in self.keys(copy)} == pairs)


class OneHome(SalvageTestCase):
    """Kinds of damage in the remaining data directory."""

    home: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        node = cls.class_node()
        with node.client() as client:
            for number in range(SOME):
                client.call("put", f"early/{number}", "v" * 900)  # stays in LevelDB's tables
            client.call("put", "large", "l" * 200_000)
        node.restart()  # the state is in a table by now
        shutil.copytree(os.path.join(node.home, "state"), node.home + ".early")
        with node.client() as client:
            for number in range(SOME):
                client.call("put", f"late/{number}", f"late value {number};")
        node.crash()
        shutil.rmtree(os.path.join(node.home, "run"))  # sockets cannot be copied
        cls.home = node.home

    def setUp(self) -> None:
        super().setUp()
        self.one = self.node(start=False)
        shutil.copytree(self.home, self.one.home)
        self.all = {f"{kind}/{number}" for kind in ("early", "late") for number in range(SOME)}
        self.all.add("large")

    def path(self, pattern: str) -> pathlib.Path:
        """The one file of the home with that name."""
        (found,) = pathlib.Path(self.one.home).glob(pattern)
        return found

    def flip(self, pattern: str, text: bytes) -> None:
        """One bit flips where a file holds `text`."""
        path = self.path(pattern)
        content = bytearray(path.read_bytes())
        content[content.index(text)] ^= 1
        path.write_bytes(content)

    def whole_check(self, warning: str | None = None) -> None:
        path, printed = self.saved(self.one.home, warning)
        self.assertEqual(printed["revision"], 2 * SOME + 1)
        node = self.restored(path)
        self.assertEqual(self.keys(node), self.all)
        self.assertEqual(node.call("get", "large")["value"], b"l" * 200_000)

    def test_killed(self) -> None:
        self.whole_check()

    def test_its_state_is_gone(self) -> None:
        shutil.rmtree(os.path.join(self.one.home, "state", "00000001"))
        self.whole_check("rebuilt from the write-ahead log")

    def test_its_state_is_damaged(self) -> None:
        self.flip("state/*/*.ldb", b"v" * 900)  # a value, because tables abbreviate keys
        self.whole_check("rebuilt from the write-ahead log")

    def test_a_large_value_is_gone(self) -> None:
        self.path(SEGMENTS).unlink()
        self.whole_check("rebuilt from the write-ahead log")

    def test_all_but_its_journal_is_gone(self) -> None:
        shutil.rmtree(os.path.join(self.one.home, "state"))
        os.unlink(os.path.join(self.one.home, "identity"))
        self.whole_check("identity is missing")

    def test_its_journal_is_gone(self) -> None:
        shutil.rmtree(os.path.join(self.one.home, "journal"))
        path, _ = self.saved(self.one.home, "the write-ahead log does not continue from the state")
        flushed = {key for key in self.all if not key.startswith("late")}
        self.assertLessEqual(flushed, self.keys(self.restored(path)))

    def test_damage_within_the_journal(self) -> None:
        state = self.path("state")
        shutil.rmtree(state)  # on a slow machine, a timed flush has stored late keys in it
        shutil.copytree(self.home + ".early", state)
        self.flip("journal/*1.seg", b"late value 100;")
        warning = f"the write-ahead log is damaged: {self.one.home}/journal/"
        path, _ = self.saved(self.one.home, warning, whole=False)
        found = self.keys(self.restored(path))
        late = {f"late/{number}" for number in range(100)}
        self.assertEqual(found, {key for key in self.all if not key.startswith("late")} | late)

    def test_damage_before_the_state(self) -> None:
        """The state has what is damaged in the journal."""
        self.flip("journal/*1.seg", b"early/100")
        self.whole_check("the write-ahead log is damaged: ")

    def test_refusals(self) -> None:
        self.assertEqual(self.refused("/nonexistent/home")[0], 74)
        code, err = self.refused(self.directory())
        self.assertEqual(code, 74)
        self.assertIn("holds no node", err)
        path = os.path.join(self.directory(), "no", "such")
        code, _, err = cli_run("snapshot", "save", path, "--home", self.one.home)
        self.assertEqual(code, 74)
        self.assertIn("No such file", err)
