#!/usr/bin/python3
"""Branch coverage of the parts where a branch never taken is a promise never tested.

    coverage.py BUILD [--below PERCENT]

Reads what the tests of a build with -DDRAX_COVERAGE=ON left behind, by way of gcov. Prints a line
for each line of code with a branch that was not taken, then a table; ends with 1 when a group is below
PERCENT (95). The branches of assert() do not count: the side that fails is not to be reached."""
import argparse
import json
import os
import re
import subprocess
import sys
from itertools import zip_longest
from pathlib import Path

TOP = Path(__file__).resolve().parent.parent
GROUPS = {"raft core": "actors/raft/core/", "journal": "store/journal/"}


def report(build: Path) -> dict[str, dict[int, list[int]]]:
    """For each file of the groups and each of its lines, how often each branch was taken."""
    command = ["gcov", "--branch-probabilities", "--json-format", "--stdout"]
    notes = map(str, build.rglob("*.gcno"))
    done = subprocess.run([*command, *notes], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(done.stderr)
    files: dict[str, dict[int, list[int]]] = {}
    for unit in map(json.loads, done.stdout.splitlines()):
        for file in unit["files"]:
            path = Path(unit["current_working_directory"], file["file"]).resolve()
            name = os.path.relpath(path, TOP)
            if not name.startswith(tuple(GROUPS.values())):
                continue
            lines = files.setdefault(name, {})
            for line in file["lines"]:
                counts = [branch["count"] for branch in line["branches"]]
                pairs = zip_longest(lines.get(line["line_number"], []), counts, fillvalue=0)
                lines[line["line_number"]] = [sum(pair) for pair in pairs]
    return files


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build", type=Path)
    parser.add_argument("--below", type=float, default=95.0, help="fail below this percentage")
    options = parser.parse_args()
    totals = {group: [0, 0] for group in GROUPS}
    rows = []
    for file, lines in sorted(report(options.build.resolve()).items()):
        source = (TOP / file).read_text().splitlines()
        group = next(name for name, prefix in GROUPS.items() if file.startswith(prefix))
        taken = count = 0
        for number, branches in sorted(lines.items()):
            if re.search(r"\bassert\(", source[number - 1]):
                continue
            missed = branches.count(0)
            count += len(branches)
            taken += len(branches) - missed
            if missed:
                print(f"{file}:{number}: {missed} of {len(branches)} not taken: {source[number - 1].strip()}")
        totals[group][0] += taken
        totals[group][1] += count
        if count:
            rows.append((file, taken, count))
    print()
    for name, taken, count in rows + [(group, *totals[group]) for group in GROUPS]:
        print(f"{name:34}{taken:6} of {count:5} branches {100 * taken / count:7.2f} %")
    low = [group for group, (taken, count) in totals.items() if 100 * taken < options.below * count]
    if low:
        print(f"below {options.below:g} %: {', '.join(low)}")
    return 1 if low else 0


if __name__ == "__main__":
    sys.exit(main())
