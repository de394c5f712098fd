#!/usr/bin/python3
"""folders.py PAGE: checks that the page's map has exactly the folders of the source code.

A row of the map starts with a folder, and its last column may name subfolders of that folder."""
import re
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
PARTS = ("actors", "broker", "cli", "include", "store")
# These have hardly more than subfolders, and need no row.
CONTAINERS = {"actors/", "cli/", "store/"}
ROW = re.compile(r"^\| `([\w/-]+/)` \|[^|]*\|([^|]*)\|$", re.M)


def mapped(page: str) -> set[str]:
    """The folders that the map names."""
    return {folder + below for folder, last in ROW.findall(page)
            for below in ["", *re.findall(r"`([\w-]+/)`", last)]}


def main(page: Path) -> int:
    """Prints the differences, and returns 1 if there are any."""
    named = mapped(page.read_text(encoding="utf-8"))
    present = {f"{path.parent.relative_to(TOP)}/" for part in PARTS
               for path in (TOP / part).rglob("*") if path.is_file()} - CONTAINERS
    wrong = [f"the map lacks {folder}" for folder in sorted(present - named)]
    wrong += [f"the map has {folder}, which does not exist" for folder in sorted(named - present)]
    print("\n".join(wrong) or f"{len(present)} folders, all in the map")
    return int(bool(wrong))


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
