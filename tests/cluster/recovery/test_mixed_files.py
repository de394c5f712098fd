"""Data directories that are made of a node's files from different times, with some files missing.
The node must serve right data or refuse.

    DRAX_MIXED_DIRECTORIES   how many directories are tried in all (12)
    DRAX_TEST_SEED           repeats the choices of an earlier run, though not its timing
"""

from __future__ import annotations

import collections
import functools
import os
import pathlib
import random
import shutil
import signal
import subprocess
from typing import Any

from harness import START_TIMEOUT_S, DraxTestCase, Node, pid_signal, put_until_done, wait_until
from value_log import holders, segments
from wire import NoAnswer, RpcError, key_bytes

DIRECTORIES = int(os.environ.get("DRAX_MIXED_DIRECTORIES", "12"))
SEED = int(os.environ.get("DRAX_TEST_SEED") or random.SystemRandom().randrange(1 << 32))
DIRECTORIES_PER_HISTORY = 25
TIMES = 6
DAY_MS = 86_400_000
# With these, a few megabytes make LevelDB start new files and the write-ahead log drop old ones.
SMALL = ["--quota", "64MiB", "--history-size", "1MiB", "--election-timeout", "500ms"]

Pairs = dict[bytes, bytes]


def files(top: pathlib.Path) -> set[pathlib.Path]:
    """The files that a backup has. The locks in run/ stay in place, so nothing shows a copy."""
    found = {path.relative_to(top) for path in top.rglob("*") if path.is_file()}
    return {path for path in found if not str(path).startswith(("run/", "lock", "reserve"))}


def files_copy(source: pathlib.Path, names: set[pathlib.Path], target: pathlib.Path) -> None:
    for name in names:
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(source / name, target / name)


def frozen(pid: int) -> bool:
    """After SIGSTOP, each thread still completes its system call, which may remove a file."""
    try:
        stats = [path.read_text() for path in pathlib.Path(f"/proc/{pid}/task").glob("*/stat")]
    except OSError:  # a thread has just ended
        return False
    return all(stat.rpartition(")")[2].split()[0] == "T" for stat in stats)


def unserved_check(error: Exception) -> None:
    """A node may refuse a read, or leave it unanswered. Any other error fails the test."""
    assert getattr(error, "code", "TIMEOUT") in ("UNAVAILABLE", "TIMEOUT"), error


def pairs_read(node: Node, **options: Any) -> tuple[int, Pairs] | None:
    """The revision and all pairs, or None if the node does not serve them now."""
    pairs: Pairs = {}
    revisions = set()
    start = b"\0"
    try:
        while True:
            page = node.call("range", start, "", timeout=0.5, **options)
            pairs.update({key_bytes(pair["key"]): pair["value"] for pair in page["pairs"]})
            revisions.add(page["revision"])
            if not page["more"]:
                return (page["revision"], pairs) if len(revisions) == 1 else None
            start = key_bytes(page["pairs"][-1]["key"]) + b"\0"
    except (NoAnswer, RpcError) as error:
        unserved_check(error)
        return None


def troubled(node: Node) -> bool:
    try:
        status = node.status(timeout=0.5)
        return bool(status["problem"]) or status["loss"] == "known"
    except (NoAnswer, RpcError):
        return False


class History:
    """Writes through a node, and keeps the pairs of every revision and copies of its files."""

    def __init__(self, node: Node, top: str, choose: random.Random) -> None:
        self.node, self.choose = node, choose
        self.home = pathlib.Path(node.home)
        self.witness = pathlib.Path(node.env["XDG_STATE_HOME"])
        self.top = pathlib.Path(top)
        self.pairs: Pairs = {}
        self.at: dict[int, Pairs] = {0: {}}
        self.times: list[pathlib.Path] = []

    def done(self, revision: int) -> None:
        self.at[revision] = dict(self.pairs)

    def write(self) -> None:
        """One transaction. The same few keys change often, so a gap may leave no wrong pair."""
        choose = self.choose
        keys = [b"key/%d" % at for at in choose.sample(range(choose.choice([20, 200])), 10)]
        gone = [key for key in keys[:2] if key in self.pairs]
        puts = {key: choose.randbytes(choose.choice([10, 300, 30_000, 70_000])) for key in keys[2:]}
        operations = [["delete", [key]] for key in gone] + [["put", list(p)] for p in puts.items()]
        revision = self.node.call("txn", [], operations, [])["revision"]
        self.pairs = {key: value for key, value in self.pairs.items() if key not in gone} | puts
        self.done(revision)

    def clean(self) -> None:
        """Writes until cleaning has removed a segment of the value log."""
        seen: set[pathlib.Path] = set()

        def removed() -> set[pathlib.Path]:
            seen.update(segments(self.node))
            self.write()
            return seen - segments(self.node)

        wait_until(removed, START_TIMEOUT_S, "cleaning", interval=0.01)

    def replace_all(self, value: bytes) -> None:
        puts = [["put", [key, value]] for key in self.pairs]
        self.pairs = dict.fromkeys(self.pairs, value)
        self.done(self.node.call("txn", [], puts, [])["revision"])

    def lock(self) -> None:
        revision = self.node.call("lock", "lock", value="held", ttl_ms=DAY_MS)["revision"]
        self.pairs[b"lock"] = b"held"
        self.done(revision)

    def copy(self, how: str) -> None:
        """Copies the node's files after it was stopped or killed, or while it stands still."""
        pids = list(self.node.actors().values())
        if how == "frozen":
            for pid in pids:
                pid_signal(pid, signal.SIGSTOP)
            wait_until(lambda: all(map(frozen, pids)), START_TIMEOUT_S, "stopped actors")
        elif how == "stopped":
            self.node.stop()
        else:
            self.node.crash()
        self.times.append(self.top / str(len(self.times)))
        files_copy(self.home, files(self.home), self.times[-1])
        for pid in pids if how == "frozen" else ():
            pid_signal(pid, signal.SIGCONT)

    def run(self) -> None:
        """Leaves the node stopped."""
        locked_at, cleaned_at = self.choose.randrange(TIMES), self.choose.randrange(1, TIMES)
        for time in range(TIMES):
            if not self.node.alive():
                self.node.start()
            wait_until(lambda: pairs_read(self.node), START_TIMEOUT_S, "a read")
            if time == locked_at:
                self.lock()
            for _ in range(self.choose.choice([1, 8, 30])):
                self.write()
            if time == cleaned_at:
                self.clean()
            ends = ["stopped", "killed"] + ["frozen"] * (time < TIMES - 1)
            self.copy(self.choose.choice(ends))
        shutil.copytree(self.witness, self.top / "witness")

    def restore(self, source: pathlib.Path) -> None:
        """Replaces the stopped node's files, and removes its witness."""
        for folder in (self.home / "state", self.home / "journal", self.witness):
            shutil.rmtree(folder, ignore_errors=True)
        for path in files(self.home):
            (self.home / path).unlink()
        files_copy(source, files(source), self.home)

    def mix(self) -> str:
        """Fills the stopped node's directory, and returns a description."""
        choose = self.choose
        first, *later = choose.sample(self.times, choose.choice([2, 2, 3]))
        self.restore(first)
        described = [first.name]
        for source in later:
            part = choose.choice(["", "", "", "state", "state", "journal"])
            share = choose.choice([1, 1, 1, 0.9, 0.5])
            names = [name for name in sorted(files(source)) if str(name).startswith(part)]
            files_copy(source, {name for name in names if choose.random() < share}, self.home)
            described.append(f"{share:.0%} of {source.name}/{part} over it")
        # Without its identity the node would join as another member, and replace this one.
        present = sorted(files(self.home) - {pathlib.Path("identity")})
        ending = choose.choice(["", "", ".log", ".ldb", ".vlog", ".seg"])
        present = [name for name in present if name.name.endswith(ending)]
        for name in choose.sample(present, min(len(present), choose.choice([0, 0, 1, 3]))):
            (self.home / name).unlink()
            described.append(f"without {name}")
        if choose.random() < 0.5:
            shutil.copytree(self.top / "witness", self.witness)
            described.append("with the witness")
        return ", ".join(described)


class MixedFiles(DraxTestCase):
    def read_check(self, history: History, read: tuple[int, Pairs] | None) -> None:
        if read:
            right = history.at[read[0]]
            wrong = [key for key in right.keys() | read[1] if right.get(key) != read[1].get(key)]
            self.assertEqual(wrong, [], f"wrong pairs at revision {read[0]}")

    def events_check(self, history: History, revision: int) -> bool:
        """The node's history must lead from the pairs before its first revision to the present.
        Returns False if the node does not serve it now, for example because a value is lost."""
        page: dict[str, Any] = {"next": 1}
        first, events = 1, list[Any]()
        while page["next"] <= revision:
            wanted = page["next"]
            try:
                page = history.node.call("history_tree", "", **{"from": wanted})
            except (NoAnswer, RpcError) as error:
                unserved_check(error)
                return False
            if page["first"] >= wanted:  # on the first page, or the history was trimmed meanwhile
                first, events = page["first"], []
            events += page["events"]
        self.assertEqual({event["index"] for event in events}, set(range(first, revision + 1)))
        pairs = history.at[first - 1] | {key_bytes(e["key"]): e.get("value") for e in events}
        self.read_check(history, (revision, {k: v for k, v in pairs.items() if v is not None}))
        return True

    def outcome(self, history: History, alone: bool) -> str | None:
        """None until the node has served or refused. One that is alone may serve an earlier state,
        because that is how a backup of its files is restored."""
        node = history.node
        assert node.process
        if any("storage: cannot start" in line for line in node.process.lines()):
            return "refused to start"
        self.read_check(history, pairs_read(node, stale=True))
        read = pairs_read(node)
        self.read_check(history, read)
        if not read:
            return "refused to serve" if alone and troubled(node) else None
        if not alone:
            self.assertEqual(read[0], max(history.at))
        if b"lock" in read[1]:
            self.fails("CANNOT_LOCK", node.call, "lock", "lock", ttl_ms=DAY_MS, wait_ms=0)
        if not self.events_check(history, read[0]):
            return "refused its history" if alone and troubled(node) else None
        return "served"

    def attempt(self, history: History, members: int) -> str:
        history.node.start(wait=False)
        outcome = functools.partial(self.outcome, history, members == 1)
        found: str = wait_until(outcome, START_TIMEOUT_S, "a read or a refusal")
        history.node.crash()
        return found

    def history_sweep(self, seed: int, members: int, count: int) -> list[str]:
        previous = ["--history-previous", "on" if (seed + members // 2) % 2 else "off"]
        node = self.cluster(members, flags=SMALL + previous).nodes[-1]
        history = History(node, self.directory(), random.Random(f"{seed} {members}"))
        history.run()
        outcomes = []
        for _ in range(count):
            node.log.append(f"--- files of time {history.mix()}")
            outcomes.append(self.attempt(history, members))
        history.restore(history.times[-1])  # a node that always refuses must not pass
        self.assertEqual(self.attempt(history, members), "served")
        self.doCleanups()
        return outcomes

    def sweep(self, members: int) -> None:
        outcomes: collections.Counter[str] = collections.Counter()
        for done in range(0, DIRECTORIES // 2, DIRECTORIES_PER_HISTORY):
            print(f"DRAX_TEST_SEED={SEED + done}", flush=True)
            count = min(DIRECTORIES_PER_HISTORY, DIRECTORIES // 2 - done)
            outcomes.update(self.history_sweep(SEED + done, members, count))
        print(f"{members} members: {dict(outcomes)}", flush=True)

    def test_a_member_serves_the_latest_data_or_refuses(self) -> None:
        self.sweep(3)

    def test_a_node_that_is_alone_serves_a_state_that_existed_or_refuses(self) -> None:
        self.sweep(1)

    def test_a_node_that_is_alone_refuses_a_history_whose_value_is_missing(self) -> None:
        node = self.node(flags=[*SMALL, "--history-previous", "on"])
        history = History(node, self.directory(), random.Random(1))
        first_segment = min(history.home.glob("journal/*.seg"))

        def trimmed() -> bool:
            history.write()
            return not first_segment.exists()

        wait_until(trimmed, START_TIMEOUT_S, "a log that is too short for a replay")
        history.replace_all(b"x")
        replaced = history.choose.randbytes(1100)  # just large enough for the value log
        node.restart()  # the restarts give these values a segment of their own
        history.replace_all(replaced)
        node.restart()
        history.replace_all(b"y")
        node.stop()
        for path in holders(node, replaced):
            path.unlink()
        node.start()
        wait_until(lambda: self.outcome(history, alone=True) == "refused its history",
                   START_TIMEOUT_S, "right pairs, and a refused history")


class Restored(DraxTestCase):
    """The examples that must fail without a check, whatever the sweep chooses."""

    def mix(self, node: Node, part: str) -> None:
        """Copies old files over newer ones, so that LevelDB lacks the batch in between."""
        folder, backup = os.path.join(node.home, part), self.directory()
        for number in range(20):
            node.call("put", "changed", str(number))
        node.call("put", "changed", "old")
        node.stop()
        subprocess.run(["cp", "-r", f"{folder}/.", backup], check=True)
        for key in ("changed", "later"):
            put_until_done(node.start(), key, "new", START_TIMEOUT_S)
            node.stop()
        subprocess.run(["cp", "-r", f"{backup}/.", folder], check=True)

    def checks(self, node: Node) -> int:
        return sum("checking all records" in line for line in node.log)

    def test_only_the_mixed_start_is_checked(self) -> None:
        node = self.node(flags=["--witness-dir", "none"])
        self.mix(node, "state")
        node.start()
        self.assertEqual(node.call("get", "changed")["value"], b"new")
        self.assertEqual(self.checks(node), 1)
        node.crash()
        node.start()
        self.assertEqual(self.checks(node), 1)

    def test_the_log_of_a_backup_is_not_given_up_for_a_wrong_state(self) -> None:
        node = self.node()
        self.mix(node, "")
        node.start()
        read = wait_until(lambda: pairs_read(node), START_TIMEOUT_S, "a read")
        self.assertEqual(read[1], {b"changed": b"old"})

    def test_a_wrong_state_still_shows_that_the_log_was_rolled_back(self) -> None:
        """Without a witness nothing else does, and the node would vote without its last writes."""
        node = self.node(flags=["--witness-dir", "none"])
        self.mix(node, "")
        node.start(wait=False).process.line_wait(lambda line: "lost entries" in line, 30)
        self.assertIsNone(pairs_read(node, stale=True))

    def test_the_evidence_stays_until_it_is_recorded(self) -> None:
        node = self.node(flags=["--witness-dir", "none"])
        self.mix(node, "state")
        obstacle = pathlib.Path(node.home, "state", "DAMAGE.tmp")
        obstacle.mkdir()
        node.start(wait=False).process.line_wait(lambda line: "DAMAGE" in line, START_TIMEOUT_S)
        self.assertIsNone(pairs_read(node, stale=True))
        node.crash()
        obstacle.rmdir()
        self.assertEqual(node.start().call("get", "changed")["value"], b"new")
        self.assertEqual(self.checks(node), 1)

    def test_a_copy_is_checked_and_kept(self) -> None:
        node = self.node()
        node.call("put", "key", "value")
        node.stop()
        shutil.rmtree(os.path.join(node.home, "run"))
        node.start()
        self.assertEqual(node.call("get", "key")["value"], b"value")
        self.assertIn("the state has passed its check", "\n".join(node.log))
        self.assertEqual(node.status()["vitals"]["repaired_s"], 0)

    def test_the_state_of_another_cluster_is_refused(self) -> None:
        other, node = self.node("other"), self.node()
        other.call("put", "key", "other")
        other.stop()
        for _ in range(3):
            node.call("put", "key", "own")
        node.stop()
        shutil.rmtree(os.path.join(node.home, "state"))
        shutil.copytree(os.path.join(other.home, "state"), os.path.join(node.home, "state"))
        node.start(wait=False)
        node.process.line_wait(lambda line: "different data directories" in line, START_TIMEOUT_S)
        self.assertIsNone(pairs_read(node, stale=True))
