"""The output of drax-cli on a terminal, and what Tab and Ctrl-C do there."""

import os
import pathlib
import pty
import re
import select
import subprocess
import termios
import unicodedata

from harness import BIN, CLI, environment, wait_until
from typist import Typist

COMPLETION = pathlib.Path(__file__).resolve().parents[3] / "packaging/completion"
HOSTILE = "\x1b]0;title\x07\x1b[2J\x9b1m\x08\x7f\u202e"


def columns(text: str) -> int:
    wide = sum(unicodedata.east_asian_width(character) == "W" for character in text)
    return len(text) + wide - sum(unicodedata.combining(character) > 0 for character in text)


class Terminal:
    def __init__(self, test: Typist, *argv: str, width: int = 80) -> None:
        self.fd, inside = pty.openpty()
        test.addCleanup(os.close, self.fd)
        termios.tcsetwinsize(inside, (24, width))
        variables = {"DRAX_ENDPOINTS": test.server.addr, "DRAX_HISTORY": "", "TERM": "vt100"}
        process = subprocess.Popen(
            ["setsid", "--ctty", *argv],
            env=environment({**variables, "PATH": f"{BIN}:{os.environ['PATH']}"}),
            stdin=inside,
            stdout=inside,
            stderr=inside,
        )
        os.close(inside)
        test.addCleanup(process.wait)
        test.addCleanup(process.kill)

    def shown(self, until: bytes | None = None) -> str:
        """Reads until a pattern matches, or until the program ends."""
        seen = b""
        while not (until and re.search(until, seen, re.S)):
            assert select.select([self.fd], [], [], 60)[0], seen
            try:
                seen += os.read(self.fd, 4096)
            except OSError:
                assert not until, seen
                break
        return seen.decode()

    def type(self, keys: bytes) -> None:
        wait_until(lambda: not termios.tcgetattr(self.fd)[3] & termios.ICANON, 60, "an editor")
        os.write(self.fd, keys)


class Looks(Typist):
    def test_control_characters_reach_pipes_alone(self) -> None:
        self.c.call("put", "k", HOSTILE)
        self.fill(HOSTILE)
        lines = "get k", "get k --raw", "ls", "ls -o table", "ls -o json", "export", "history k"
        for line in *lines, f"get z y{HOSTILE}":
            shown = Terminal(self, CLI, *line.split(), width=200).shown()
            self.assertIn("title", shown)
            self.assertNotRegex(shown.replace("\x1b[K", ""), "[\x1b\x07\x9b\x08\x7f\u202e]", line)
        self.prints("ls --prefix k", f"k\t{HOSTILE}\n")

    def test_tables_fit_and_are_measured_in_columns(self) -> None:
        for key in "\u65e5\u672c\u8a9e", "e\u0301", "plain":
            self.c.call("put", key, "V" + key * 50)
        lines = Terminal(self, CLI, "ls", "-o", "table", width=40).shown().splitlines()
        self.assertEqual([columns(line.split("V")[0]) for line in lines], [8] * 4)
        self.assertLessEqual(max(map(columns, lines)), 40)

    def test_columns_have_headings_and_nothing_is_cut(self) -> None:
        lease = self.c.call("lease_grant", 600000)["lease"]
        self.c.call("put", "app/a", "short")
        self.c.call("put", "app/b", "v" * 200, lease=lease)
        for line, head in (
            ("lease list", "LEASE LEFT MS GRANTED MS KEYS"),
            ("member list", "ID ROLE ADDR RAFT ADDR"),
            ("history app/b", "TIME USER TYPE INDEX KEY VALUE"),
            ("get app/b --full", "KEY VALUE INDEX CREATED VERSION LEASE"),
            ("get app/b --full --index", "INDEX KEY VALUE CREATED VERSION LEASE"),
            ("get app/a app/b --index", "INDEX KEY VALUE"),
            ("ls app --full", "KEY VALUE INDEX CREATED VERSION LEASE"),
        ):
            first, rows = Terminal(self, CLI, *line.split(), width=40).shown().split("\n", 1)
            self.assertEqual(first.split(), head.split())
            self.assertLess(len(first), 80)
            plain = Terminal(self, CLI, "-o", "plain", *line.split()).shown()
            for shown in plain, self.typed(line)[0]:
                self.assertNotIn(first.split()[0], shown)
                if line != "lease list":  # whose remaining time changes
                    self.assertEqual(rows.split(), shown.split())
        self.assertEqual(Terminal(self, CLI, "ls", "--limit", "1").shown(), "app/a\tshort\r\n")

    def test_a_long_list_is_not_held_back_for_its_alignment(self) -> None:
        for first in range(0, 300, 100):
            self.c.call("txn", [], [["put", [f"many/{first + key:03}", "v"]] for key in range(100)],
                        [])
        lines = Terminal(self, CLI, "ls", "many", "--full").shown().splitlines()
        self.assertEqual([line.split()[0] for line in lines],
                         ["KEY", *(f"many/{key:03}" for key in range(300))])
        self.assertEqual(["\t" in line for line in lines], [False] * 200 + [True] * 101)

    def test_progress_fits(self) -> None:
        lines = """while echo '{"key": "k", "value": ""}'; do :; done | drax-cli import"""
        own = f"DRAX_ENDPOINTS={self.node().addr}"
        shown = Terminal(self, "env", own, "sh", "-c", lines, width=16).shown(rb"(\r.*){3}")
        self.assertIn(max(map(len, shown.replace("\x1b[K", "").split("\r"))), range(1, 16))

    def test_tab_lists_and_ctrl_c_drops_the_line(self) -> None:
        self.fill("fig", "fir")
        shell = Terminal(self, CLI, "shell")
        shell.shown(b"drax> ")
        shell.type(b"del fi\t")
        shell.shown(rb"fig\s+fir.*drax> del fi")
        shell.type(b"g")
        shell.shown(b"g")
        shell.type(b"\x03")
        shell.shown(b"drax> ")
        shell.type(b"get fig\r")
        self.assertIn("FIG", shell.shown(b"drax> "))

    def test_ctrl_c_counts_while_the_shell_is_busy(self) -> None:
        """As a Tab keeps it, which asks the node."""
        self.fill("fig")
        shell = Terminal(self, CLI, "shell")
        shell.shown(b"drax> ")
        shell.type(b"del fi\t\x03")
        shell.shown(rb"del fi.*\n.*drax> ")
        shell.type(b"get fig\r")
        self.assertIn("FIG", shell.shown(rb"get fig.*\n.*drax> "))

    def test_zsh_completes(self) -> None:
        self.fill("config/two words")
        zsh = Terminal(self, "zsh", "-f")
        start = f"fpath+={COMPLETION}; autoload compinit; compinit -uD; PS1=$((6*7))'>'\r"
        zsh.type(start.encode())
        zsh.shown(b"42>")
        zsh.type(b"drax-cli ge\tco\tt\t; exit\r")
        self.assertIn("CONFIG/TWO WORDS", zsh.shown())
