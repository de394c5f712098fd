"""Measures Drax and etcd in turns, each round on new servers, and prints figures and goals.

A suite is a selection of the rows in tests/bench/rows.py:

  native       the default: throughput, latency and failover with Drax's own client
  kubernetes   150,000 Pods (15 GB of disk), kube-apiserver, the etcd API and an idle server
  conditions   slow disks, distance, a sick member, watches and snapshots; needs root,
               /dev/fuse and Linux 5.19
  written      the bytes that reach the device; nothing else may write to it meanwhile
  storage      deleted keys, long reads and mass expiry; above --scale 1, Drax runs alone
  embedded     the memory and disk space of an embedded node; needs root
  calls        the calls of an embedded node in C, Python and Go, beside SQLite and dqlite
  replicas     three processes with an embedded node each, beside dqlite and NATS
  fleets       deploys, lost voters and spares with the setting `voters`; needs root
  large        fleets with client instances; needs root and dnsmasq
  thousand     the members' load with 1,000 instances, idle and in a scale-in; likewise
  workers      the workers of a Python web server beside Redis, and the cost of spares
  counters     `incr` and locks, beside puts and beside Redis
  published    the rows of docs/PERFORMANCE.md, in about 12 minutes; needs root and dnsmasq
  soak         two hours of mixed load: do latency, memory and disk space level off?
  guard        instructions, system calls and syncs per request, beside the recorded counts
  tenfold      Drax at ten times the size (45 GB of disk), beside the normal size as `base`
  against DIR  this build, beside the draxd and drax-cli in DIR as `base`

--write also updates the manual, which shows only the published rows, and only as measured without
--scale, --seconds, --keys and --beside. It refuses a checkout with uncommitted changes to the code.

The exit code is 1 if a row or a request failed. With `against`, it is also 1 if a figure is worse
by more than 3%, and by more than the rounds of the other build differ.
"""

import argparse
import functools
import math
import os
import shutil
import signal
import subprocess
import sys
import textwrap
import time
from argparse import Namespace
from pathlib import Path
from typing import NamedTuple

import hardware
import load
import methods
import report
import results
import rows
import tools
from harness import BIN
from published import PUBLISHED
from results import TOP, Record, Results
from row import Plan, Row, is_duration, scaled
from store import Trial
from workloads import calls

SUITES = rows.SUITES | {"published": [rows.ROWS[name] for name in PUBLISHED]}
# flag: the row that it resizes, the part of the plan, and the flag's unit
SIZE_FLAGS = {"million": ("million", "count", 1), "grown": ("keys", "keys", 1),
              "steady": ("steady", "run_s", 1), "minutes": ("soak", "run_s", 60)}


class Contender(NamedTuple):
    """One column of a row: see Trial."""

    plan: Plan
    program: str = BIN
    flags: tuple[str, ...] = ()


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def parser_make() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "./run bench", description=__doc__, epilog=textwrap.fill("rows: " + ", ".join(rows.ROWS)),
        formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("suite", nargs="?", default="native", choices=SUITES, metavar="SUITE")
    add("folder", nargs="?", metavar="DIR")
    add("--rows", help="names with commas between them; `all` is `native` and its long rows")
    add("--rounds", type=int, help="default: 3, but 5 with `against` and 1 for the longest rows")
    add("--scale", type=float, default=1, help="multiplies the data; 0.01 is a quick trial")
    add("--seconds", type=float, help="the duration of each timed load")
    add("--keys", type=int, help="instead of the usual 100,000")
    for flag, (name, _, _) in SIZE_FLAGS.items():
        add(f"--{flag}", type=int, metavar="N", help=f"the size or duration of the row `{name}`")
    add("--beside", default="etcd", help="etcd (the default), threads, etcd,threads or nothing")
    add("--etcd", help="etcd's program; by default, Debian unstable's is unpacked into build/")
    add("--results", type=Path, default=TOP / "build/bench.json", help="where each round is saved")
    add("--resume", action="store_true", help="keep the saved rounds, and measure the missing ones")
    add("--saved", action="store_true", help="take the saved rounds, and measure nothing")
    add("--write", action="store_true", help="record the figures in docs/performance.json")
    return parser


def options_parse(argv: list[str]) -> Namespace:
    parser = parser_make()
    options = parser.parse_intermixed_args(argv)
    names = [row.name for row in SUITES[options.suite]]
    if options.rows == "all":
        names += [row.name for row in rows.LONG if options.suite in ("native", "against")]
    elif options.rows is not None:
        names = [rows.ALIASES.get(name, name) for name in options.rows.split(",")]
    known = list(rows.TENFOLD) if options.suite == "tenfold" else list(rows.ROWS)
    if options.suite == "against":
        known = [name for name in known if name not in rows.OWN_BUILD_ONLY]
        if not all(shutil.which(f"{options.folder}/{name}") for name in ("draxd", "drax-cli")):
            parser.error("`against` needs a folder that holds draxd and drax-cli")
    elif options.folder:
        parser.error("only `against` takes a folder")
    if not set(names) <= set(known):
        parser.error(f"the rows are {', '.join(known)}")
    options.rows = [rows.ROWS[name] for name in dict.fromkeys(names)]
    for flag in ("rounds", "scale", "seconds", "keys", *SIZE_FLAGS):
        if (value := getattr(options, flag)) is not None and not value > 0:
            parser.error(f"--{flag} must be above 0")
    options.beside = options.beside.split(",")
    if not set(options.beside) <= {"etcd", "threads", "nothing"}:
        parser.error("--beside takes etcd, threads, etcd,threads or nothing")
    if options.etcd and not options.saved and not shutil.which(options.etcd):
        parser.error(f"cannot find {options.etcd}")
    if options.write and (options.scale < 1 or options.suite == "against"):
        parser.error("the figures of a quick trial or of another build are not recorded")
    return options


@functools.cache
def etcd_unpacked() -> str:
    subprocess.run([tools.HERE / "etcd.sh", TOP / "build/etcd-unstable"], check=True)
    return f"{TOP}/build/etcd-unstable/usr/bin/etcd"


def plan_of(row: Row, options: Namespace) -> Plan:
    plan = dict(row.plan)
    if options.seconds and "seconds" in plan:
        plan["seconds"] = options.seconds
    if options.keys and plan.get("keys") == rows.KEYS:
        plan["keys"] = options.keys
    for flag, (name, part, unit) in SIZE_FLAGS.items():
        if name == row.name and getattr(options, flag):
            plan[part] = getattr(options, flag) * unit
    return scaled(plan, options.scale)


def contenders_of(row: Row, options: Namespace) -> dict[str, Contender]:
    plan = plan_of(row, options)
    if options.suite == "against":
        return {"drax": Contender(plan), "base": Contender(plan, os.path.abspath(options.folder))}
    if options.suite == "tenfold":
        large = plan | scaled(rows.TENFOLD[row.name], options.scale)
        return {"drax": Contender(large), "base": Contender(plan)}
    found = {"drax": Contender(plan)}
    if row.base:
        found["base"] = Contender(plan | scaled(row.base, options.scale))
    if row.rival and "nothing" not in options.beside:
        found[row.rival] = Contender(plan | {"store": row.rival})
    too_large = options.suite == "storage" and options.scale > 1  # etcd's time grows quadratically
    if row.etcd and "etcd" in options.beside and not too_large:
        found["etcd"] = Contender(plan, options.etcd or etcd_unpacked())
    if (row.threads and "etcd" in found) or (row.etcd and "threads" in options.beside):
        found["threads"] = Contender(plan, flags=("--actors", "threads"))
    return found


def key_of(name: str, options: Namespace) -> str:
    """A row's name in a file of results. Another size or comparison never replaces a figure."""
    suite = f" {options.suite}" if options.suite in ("against", "tenfold") else ""
    usual = {"scale": 1, "seconds": None, "keys": None, "beside": ["etcd"]}
    changed = [flag for flag, value in usual.items() if getattr(options, flag) != value]
    return name + suite + "".join(f" {flag}={getattr(options, flag)}" for flag in changed)


def trial_run(row: Row, store: str, contender: Contender, scale: float) -> tools.Figures:
    plan = contender.plan
    limit_s = row.limit_s * max(scale, 1) + sum(plan[name] for name in filter(is_duration, plan))

    def give_up(*_: object) -> None:
        raise RuntimeError(f"{store} took more than {limit_s:.0f} s")

    signal.signal(signal.SIGALRM, give_up)
    os.sync()  # so that this store does not pay for the writes of the previous one
    with Trial(store == "etcd", contender.program, contender.flags) as trial:
        signal.alarm(round(limit_s))
        try:
            figures = row.function(trial, **plan)
        finally:
            signal.alarm(0)
    if unknown := [name for name, value in figures.items() if math.isnan(value)]:
        say(f"{row.name}: for {', '.join(unknown)}, set TMPDIR to a folder on ext4 or XFS")
    return {name: value for name, value in figures.items() if name not in unknown}


def row_run(row: Row, contenders: dict[str, Contender], options: Namespace) -> Record:
    """Saves the row after each round."""
    key, version = key_of(row.name, options), ""
    if "etcd" in contenders:  # it prints "etcd Version: 3.5.30"
        version = load.program([contenders["etcd"].program, "--version"])[0].decode().split()[2]
    origin = {"commit": results.commit(), "machine": results.machine(), "etcd": version,
              "plan": contenders["drax"].plan}
    if row.rival in contenders:
        origin["rival"] = f"{row.rival} {calls.version(row.rival)}"
    record = results.read(options.results).get(key, {}) if options.resume else {}
    if record and (record | origin != record or record["figures"].keys() != contenders.keys()):
        raise RuntimeError("its saved rounds have another commit or setup; run it without --resume")
    samples = record.get("samples", [])
    rounds = options.rounds or (5 if options.suite == "against" and row.rounds > 1 else row.rounds)
    while len(samples) < rounds:
        begin = time.monotonic()
        samples.append({store: trial_run(row, store, contender, options.scale)
                        for store, contender in contenders.items()})
        record = origin | results.summary(row, samples)
        results.update(options.results, {key: record})
        say(f"{row.name}: round {len(samples)} of {rounds} took {time.monotonic() - begin:.0f} s")
    return record


def measure(options: Namespace) -> Results:
    """A row that fails is reported and left out, so that the other rows are not lost."""
    contenders = {row.name: contenders_of(row, options) for row in options.rows}  # may download
    if any(row.plan.keys() & {"rtt_ms", "instances"} for row in options.rows):
        hardware.network_enter()
    os.environ.update(no_proxy="*", NO_PROXY="*")  # the servers are all on this machine
    tools.program("kubeload")  # now, because some rows time the whole of its run
    found = {}
    for row in options.rows:
        try:
            found[row.name] = row_run(row, contenders[row.name], options)
        except Exception as problem:
            say(f"{row.name}: failed: {type(problem).__name__}: {problem}")
    return found


def show(found: Results, options: Namespace) -> bool:
    """Returns whether this build is worse than the other build."""
    shown, columns = report.entries(found), report.RATIO
    counts = results.read(results.RECORDED).get("guard", {}).get("figures", {}).get("drax", {})
    for entry in shown:
        if entry.line.figure in counts:
            entry.stores["recorded"] = counts[entry.line.figure]
    if options.suite != "tenfold":
        columns = columns | (report.REGRESSION if options.suite == "against" else report.GOALS)
    print(report.table(shown, columns), report.caption(found), report.paragraph(methods.LEGEND),
          report.paragraph(methods.GENERAL), *report.methods(found), sep="\n\n")
    return options.suite == "against" and any(entry.regressed() for entry in shown)


def commit_require(commit: str) -> None:
    if not results.is_commit(commit):
        sys.exit(f"bench: --write records only the figures of a commit, and not those of {commit}. "
                 "Commit your changes, and then measure.")


def publish(found: Results, options: Namespace) -> None:
    for record in found.values():
        commit_require(record["commit"])
        del record["samples"]
    results.update(results.RECORDED, {key_of(name, options): found[name] for name in found})
    recorded = results.read(results.RECORDED)
    report.PAGE.write_text(report.page(recorded), encoding="utf-8")
    report.README.write_text(report.readme(recorded), encoding="utf-8")


def main(argv: list[str]) -> int:
    options = options_parse(argv)
    if options.saved:
        saved = results.read(options.results)
        found = {row.name: saved[key] for row in options.rows
                 if (key := key_of(row.name, options)) in saved}
    else:
        if options.write:
            commit_require(results.commit())  # before the time is spent
        found = measure(options)
    if missing := [row.name for row in options.rows if row.name not in found]:
        say(f"no figures for {', '.join(missing)}")
    if not found:
        return 1
    worse = show(found, options)
    if options.write:
        publish(found, options)
    failed = any(any(record["failed"].values()) for record in found.values())
    return int(worse or failed or bool(missing and not options.saved))


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except (AssertionError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"bench: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
