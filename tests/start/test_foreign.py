"""No command deletes, overwrites, moves or gives away what Drax has not created.

DRAX_TEST_SEEDS=FIRST,COUNT chooses the random directories."""

import os
import random
import re
import shutil
import subprocess
from pathlib import Path

from harness import CLI, PATIENCE_S, wait_until
from starts import Outcome, Starts, fingerprints

TABLE = Path(__file__).resolve().parents[2] / "store/home/files.c"
ROWS = [name.replace("*", "7") for name in re.findall(r'\{"(.*)", SET_ASIDE_', TABLE.read_text())]
NAMES = [*ROWS, "identity.tmp", "member.tmp", "run/raft.ipc", "run/storage.lock", "run/app.pid",
         "journal/spare", "journal/notes.tmp", "state/00000001/notes", "state/20260101/1.log",
         "drax-takeover", "before-drax-1", "old-1", "lost+found", "cities.csv", "run/notice",
         "drax-conversion"]
TYPES = ["file", "folder", "link to a file", "link to a folder", "dangling link", "pipe"]
SERVICE_UID = 61001


def is_harmless(name: str, kind: str) -> bool:
    """Whether a node without a secret file can start beside this entry."""
    if name in ("lock", "run"):
        return kind.endswith("file" if name == "lock" else "folder")
    return name in ("member", "drax.key", "confirmed-7")


class Foreign(Starts):
    def setUp(self) -> None:
        super().setUp()
        self.outside = self.top / "outside"

    def begin(self, kind: str) -> None:
        """The directory is another user's, so root would give it the files that it touches."""
        self.reset(kind)
        shutil.rmtree(self.outside, ignore_errors=True)
        self.outside.mkdir()
        if os.geteuid() == 0:
            os.chown(self.home, SERVICE_UID, SERVICE_UID)

    def plant(self, path: Path, kind: str, content: bytes = b"the user's\n") -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        if kind == "file":
            path.write_bytes(content)
        elif kind == "folder":
            self.plant(path / "texas.csv", "file", content)
        elif kind == "pipe":
            os.mkfifo(path)
        else:
            path.symlink_to(self.outside / str(path.relative_to(self.home)).replace("/", " "))
            if kind != "dangling link":
                self.plant(path.readlink(), kind.split()[-1], content)

    def everything(self) -> dict[str, object]:
        outside = {f"../{name}": each for name, each in fingerprints(self.outside).items()}
        return {**fingerprints(self.home), **outside}

    def checked(self, command: str, foreign: dict[str, object]) -> Outcome:
        """Runs a command, which must keep `foreign`, and everything else too if it is refused."""
        before = self.everything()
        outcome = self.attempt(command)
        after = self.everything()
        self.assertNotEqual(outcome.how, "restarts for ever", (command, outcome))
        self.assertEqual({name: after.get(name) for name in foreign}, foreign, (command, outcome))
        if outcome.refused:
            self.assertEqual(after, before, (command, outcome))
        return outcome

    def test_each_name_of_the_table(self) -> None:
        for name, kind in ((name, kind) for name in ROWS for kind in TYPES[:5]):
            with self.subTest(name, kind=kind):
                self.begin("empty")
                self.plant(self.home / name, kind)
                foreign = self.everything()
                for command in "draxd", "set-aside", "restore", "draxd":
                    outcome = self.checked(command, foreign)
                    self.assertEqual(outcome.refused, not is_harmless(name, kind), outcome)
                    if outcome.refused:
                        [error] = outcome.errors
                        self.assertRegex(error, f"home/{name}(/texas.csv)? was not created by Drax")

    def test_random_directories(self) -> None:
        first, count = map(int, os.environ.get("DRAX_TEST_SEEDS", "1,30").split(","))
        commands = [command for command in self.commands if command != "real etcd"]
        refused = set()
        for seed in range(first, first + count):
            with self.subTest(seed=seed):
                chance = random.Random(seed)
                self.begin(chance.choice(["empty", "empty", "waiting", "etcd's"]))
                own = self.everything()
                for name in chance.sample(NAMES, chance.randint(1, 3)):
                    if not os.path.lexists(self.home / name.split("/")[0]):
                        size = chance.choice([2, 32, 168, 8624])  # some are those of Drax's files
                        content = chance.randbytes(size // 2).hex().encode()
                        self.plant(self.home / name, chance.choice(TYPES), content)
                foreign = {name: its for name, its in self.everything().items() if name not in own}
                for command in chance.choices([*commands, *["restore", "set-aside"] * 3], k=6):
                    refused.add(self.checked(command, foreign).refused)
        self.assertEqual(refused, {False, True})

    def test_blank_files_of_the_user(self) -> None:
        for name, size in ("keyed", 0), ("commit", 0), ("identity", 0), ("reserve", 1 << 20):
            self.begin("empty")
            self.plant(self.home / name, "file", bytes(size))
            (self.home / name).chmod(0o644)
            self.assertIn(f"{name} was not created", self.checked("draxd", {}).errors[0])

    def test_names_that_resemble_those_of_a_store(self) -> None:
        for name in "state/01022027/LOG", "state/00000001/1.log", "journal/000000001.seg":
            self.begin("empty")
            self.plant(self.home / name, "file")
            for command in "draxd", "set-aside":
                self.assertIn("was not created", self.checked(command, self.everything()).errors[0])

    def test_the_names_that_only_etcd_needs(self) -> None:
        for name, kind in ((name, kind) for name in ("drax.key", "member") for kind in TYPES[:5]):
            self.begin("empty")
            self.plant(self.home / name, kind)
            refused = name == "drax.key" or kind == "dangling link"  # to an unmounted store
            self.assertEqual(self.checked("etcd", self.everything()).refused, refused)

    def test_an_embedded_node_only_locks_a_foreign_lock(self) -> None:
        for kind in "file", "link to a file":
            self.begin("empty")
            self.plant(self.home / "run/storage.lock", kind)
            self.assertEqual(self.checked("embedded", self.everything()), ("opens", []))

    def test_set_aside_tells_damage_from_foreign_files(self) -> None:
        self.begin("only state")
        own = self.everything()
        self.plant(self.home / "commit", "file")
        self.plant(self.home / "journal", "folder")
        self.checked("set-aside", {name: its for name, its in self.everything().items()
                                   if name not in own})
        self.assertEqual(os.listdir(self.home / "old-1"), ["state"])
        self.begin("plain")
        shutil.rmtree(self.home / "state")
        self.plant(self.home / "state/CURRENT", "file")
        self.attempt("set-aside")
        self.assertEqual(self.attempt("draxd"), ("serves", []))

    def test_a_takeover_needs_its_names_too(self) -> None:
        for name in "drax-conversion", "drax-takeover", "state", "lock", "reserve":
            self.begin("etcd's")
            self.plant(self.home / name, "folder")
            [error] = self.checked("etcd", self.everything()).errors
            self.assertRegex(error, f"{name}.* not created")

    def test_what_is_not_in_the_way(self) -> None:
        for kind, command in ("empty", "etcd"), ("etcd's", "etcd"), ("empty", "restore"):
            self.begin(kind)
            for name in "lost+found", "run", "state", "journal":
                (self.home / name).mkdir()
            shutil.copy(self.secrets.key_file, self.home / "drax.key")
            self.assertEqual(self.checked("set-aside", self.everything()), ("exit 0", []))
            kept = {name: self.everything()[name] for name in ("lost+found", "drax.key")}
            self.assertFalse(self.checked(command, kept).refused)

    def test_files_that_arrive_while_a_node_waits_for_its_peers(self) -> None:
        founder = self.node("founder", start=False)
        node = self.node(start=False, peers=[founder.addr]).start(wait=False)
        wait_until(Path(node.home, "identity").exists, PATIENCE_S, "the node to keep its id")
        self.plant(Path(node.home, "state"), "folder")
        founder.start()
        self.assertEqual(node.process.wait(PATIENCE_S), 78)
        node.log_wait("state/texas.csv was not created")
        self.assertEqual(os.listdir(Path(node.home, "state")), ["texas.csv"])

    def test_a_damaged_or_partial_store_is_refused_until_it_is_set_aside(self) -> None:
        for script in ("rm identity", ": >identity", "rm -r identity state",
                       "rm -r identity journal state/CURRENT", "mkdir old-1; mv identity old-1",
                       "cp '../kind waiting/identity' .",
                       "mv journal state ../outside; ln -s ../outside/* .; rm identity",
                       "for file in $(find . -type f -size +0 ! -name reserve ! -name member "
                       "! -name drax.key); do echo damaged >$file; done"):
            with self.subTest(script):
                self.reset("waiting")
                self.begin("as etcd, flat")
                subprocess.run(["sh", "-ec", script], cwd=self.home, check=True)
                for command in "draxd, processes", "etcd", "embedded":
                    [error] = self.checked(command, self.everything()).errors
                    self.assertRegex(error, "identity.*draxd set-aside")
                self.assertEqual(self.attempt("set-aside"), ("exit 0", []))
                self.assertEqual(self.attempt("etcd", serving=self.served), ("serves nothing", []))

    def test_the_advice_saves_the_keys_of_a_lone_state(self) -> None:
        self.begin("only state")
        self.assertIn("snapshot save FILE --home", self.checked("draxd", {}).errors[0])
        (self.top / "saved").unlink()
        subprocess.run([CLI, "snapshot", "save", self.top / "saved", "--home", self.home],
                       capture_output=True, check=True, timeout=PATIENCE_S)
        for command in "set-aside", "restore":
            self.assertEqual(self.attempt(command).how, "exit 0")
        self.assertEqual(self.attempt("draxd", serving=self.served).how, "serves the key +ports")
