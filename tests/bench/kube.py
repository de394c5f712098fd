"""Drax beside etcd as the store of Kubernetes, and the other costs of the etcd API.

    kube.py [--etcd PROGRAM] [--rows NAME,...] [--rounds N] [--scale FACTOR] [--write]
    kube.py --saved [--rows NAME,...] [--write]

    pods       150,000 Pods: writes, lists, memory and a restart; 12 minutes a round, 15 GB of disk
    apiserver  a real kube-apiserver, which ./run interop installs; 3.5 minutes a round
    requests   Kubernetes' writes at a fixed rate, puts and gets; 1.5 minutes a round
    idle       what a server costs that has little or no work; 3 minutes a round

A round measures Drax and then etcd (kube_rows.py). After each round, the row's figures are saved
in the file of --results, where they replace those of an earlier run. At the end, the figures are
printed with their goals. The exit code is 1 if a row or a request failed.

--write keeps the figures of the chosen rows in docs/performance-kubernetes.json, and renews
docs/PERFORMANCE.md and the table in README.md. --saved takes the figures from the file of
--results instead of measuring them.
"""

import argparse
import dataclasses
import pathlib
import shutil
import subprocess
import sys
import time

import compare
import kube_report
import stamp
from kube_report import ROWS, Found
from kube_rows import MEASURES, STORES, Round
from measure import medians
from peers import Etcd
from rows import Row
from wire import NoAnswer, RpcError

RESULTS = pathlib.Path(__file__).resolve().parents[2] / "build/bench-kubernetes.json"
FAILURES = AssertionError, OSError, NoAnswer, RpcError, compare.TooLong, subprocess.SubprocessError


def arguments_parse(argv: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--etcd", default=Etcd.executable, help="etcd's program")
    parser.add_argument("--rows", default=",".join(MEASURES), help="default: %(default)s")
    parser.add_argument("--rounds", type=int, help="default: 3 for `requests`, otherwise 1")
    parser.add_argument("--scale", type=float, default=1, help="multiplies counts and durations")
    parser.add_argument("--results", type=pathlib.Path, default=RESULTS, help="a file of JSON")
    parser.add_argument("--saved", action="store_true", help="measure nothing")
    parser.add_argument("--write", action="store_true", help="renew the figures kept in docs/")
    arguments = parser.parse_args(argv)
    arguments.rows = list(dict.fromkeys(arguments.rows.split(",")))
    if not set(arguments.rows) <= set(MEASURES):
        parser.error(f"the rows are {', '.join(MEASURES)}")
    if arguments.scale < 0.01 or (arguments.rounds is not None and arguments.rounds < 1):
        parser.error("--scale must be at least 0.01, and --rounds at least 1")
    if arguments.write and arguments.scale != 1:
        parser.error("only the figures of the scale 1 are kept")
    for program in [arguments.etcd] + ["kube-apiserver"] * ("apiserver" in arguments.rows):
        if not arguments.saved and not shutil.which(program):
            parser.error(f"cannot find {program}")
    return arguments


def scaled(row: Row, scale: float) -> Row:
    """Counts stay whole numbers, and values keep their size."""
    plan = {name: value * scale for name, value in row.plan.items() if name != "size"}
    plan |= {name: round(plan[name]) for name in plan.keys() & {"count", "objects", "keys"}}
    return dataclasses.replace(row, plan=row.plan | plan)


def summary(row: Row, rounds: list[Round]) -> Found:
    """A figure that failed in any round is left out."""
    figures, failed = {}, {}
    for name in STORES:
        runs = [each[name] for each in rounds]
        complete = [line.figure for line in row.lines if all(line.figure in run for run in runs)]
        shown = [{figure: run[figure] for figure in complete} for run in runs]
        figures[name] = medians(shown) if len(shown) > 1 else shown[0]
        failed[name] = sum(run.get("failed", 0) for run in runs)
    return {"rounds": len(rounds), "plan": row.plan, "failed": failed, "figures": figures}


def measure(rows: list[Row], arguments: argparse.Namespace) -> tuple[Found, bool]:
    """The figures, and whether all rounds were completed."""
    Etcd.executable = arguments.etcd
    setting, found, complete = stamp.now([Etcd.version()]), {}, True
    for row in (scaled(row, arguments.scale) for row in rows):
        rounds = []
        try:
            for _ in range(arguments.rounds or (3 if row.name == "requests" else 1)):
                begin = time.monotonic()
                with compare.limited(row.limit_s):
                    rounds.append(MEASURES[row.name](arguments.etcd, **row.plan))
                found[row.name] = setting | summary(row, rounds)
                kube_report.update(arguments.results, found)
                took_s = time.monotonic() - begin
                print(f"{row.name}: saved round {len(rounds)} ({took_s:.0f} s)", file=sys.stderr)
        except FAILURES as problem:
            print(f"{row.name}: failed: {problem!r}", file=sys.stderr)
            complete = False
    return found, complete


def publish(found: Found) -> None:
    for row in ROWS:
        if row.name in found and found[row.name]["plan"] != row.plan:
            sys.exit(f"{row.name} was measured with --scale, so nothing is written")
    kube_report.update(kube_report.KEPT, found)
    # compare.py has the same measurement under another name, and the page shows it only once.
    compare.document_renew(without=[kube_report.OLDER_APISERVER.name] * ("apiserver" in found))


def main(argv: list[str]) -> int:
    arguments = arguments_parse(argv)
    by_name = {row.name: row for row in ROWS}
    rows = [by_name[name] for name in arguments.rows]
    if arguments.saved:
        saved = kube_report.read(arguments.results)
        found, complete = {name: saved[name] for name in arguments.rows if name in saved}, True
        if not found:
            sys.exit(f"{arguments.results} has none of these rows")
    else:
        found, complete = measure(rows, arguments)
    print("\n".join(kube_report.sections(found, goals=True)))
    if arguments.write and found:
        publish(found)
    failed = any(kube_report.failures(by_name[name], kept) for name, kept in found.items())
    return int(failed or not complete)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
