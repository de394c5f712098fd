"""A file that the node may not open is named as such, and does not count as damaged."""

import os

from starts import ORDINARY_USER, Starts

STATE = "state/00000001"
FILES = ("identity", "synced", "journal", "journal/*.seg", "state/CURRENT", STATE, f"{STATE}/LOCK",
         f"{STATE}/CURRENT", f"{STATE}/MANIFEST-*", f"{STATE}/*.log", f"{STATE}/*.ldb")


class Permissions(Starts):
    def setUp(self) -> None:
        super().setUp()
        self.attempt("draxd")  # at its second start, LevelDB writes a table

    def denied(self, command: str, code: int, patterns: tuple[str, ...]) -> None:
        self.commands[command][:0] = ORDINARY_USER
        for pattern in patterns:
            file = min(self.home.glob(pattern))
            mode = file.stat().st_mode
            file.chmod(0)
            how, errors = self.attempt(command)
            file.chmod(mode)
            self.assertEqual(how, f"exit {code}", (pattern, errors))
            self.assertIn(f"{file.relative_to(self.top)}", errors[-1])
            self.assertIn("permission denied", errors[-1].lower())
        self.assertEqual(self.attempt("draxd", serving=self.served), ("serves the key +ports", []))
        self.assertEqual([path.name for path in self.home.glob("state/0*")], ["00000001"])

    def test_threads(self) -> None:
        self.denied("draxd", 73, FILES)

    def test_processes(self) -> None:
        self.denied("draxd, processes", 73, FILES)

    def test_embedded(self) -> None:
        self.denied("embedded", 1, FILES)

    def test_a_denied_directory_is_named_with_the_user_the_owner_and_the_mode(self) -> None:
        self.home.chmod(0)
        self.addCleanup(self.home.chmod, 0o700)
        uid, gid = os.geteuid(), os.getegid()
        for command, code in ("draxd", 73), ("etcd", 73), ("embedded", 1):
            self.commands[command][:0] = ORDINARY_USER
            how, errors = self.attempt(command)
            self.assertEqual(how, f"exit {code}", errors)
            self.assertIn(f"runs as uid {uid}, and home has uid {uid}, gid {gid} and mode 0000",
                          errors[-1])

    def test_a_snapshot_does_not_leave_the_file_out(self) -> None:
        cli = self.commands["restore"][0]
        self.commands["save"] = [cli, "snapshot", "save", self.top / "copy", "--home", self.home]
        self.denied("save", 74, ("journal", "journal/*.seg", f"{STATE}/*.log", f"{STATE}/*.ldb"))
