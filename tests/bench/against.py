"""This build beside another build of Drax, in turns: is any row of rows.py slower?

    against.py DIR [--rows NAME,...|all] [--seconds S] [--rounds N]

DIR holds the other draxd and drax-cli. A figure is worse when its median is so by more than 3%, and
by more than the other build's rounds differ from each other; the exit code is then 1.
"""

from __future__ import annotations

import argparse
import os
import sys
from typing import Any

import report
from compare import limited, rows_chosen
from kernel import network_enter
from measure import SMALL_KEYS, Measure
from rows import Line, Row
from store import Drax

TOLERATED = 0.03
# These kinds of rows start only this build's programs.
OWN_BUILD_ONLY = ("secure", "api", "catch_up", "kubernetes")
Figures = dict[str, Any]


def judged(line: Line, own: Figures, other: Figures) -> tuple[bool, str]:
    """Whether this build is worse, and the figures as text."""
    now, before = own[line.figure], other[line.figure]
    least, most = other.get(line.figure + "_spread", (before, before))
    spread = (most - least) / before
    loss = (now - before if line.less else before - now) / before
    worse = loss > max(TOLERATED, spread)
    figures = f"{report.number(now, line.unit)} to {report.number(before, line.unit)}"
    return worse, f"{figures}: {now / before:.2f}x, spread {spread:.0%}{', WORSE' if worse else ''}"


def both(row: Row, measure: Measure) -> list[Figures]:
    """Rows that compare a build with itself are measured for one build after the other."""
    if row.alone:
        measure.shared_close()
    if "base" not in row.lines[0].must and row.kind not in ("steady", "tree"):
        figures = measure.row(row)
        return [figures[kind.name] for kind in measure.kinds]
    setting = (None, measure.count, measure.seconds, measure.keys)
    return [Measure([kind], *setting).row(row)["drax"] for kind in measure.kinds]


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", metavar="DIR")
    parser.add_argument("--rows", help="as of compare.py")
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()

    class Other(Drax):
        name = "base"
        draxd = os.path.join(arguments.folder, "draxd")
        cli = os.path.join(arguments.folder, "drax-cli")

    if not os.access(Other.draxd, os.X_OK) or not os.access(Other.cli, os.X_OK):
        parser.error(f"{arguments.folder} does not hold draxd and drax-cli")
    chosen = rows_chosen(arguments.rows)
    rows = [row for row in chosen if row.kind not in OWN_BUILD_ONLY]
    for row in (row for row in chosen if row not in rows):
        print(f"{row.name} is left out, because it runs only with this build", file=sys.stderr)
    if any(row.kind == "line" for row in rows):
        network_enter()
    failed = False
    with Measure([Drax, Other], None, arguments.rounds, arguments.seconds, SMALL_KEYS) as measure:
        for row in rows:
            with limited(2 * row.limit_s):
                figures = both(row, measure)
            for line, title in row.titles(row.plan):
                worse, text = judged(line, *figures)
                failed = failed or worse
                print(f"{title}: {text}", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
