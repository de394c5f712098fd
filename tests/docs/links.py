#!/usr/bin/python3
"""Checks that what pages and comments point to is there.

    links.py TOP

Pages: each relative link with its #anchor, each file or source folder named in `backticks`, and
`symbol` in `file`.
Comments, and the `rule:` of a broken variant: each source or page that they name. A section is
named in quotes behind its page, as in: docs/internals/journal.md, "Starting". It is a heading, or
what a paragraph begins with in bold.

A file may be named by the end of its path: `core/election.c` is any file that ends so. NAME in a
name stands for anything."""
import fnmatch
import os
import re
import sys
import tarfile
from pathlib import Path

LEFT_OUT = (".", "build", "__", "node_modules")
NAME = r"[\w*][\w./*-]*\.(?:c|h|py|md|sh|txt|mutant)"
FENCE = re.compile(r"^```.*?^```", re.M | re.S)
LINK = re.compile(r"\[([^\]]*)\]\(([^)\s]+)\)")
SYMBOL = re.compile(rf"`(\w+)`\s+in\s+`({NAME})`")
TICKED = re.compile(rf"`({NAME})`")
SOURCE = re.compile(
    r"`((?:actors|bindings|broker|cli|docs|include|packaging|store|tests)/[\w./*-]*)`")
COMMENT = {
    ".c": re.compile(r"/\*.*?\*/", re.S),
    ".h": re.compile(r"/\*.*?\*/", re.S),
    ".py": re.compile(r'""".*?"""|#[^\n]*', re.S),
    ".txt": re.compile(r"#[^\n]*"),
    ".mutant": re.compile(r"^rule:[^\n]*", re.M),
}
NAMED = re.compile(rf'(?<![\w./<*-])({NAME})(?![\w/])(?:,\s+(?:\*\s+)?"([^"]+)")?')
INCLUDE = re.compile(r"^#include <([^>]+)>", re.M)


def slug(heading: str) -> str:
    """The anchor that a heading has."""
    kept = re.sub(r"[^\w\s-]", "", heading.lower())
    return re.sub(r"\s", "-", kept.strip())


class Tree:
    """The repository's files, as text."""

    def __init__(self, top: Path) -> None:
        self.top = top
        self.files: list[str] = []
        for folder, folders, names in os.walk(top):
            folders[:] = sorted(name for name in folders if not name.startswith(LEFT_OUT))
            below = Path(folder).relative_to(top)
            self.files += [(below / name).as_posix() for name in sorted(names)]
        self.ends = {"/".join(parts[at:]) for parts in (name.split("/") for name in self.files)
                     for at in range(len(parts))}
        self.elsewhere = {"sysexits.h", "sys/tree.h"}
        for name in self.files:
            if name.endswith((".c", ".h")):
                self.elsewhere.update(INCLUDE.findall(self.text(name)))
            if name.endswith(".tar.xz"):
                with tarfile.open(top / name) as archive:
                    self.elsewhere.update(Path(member).name for member in archive.getnames())

    def text(self, name: str) -> str:
        """What a file holds."""
        return (self.top / name).read_text(encoding="utf-8")

    def has(self, name: str) -> bool:
        """Is there a file that ends with `name`, or is it a system's, or in an archive?"""
        pattern = name.replace("NAME", "*")
        if "*" in pattern:
            return any(fnmatch.fnmatch(end, pattern) for end in self.ends)
        return name in self.ends or name in self.elsewhere

    def has_path(self, path: str) -> bool:
        """Is there a file or folder with this whole path?"""
        return any(self.top.glob(path.replace("NAME", "*").rstrip("/")))

    def headings(self, page: str) -> list[str]:
        """The headings of a page."""
        return re.findall(r"^#+ +(.+?) *$", FENCE.sub("", self.text(page)), re.M)

    def sections(self, page: str) -> list[str]:
        """Its headings, and what its paragraphs begin with in bold."""
        leads = re.findall(r"^\*\*(.+?)\.?\*\*", FENCE.sub("", self.text(page)), re.M)
        return self.headings(page) + leads

    def page(self, name: str) -> str:
        """The file that ends with `name`."""
        return next(file for file in self.files if ("/" + file).endswith("/" + name))


def page_check(tree: Tree, name: str) -> list[str]:
    """What a page points to and is not there."""
    text = FENCE.sub("", tree.text(name))
    wrong = [f"no file {file}" for file in TICKED.findall(text) if not tree.has(file)]
    wrong += [f"no {path}" for path in SOURCE.findall(text)
              if not re.fullmatch(NAME, path) and not tree.has_path(path)]
    for symbol, file in SYMBOL.findall(text):
        if tree.has(file) and not re.search(rf"\b{symbol}\b", tree.text(tree.page(file))):
            wrong.append(f"no {symbol} in {file}")
    for label, target in LINK.findall(text):
        if re.match(r"[a-z]+:", target):
            continue
        path, _, anchor = target.partition("#")
        there = (tree.top / name).parent / path if path else tree.top / name
        if not there.exists():
            wrong.append(f"no {target}")
            continue
        page = there.resolve().relative_to(tree.top).as_posix()
        section = re.search(r'"([^"]+)"', label)
        if anchor and anchor not in map(slug, tree.headings(page)):
            wrong.append(f"no section {target}")
        if section and section[1] not in tree.sections(page):
            wrong.append(f'no section "{section[1]}" in {target}')
    return wrong


def comments_check(tree: Tree, name: str) -> list[str]:
    """What a file's comments name and is not there."""
    wrong = []
    for comment in COMMENT[Path(name).suffix].findall(tree.text(name)):
        for file, section in NAMED.findall(comment):
            if not tree.has(file):
                wrong.append(f"no file {file}")
            elif section and file.endswith(".md") and section not in tree.sections(tree.page(file)):
                wrong.append(f'no section "{section}" in {file}')
    return wrong


def main(top: Path) -> int:
    """The number of files with something wrong, 1 at most."""
    tree = Tree(top.resolve())
    bad = 0
    for name in tree.files:
        if name.endswith(".md"):
            wrong = page_check(tree, name)
        elif Path(name).suffix in COMMENT:
            wrong = comments_check(tree, name)
        else:
            continue
        bad += bool(wrong)
        for what in wrong:
            print(f"{name}: {what}")
    print(f"{len(tree.files)} files, {bad} of them point to what is not there")
    return int(bad > 0)


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
