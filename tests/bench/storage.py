"""What deleted keys, long reads and mass expiry cost in Drax, and in etcd where a goal names it.

    storage.py [--etcd PROGRAM] [--rows NAME,...] [--scale FACTOR] [--write]

It prints a table in Markdown. The goals and the titles in it hold for a scale of 1. Above that,
only Drax is measured. A row that fails is reported and makes the exit code 1. --write keeps the
figures in docs/performance-storage.json and renews docs/PERFORMANCE.md.
"""

import argparse
import json
import sys
import time

import compare
import stamp
import storage_report
from peers import Etcd
from storage_rows import ROWS, Figures, Plan
from wire import NoAnswer, RpcError


def arguments_parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--etcd", help="etcd's program; without it, Drax is measured alone")
    parser.add_argument("--rows", default=",".join(ROWS), help="default: %(default)s")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the amount of data")
    parser.add_argument("--write", action="store_true", help="renew the figures kept in docs/")
    arguments = parser.parse_args()
    if not set(arguments.rows.split(",")) <= set(ROWS):
        parser.error(f"the rows are {', '.join(ROWS)}")
    if arguments.write and arguments.scale not in (1, 10):
        parser.error("only the figures of the scales 1 and 10 are kept")
    return arguments


def keep(plan: Plan, setting: stamp.Stamp, figures: Figures) -> None:
    """Beside the figures of other rows that are kept already."""
    kept = storage_report.kept_read()
    lines = kept.setdefault(f"{plan.scale:g}", {})
    lines |= {name: dict(found, setting=setting) for name, found in figures.items()}
    storage_report.KEPT.write_text(json.dumps(kept, indent=1) + "\n", encoding="utf-8")
    compare.document_renew()


def main() -> int:
    arguments = arguments_parse()
    plan = Plan(arguments.scale, arguments.etcd if arguments.scale <= 1 else None)
    Etcd.executable = plan.etcd or ""
    setting = stamp.now([Etcd.version()] if plan.etcd else [])
    figures: Figures = {}
    failed = False
    for name in arguments.rows.split(","):
        begin = time.monotonic()
        try:
            figures |= ROWS[name](plan)
            print(f"{name}: took {time.monotonic() - begin:.0f} s", file=sys.stderr)
        except (AssertionError, OSError, NoAnswer, RpcError) as problem:
            print(f"{name}: failed: {problem!r}", file=sys.stderr)
            failed = True
    if arguments.write:
        keep(plan, setting, figures)
    print(f"{stamp.caption({'all': setting})} The scale is {plan.scale:g}.\n")
    print(storage_report.figures_table(figures, {}))
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
