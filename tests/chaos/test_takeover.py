"""A takeover, or another first start as etcd, is interrupted at each call that changes the disk.

strace lists those calls, and then kills draxd at one of them, or makes it fail."""

import collections
import re
import shutil
import subprocess
from pathlib import Path

import disk
import keyed
from as_etcd import LINK, NOTE, STORE, ctl
from etcd_member import ETCD, EtcdMember
from harness import DRAXD, environment
from takeover import KEPT, TakeoverTestCase, contents

CALLS = "/^(open|mkdir|rename|unlink|symlink|rmdir|p?write|fallocate|ftruncate|f.*sync|chdir)"
HARMLESS = r"^open(?!.*O_CREAT)|^write\(2<|= -1"
STOP = "chdir:signal=KILL"  # the supervisor's first step after the takeover
NO_EXCHANGE = "renameat2:error=EINVAL:when=1"


def setUpModule() -> None:
    disk.enter()


class Interrupted(TakeoverTestCase):
    least_steps = 40

    def setUp(self) -> None:
        self.disk = disk.Disk(512 << 20)
        self.addCleanup(self.disk.close)
        super().setUp()
        self.single = self.original_make()
        self.original = self.single.home
        self.home = Path(self.disk.path, "data")
        self.single.home = str(self.home)

    def original_make(self) -> EtcdMember:
        return self.switch(self.etcd().start())

    def reset(self) -> None:
        if self.single.alive():
            self.single.crash()
        shutil.rmtree(self.home, ignore_errors=True)
        shutil.copytree(self.original, self.home)
        subprocess.run(["sync", "--file-system", self.home], check=True)

    def traced(self, *faults: str) -> list[str]:
        """Runs only the takeover, and returns its calls."""
        trace = Path(self.single.base, "trace")
        argv = ["strace", "-y", f"-o{trace}", f"--trace={CALLS}",
                *(f"--inject={fault}" for fault in (STOP, *faults)), *self.single.argv()]
        done = subprocess.run(argv, env=environment({"LSAN_OPTIONS": "detect_leaks=0"}),
                              capture_output=True, timeout=60, check=False)
        self.assertIn(done.returncode, (-9, 73, 78), done)
        return trace.read_text().splitlines()

    def steps(self, *faults: str) -> list[tuple[str, str]]:
        """Each call that changes the disk, as --inject names it and as the trace shows it."""
        self.reset()
        counts: collections.Counter[str] = collections.Counter()
        found = []
        for line in self.traced(*faults):
            call = line.partition("(")[0]
            counts[call] += 1
            if str(self.home) in line and not re.search(HARMLESS, line):
                found.append((f"{call}:when={counts[call]}", line))
        self.assertGreater(len(found), self.least_steps)
        return found

    def power_cut(self, keeps_names: bool) -> None:
        """All that was not synced is lost, or else only the contents of the files."""
        if keeps_names:
            self.disk.names_commit()
        self.disk.cut()
        self.disk.repower()


class Restored(Interrupted):
    least_steps = 20

    def original_make(self) -> EtcdMember:
        source, member = self.member().start(), self.member()
        for command in "put k last", f"snapshot save {source.base}/saved":
            ctl(source, command)
        source.stop()
        keyed.cli("snapshot", "restore", f"{source.base}/saved", member.home)
        return member

    def test_the_power_fails_at_every_step(self) -> None:
        for step, line in self.steps():
            with self.subTest(line):
                self.reset()
                self.traced(f"{step}:signal=KILL")
                self.power_cut(keeps_names="sync" not in step)
                self.serves(self.single)
                self.assertLessEqual({path.name for path in self.home.iterdir()},
                                     {"member", "run", "lock"})
                self.assertTrue((self.home / "run/admin.ipc").is_socket())


class OwnVolume(TakeoverTestCase):
    """member/ is on another file system than the data directory, so no file can be moved there."""

    def test_a_member_starts_is_emptied_and_is_restored(self) -> None:
        volume = disk.Disk(512 << 20)
        self.addCleanup(volume.close)
        member = self.member()
        self.addCleanup(member.stop)
        Path(member.home).mkdir(exist_ok=True)
        Path(member.home, "member").symlink_to(volume.path)
        saved = f"{member.base}/saved"
        for _ in range(2):
            self.assertEqual(ctl(member.start(), "get k"), "")
            for command in "put k last", f"snapshot save {saved}":
                ctl(member, command)
            member.crash()
            for name in "snap", "wal":
                shutil.rmtree(Path(volume.path, name))

        keyed.cli("snapshot", "restore", saved, member.home)
        done = subprocess.run(member.argv(), env=environment(), capture_output=True, text=True,
                              timeout=60, check=False)
        self.assertRegex(done.stderr, f"draxd set-aside.* restore into DATA_DIR/{STORE}")
        subprocess.run([DRAXD, "set-aside", "--home", member.home], env=environment(), check=True)
        keyed.cli("snapshot", "restore", saved, f"{member.home}/{STORE}")
        self.serves(member)


class Interruptions(Interrupted):
    def resumes(self) -> None:
        self.serves(self.single)
        self.assertEqual([path.name for path in self.home.glob("*drax-*")], [KEPT])
        self.assertEqual(contents(self.home / KEPT), contents(self.original))
        self.assertIn("To go back to etcd", (self.home / NOTE).read_text())

    def test_the_power_fails_at_every_step(self) -> None:
        for step, line in self.steps():
            # What is synced changes only at a sync.
            for keeps_names in (True, False) if re.search("sync|chdir", step) else (True,):
                with self.subTest(line, keeps_names=keeps_names):
                    self.reset()
                    last = self.traced(f"{step}:signal=KILL")[-2]
                    self.assertEqual(last.partition("(")[0], line.partition("(")[0])
                    self.power_cut(keeps_names)
                    self.assertTrue((self.home / "member").exists(), "etcd would start empty")
                    self.resumes()

    def test_every_step_fails(self) -> None:
        for step, line in self.steps()[:-1]:
            with self.subTest(line):
                self.reset()
                self.assertIn("INJECTED", "".join(self.traced(f"{step}:error=ENOSPC")))
                if (self.home / STORE).is_file():
                    self.assertEqual(contents(self.home), contents(self.original))
                else:
                    self.resumes()

    def test_a_file_system_that_cannot_exchange_names(self) -> None:
        steps = self.steps(NO_EXCHANGE)
        first, _, last = [at for at, (_, line) in enumerate(steps)
                          if re.match('rename.*member"', line)]
        for step, _ in steps[first:last + 2]:
            self.reset()
            self.traced(NO_EXCHANGE, f"{step}:signal=KILL")
            self.power_cut(keeps_names=True)
            self.resumes()

    def test_set_aside_reports_a_failed_sync(self) -> None:
        self.reset()
        self.serves(self.single)
        self.single.stop()
        done = subprocess.run(
            ["strace", "-o/dev/null", "--inject=syncfs:error=EIO", DRAXD, "set-aside", "--home",
             self.home], env=environment({"LSAN_OPTIONS": "detect_leaks=0"}), capture_output=True,
            text=True, timeout=60, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"moved to {self.home}/old-1: Input/output error", done.stderr)
        self.assertTrue((self.home / "old-1/identity").exists())

    def kill_at(self, pattern: str) -> None:
        [step] = [step for step, line in self.steps() if re.search(pattern, line)]
        self.reset()
        self.traced(f"{step}:signal=KILL")

    def test_what_etcd_writes_after_an_interruption_counts(self) -> None:
        self.kill_at("RENAME_EXCHANGE")
        self.single.program = ETCD
        self.serves(self.switch(self.single.start(), "newer"), "newer")

    def test_nothing_else_uses_a_marked_directory(self) -> None:
        self.kill_at(f'^rename.*"{KEPT}"')
        before = contents(self.home)
        several = self.several(2)[0]
        several.home = str(self.home)
        self.assertIn("is unfinished", self.refusal(several))
        for command in "check-config", "set-aside":
            done = subprocess.run([DRAXD, command, "--home", self.home], env=environment(),
                                  capture_output=True, text=True, timeout=60, check=False)
            self.assertIn("is unfinished", done.stderr)
        self.single.program = ETCD
        self.assertNotEqual(self.single.start(wait=False).process.wait(60), 0)
        self.assertEqual(contents(self.home), before)
        self.single.program = LINK
        self.resumes()
