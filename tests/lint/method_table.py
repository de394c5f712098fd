"""A method whose row in broker/rpc/methods.h is incomplete or wrong does not compile.

Each case adds one row to a copy of the table, and compiles the files that expand it with the
commands of the given build. Warnings are turned off, because not every build makes them errors.

Usage: method_table.py SOURCE_DIR BUILD_DIR"""

import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

SOURCE, BUILD = (pathlib.Path(argument).resolve() for argument in sys.argv[1:3])
TABLE = "broker/rpc/methods.h"
TEXT = (SOURCE / TABLE).read_text()
COMMANDS = {pathlib.Path(entry["file"]).resolve(): entry
            for entry in json.loads((BUILD / "compile_commands.json").read_text())}

# The file that dispatches the methods of a section.
DISPATCH = {
    "WRITE": "store/state/apply.c",
    "STATE_READ": "store/state/query.c",
    "STORAGE_READ": "actors/storage/query.c",
    "ADMIN": "actors/gateway/local.c",
    "LOCAL": "actors/gateway/local.c",
    "CONNECTION": "actors/gateway/gateway_actor.c",
}
NEXT = len(re.findall(r"^ +ROW\(", TEXT, re.MULTILINE)) + 1
ROW = {"number": str(NEXT), "id": "NEW", "name": '"new"', "handler": "put_apply", "version": "2",
       "right": "ANY_USER", "txn": "NO_TXN", "cost": "POINT", "parameters": "(PARAM_KEY)",
       "options": "OPTIONS_NONE"}
WRITE = {**ROW, "disk": "ADDS", "result": "INDEX"}


def errors(section: str, row: dict[str, str]) -> str:
    """What the compiler reports if the section has this further row; empty if it compiles."""
    start = f"#define METHODS_{section}(ROW)"
    assert start in TEXT
    with tempfile.TemporaryDirectory() as folder:
        table = pathlib.Path(folder, TABLE)
        table.parent.mkdir(parents=True)
        table.write_text(TEXT.replace(start, f"{start} ROW({', '.join(row.values())})"))
        for file in ("broker/rpc/method.c", DISPATCH[section]):
            entry = COMMANDS[SOURCE / file]
            argv = shlex.split(entry["command"])
            del argv[argv.index("-o"):argv.index("-o") + 2]
            done = subprocess.run([*argv, "-iquote", folder, "-fsyntax-only", "-w"], check=False,
                                  cwd=entry["directory"], capture_output=True, text=True)
            if done.returncode:
                return done.stderr or "failed"
    return ""


class MethodTable(unittest.TestCase):
    def test_a_complete_row_compiles(self) -> None:
        self.assertEqual(errors("WRITE", WRITE), "")

    def test_every_column_is_required(self) -> None:
        for column in WRITE.keys() - {"id"}:
            with self.subTest(empty=column):
                self.assertTrue(errors("WRITE", {**WRITE, column: ""}))
        self.assertTrue(errors("WRITE", ROW))

    def test_wrong_values_are_refused(self) -> None:
        for column, value in (("number", "3"), ("number", str(NEXT + 1)), ("version", "99"),
                              ("handler", "NULL"), ("handler", "leases_answer"),
                              ("right", "IN_TXN"), ("txn", "POINT")):
            with self.subTest(column=column, value=value):
                self.assertTrue(errors("WRITE", {**WRITE, column: value}))

    def test_every_section_needs_the_handler(self) -> None:
        sections = re.findall(r"^#define METHODS_(\w+)", TEXT, re.MULTILINE)
        self.assertEqual(sections, [*DISPATCH, "ALL"])
        rows = {"WRITE": WRITE, "CONNECTION": {**ROW, "kind": "WATCH"}}
        for section in DISPATCH:
            with self.subTest(section=section):
                row = {**rows.get(section, ROW), "handler": "not_written_yet"}
                self.assertIn("not_written_yet", errors(section, row))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
