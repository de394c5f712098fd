"""Runs each command on each kind of data directory, and compares the results with matrix.txt.

A line there has the directory, the command, the outcome, the entries that came and went, and the
beginning of the first error. With DRAX_TEST_RECORD=1, the test writes that file instead."""

import os
from pathlib import Path

from starts import KINDS, Starts, fingerprints

EXPECTED = Path(__file__).with_name("matrix.txt")
ONLY_FOR_KINDS = {"draxd, joins", "real etcd"}
LATE = {"reserve", "members", "commit", "synced"}  # a node may write these after it is ready


class Matrix(Starts):
    maxDiff = None

    def cell(self, kind: str, command: str) -> str:
        self.reset(kind)
        before, contents = set(os.listdir(self.home)), fingerprints(self.home)
        outcome = self.attempt(command, serving=self.served)
        if outcome.refused or command.startswith("check"):
            self.assertEqual(fingerprints(self.home), contents, (kind, command))
            self.assertLessEqual(len(outcome.errors), 1, (kind, command, outcome))
        changed = sorted((before ^ set(os.listdir(self.home))) - LATE)
        changes = " ".join(("-" if name in before else "+") + name for name in changed)
        error = " ".join(outcome.errors[0].split()[:12]) if outcome.errors else ""
        return " | ".join([kind, command, outcome.how, changes, error]).rstrip(" |") + "\n"

    def test_every_command_on_every_directory(self) -> None:
        found = "".join(self.cell(kind, command) for kind in KINDS for command in self.commands
                        if command not in ONLY_FOR_KINDS)
        if os.environ.get("DRAX_TEST_RECORD"):
            EXPECTED.write_text(found)
        self.assertEqual(found, EXPECTED.read_text())
