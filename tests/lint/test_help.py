"""The help of draxd and drax-cli fits a terminal, has straight columns, and leaves no flag out."""

import os
import re
import subprocess
import unittest
from pathlib import Path

import files

BIN = Path(os.environ["DRAX_BIN"])
COLUMNS = 80


def help_of(program: str, *words: str) -> str:
    command = [str(BIN / program), *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout


def groups() -> dict[str, list[str]]:
    """The commands under each heading of drax-cli --help."""
    blocks = help_of("drax-cli", "--help").split("\n\nGlobal flags", 1)[0].split("\n\n")[1:]
    command = re.compile(r"^  ([a-z]+(?: [a-z]+)*)", re.MULTILINE)
    return {block.splitlines()[0]: command.findall(block) for block in blocks}


def commands() -> list[str]:
    return [name for names in groups().values() for name in names]


def last_columns(text: str) -> set[int]:
    """Where the descriptions of flags begin, and the lines that go on with them."""
    rows = re.findall(r"^  --?[a-z].*(?:\n {8,}.*)*", text, re.MULTILINE)
    lines = [line for row in rows for line in row.splitlines()]
    lines = [line for line in lines if not re.fullmatch(r"  -\S+( \S+)*", line)]  # a flag alone
    return {max(match.end() for match in re.finditer(r" {2,}", line)) for line in lines}


class Help(unittest.TestCase):
    texts: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        listed = commands()
        cls.texts = {program: help_of(program, "--help") for program in ("draxd", "drax-cli")}
        for name in {*listed, *(name.split()[0] for name in listed)}:
            cls.texts[name] = help_of("drax-cli", "help", *name.split())
        assert len(cls.texts) > 30, listed

    def test_every_command_is_under_one_heading(self) -> None:
        self.assertIn("lease grant", groups()["Locks and leases:"])
        listed = commands()
        self.assertCountEqual(listed, set(listed))
        completed = help_of("drax-cli", "complete", "--", "").split()
        self.assertEqual({name.split()[0] for name in listed}, set(completed))

    def test_it_fits_a_terminal(self) -> None:
        for name, text in self.texts.items():
            long = [line for line in text.splitlines() if len(line) > COLUMNS]
            self.assertEqual(long, [], name)

    def test_columns_are_straight(self) -> None:
        for name, text in self.texts.items():
            with self.subTest(name):
                self.assertLessEqual(len(last_columns(text)), 1)

    def test_the_flags_of_a_usage_are_explained(self) -> None:
        for name, text in self.texts.items():
            usage, _, rest = text.partition("\n\n")
            for flag in re.findall(r"--[a-z][a-z-]*", usage):
                self.assertRegex(rest, rf"(?m)^  {flag}\b", name)

    def test_every_flag_of_the_sources_is_there(self) -> None:
        """Each command's table in the sources names the flags that it takes."""
        sources = [path.read_text() for path in (files.TOP / "cli/drax-cli/commands").rglob("*.c")]
        flags = set(re.findall(r'\{"([a-z-]+)", FLAG_[A-Z]+\}', "".join(sources)))
        self.assertGreater(len(flags), 10)
        everything = "\n".join(self.texts.values())
        missing = [flag for flag in flags if not re.search(rf"(?m)^  --{flag}\b", everything)]
        self.assertEqual(missing, [])


if __name__ == "__main__":
    unittest.main()
