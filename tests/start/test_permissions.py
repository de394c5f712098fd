"""A file that the node may not open is named as such, and does not count as damaged."""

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

    def test_a_snapshot_does_not_leave_the_file_out(self) -> None:
        cli = self.commands["restore"][0]
        self.commands["save"] = [cli, "snapshot", "save", self.top / "copy", "--home", self.home]
        self.denied("save", 74, ("journal", "journal/*.seg", f"{STATE}/*.log", f"{STATE}/*.ldb"))
