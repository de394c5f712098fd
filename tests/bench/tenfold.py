"""Measures rows of rows.py for Drax alone, at their normal size and at ten times that size.

    tenfold.py [--peers DIR] [--rows NAME,...] [--write]

Each figure is the median of three rounds of 10 s, or of 11 rounds if the leader is killed or
stopped. `catch_up` and `kubernetes` have one round. The large size of `catch_up` needs 45 GB of
disk space.

DIR holds `etcdload`, which the row `api` needs. A row that fails or takes too long is reported
and makes the exit code 1. --write keeps the figures in docs/performance-tenfold.json and renews
docs/PERFORMANCE.md.
"""

import argparse
import dataclasses
import json
import sys
import time
from typing import Any

import compare
import stamp
import tenfold_report
from measure import SMALL_KEYS, Measure
from rows import Row
from store import Drax
from tenfold_report import SIZES

ROUNDS = 3  # but only one for a long row
SECONDS = 10


def both_sizes(row: Row, normal: Measure, large: Measure) -> dict[str, Any]:
    """One size right after the other, because a machine's speed changes over time."""
    grown = dataclasses.replace(row, plan=row.plan | SIZES[row.name].plan)
    for measure in (normal, large):
        measure.count = 1 if row.long else ROUNDS
        if row.alone:
            measure.shared_close()
    return {"normal": normal.row(row)["drax"], "large": large.row(grown)["drax"]}


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--peers", help="directory of the load generators")
    parser.add_argument("--rows", default=",".join(SIZES), help="default: %(default)s")
    parser.add_argument("--write", action="store_true", help="renew the figures kept in docs/")
    arguments = parser.parse_args()
    if not set(arguments.rows.split(",")) <= set(SIZES):
        parser.error(f"the rows are {', '.join(SIZES)}")
    rows = compare.rows_chosen(arguments.rows)
    setting = stamp.now()
    found = {}
    with (
        Measure([Drax], arguments.peers, ROUNDS, SECONDS, SMALL_KEYS) as normal,
        Measure([Drax], arguments.peers, ROUNDS, SECONDS, 10 * SMALL_KEYS) as large,
    ):
        for row in rows:
            begin = time.monotonic()
            try:
                with compare.limited(2 * row.limit_s):
                    found[row.name] = {"setting": setting, **both_sizes(row, normal, large)}
                print(f"{row.name}: took {time.monotonic() - begin:.0f} s", file=sys.stderr)
            except (AssertionError, OSError, compare.TooLong) as problem:
                print(f"{row.name}: failed: {problem!r}", file=sys.stderr)
    if arguments.write:
        text = json.dumps(tenfold_report.kept_read() | found, indent=1)
        tenfold_report.KEPT.write_text(text + "\n", encoding="utf-8")
        compare.document_renew()
    print(f"{tenfold_report.sizes_table(found)}\n\n{stamp.caption({'all': setting})}")
    return int(len(found) < len(rows))


if __name__ == "__main__":
    sys.exit(main())
