#!/usr/bin/python3
"""Lists the files to lint: every page, and all sources that were added after the linters.

older.txt lists the older sources under their current names. After files were moved or removed,
`files.py --renew` writes that list again. It needs git's history, so a shallow clone will not do.
"""

import subprocess
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
LIST = Path(__file__).with_name("older.txt")
BEGIN = "f9901d5"  # the last commit without checks
SPLIT = {"broker/address.c", "broker/address.h"}  # from older files, so git sees no move


def git(*words: str) -> str:
    command = ["git", "-C", str(TOP), *words]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def older() -> list[str]:
    return LIST.read_text(encoding="utf-8").splitlines()


def present() -> list[str]:
    """All files that git does not ignore, whether or not they have been added."""
    names = git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return sorted({name for name in names if name and (TOP / name).is_file()})


def history_reaches() -> bool:
    command = ["git", "-C", str(TOP), "cat-file", "-e", BEGIN + "^{commit}"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def followed(names: set[str], commit: str) -> set[str]:
    """The current names of the files that had these names at `commit`."""
    names = set(names)
    # Each commit's moves are followed, because a file may have changed completely over time.
    moves = ("--name-status", "--diff-filter=R", "-M30%", "-l0")
    history = git("log", "--reverse", "--topo-order", "--format=", *moves, f"{commit}..")
    for line in (history + git("diff", *moves, "HEAD")).splitlines():
        source, _, target = line.partition("\t")[2].partition("\t")
        if source in names:
            names.remove(source)
            names.add(target)
    return names


def from_begin() -> set[str]:
    """The current names of the files that existed at BEGIN."""
    return followed(set(git("ls-tree", "-r", "--name-only", BEGIN).splitlines()) | SPLIT, BEGIN)


def renew() -> None:
    """Follows moves and removals. A file that is linted stays linted, even if it is old."""
    written = git("log", "-1", "--format=%H", "--", str(LIST)).strip()
    kept = sorted(followed(set(older()), written) & set(present()))
    LIST.write_text("".join(name + "\n" for name in kept), encoding="utf-8")
    print(f"{len(kept)} files")


KINDS = {
    ".c": "c", ".h": "c", ".cc": "c", ".cpp": "c",
    ".py": "python",
    ".sh": "shell", ".bash": "shell",
    ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript", ".ts": "javascript",
    ".go": "go",
    ".md": "text", ".cmake": "text",
}


def kind(name: str) -> str | None:
    """The kind of a file, by its suffix or else its first line. None if no linter handles it."""
    path = TOP / name
    if name == "bindings/python/drax/_declared.py":  # cffi has generated it
        return None
    if path.suffix in KINDS:
        return KINDS[path.suffix]
    if path.name == "CMakeLists.txt":
        return "text"
    if path.suffix:
        return None
    with path.open("rb") as file:
        first = file.readline()
    interpreter = first.split()[-1] if first.startswith(b"#!") and first.split() else b""
    if interpreter.endswith(b"sh"):
        return "shell"
    return "python" if b"python" in interpreter else None


if __name__ == "__main__":
    if sys.argv[1:] != ["--renew"]:
        sys.exit("usage: files.py --renew")
    renew()
