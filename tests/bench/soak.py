"""Runs a mixed load on three nodes for a long time, to show whether their costs level off.

    soak.py [--minutes N] [--write]

It prints the figures of each minute as it goes, and a table in Markdown at the end. The exit code
is 1 if a request failed. --write keeps the figures in docs/performance-soak.json and renews
docs/PERFORMANCE.md.
"""

import argparse
import contextlib
import itertools
import json
import sys

import compare
import soak_report
import stamp
from soak_load import windows

KEYS = 100_000
RATE = 2000


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--minutes", type=int, default=120, help="default: %(default)s")
    parser.add_argument("--write", action="store_true", help="renew the figures kept in docs/")
    arguments = parser.parse_args()
    if arguments.minutes < 1:
        parser.error("--minutes must be at least 1")
    setting = stamp.now()
    minutes = []
    with contextlib.closing(windows(KEYS, RATE, 60)) as source:
        for window in itertools.islice(source, arguments.minutes):
            minutes.append({name: round(value) for name, value in window.items()})
            print(f"minute {len(minutes)}: {json.dumps(minutes[-1])}", file=sys.stderr)
    if arguments.write:
        soak_report.keep(setting, minutes)
        compare.document_renew()
    print(f"{soak_report.periods_table(minutes)}\n\n{stamp.caption({'soak': setting})}")
    return int(any(minute["failed"] for minute in minutes))


if __name__ == "__main__":
    sys.exit(main())
