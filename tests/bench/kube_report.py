"""The rows of kube.py with their goals, and their sections of docs/PERFORMANCE.md.

The figures are kept in docs/performance-kubernetes.json, in the form of docs/performance.json.
kube_rows.py describes how each row is measured.
"""

import dataclasses
import json
import pathlib
import textwrap
from collections.abc import Iterator
from typing import Any

import report
import stamp
from rows import ROWS as COMPARED
from rows import Line, Row

Found = dict[str, Any]

KEPT = pathlib.Path(__file__).resolve().parents[2] / "docs/performance-kubernetes.json"
OLDER_APISERVER = next(row for row in COMPARED if row.name == "kubernetes")


def cost(title: str, figure: str, unit: str, must: float = 0, aim: float = 0) -> Line:
    """A figure that is better if it is lower. The goals are ratios to etcd."""
    return Line(title, figure, unit, {"etcd": must} if must else {}, {"etcd": aim}, less=True)


def rate(title: str, figure: str, must: float, aim: float) -> Line:
    return Line(title, figure, "/s", {"etcd": must}, {"etcd": aim})


PODS = (
    cost("create and replace {count:,} Pods: time", "load_s", "s", 0.8, 0.4),
    cost("create and replace {count:,} Pods: CPU time", "load_cpu_s", "s", 0.7, 0.3),
    cost("create and replace {count:,} Pods: written to disk", "written_gb", "GB", 1.3, 0.6),
    cost("list {count:,} Pods in pages of 10,000", "list10000_s", "s", 1, 0.3),
    cost("list {count:,} Pods in pages of 500", "list500_s", "s", 1, 0.3),
    cost("p99 of Lease updates, beside two lists", "lease_p99_us", "us", 0.5, 0.1),
    cost("peak memory per server with {count:,} Pods", "peak_mb", "MB", 0.3, 0.1),
    cost("restart of a follower, until its first write", "restart_s", "s", 0.25, 0.05),
)
REQUESTS = (
    cost("550 Kubernetes writes a second: CPU time per write", "kube_cpu_us", "us", 0.7, 0.4),
    cost("550 Kubernetes writes a second: p50", "kube_p50_us", "us", 1, 0.5),
    cost("etcd API: a single put, p50", "put1_p50_us", "us", 1.3, 0.7),
    cost("etcd API: a single linearizable get, p50", "get1_p50_us", "us", 1.3, 0.7),
    rate("etcd API: put, 64 clients", "put64_rate", 2, 4),
    rate("etcd API: linearizable get, 64 clients", "get64_rate", 1.2, 3),
)
IDLE = (
    cost("first start of a server, until its first write", "start_s", "s"),
    cost("restart of a server, until its first write", "restart_s", "s"),
    cost("idle: memory", "memory_mb", "MB"),
    cost("idle: disk space", "disk_mb", "MB"),
    cost("idle: share of one CPU", "idle_cpu_percent", "%"),
    cost("idle: wake-ups", "idle_wake_ups", "/s"),
    cost("idle with a lease of an hour: written to disk", "lease_mb_per_hour", "MB/h"),
    cost("10 puts a second: share of one CPU", "puts_cpu_percent", "%"),
    cost("10 puts a second: written to disk", "puts_mb_per_hour", "MB/h"),
)
ROWS = [
    Row("pods", PODS, 3600, {"count": 150_000, "churn_s": 90}),
    dataclasses.replace(OLDER_APISERVER, name="apiserver"),
    Row("requests", REQUESTS, 900, {"keys": 20_000, "seconds": 5}),
    Row("idle", IDLE, 900, {"seconds": 30, "lease_s": 108}),
]

# row: its heading, and what a reader must know about its method
SECTIONS = {
    "pods": (
        "A large Kubernetes cluster",
        "A load generator writes Pods of 8 kB in the way that kube-apiserver does. Then a client "
        "lists them while 5,000 node Leases and some other objects keep changing for 90 s. CPU "
        "time and bytes written are totals of the three servers. etcd's quota is raised to 8 GiB.",
    ),
    "apiserver": (
        "Under kube-apiserver",
        "32 clients of kube-apiserver 1.34 create ConfigMaps of 4 kB, and then replace each one.",
    ),
    "requests": (
        "Requests through the etcd API",
        "The Kubernetes writes are transactions with values of 4 kB that go to all three servers "
        "and have a watcher. These rows use a load generator in C, which needs less CPU time than "
        "etcd's Go client. They do not show that [group commit](reference/DRAXD.md#group-commit) "
        "can delay a watch on a follower by 10 ms.",
    ),
    "idle": ("An idle server", "Each store runs as a single server that offers the etcd API."),
}


def read(path: pathlib.Path) -> Found:
    return json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}


def update(path: pathlib.Path, found: Found) -> None:
    """Keeps the other rows in the file. An interruption leaves the old file or the new one."""
    merged, temporary = read(path) | found, path.with_suffix(".new")
    ordered = {row.name: merged[row.name] for row in ROWS if row.name in merged}
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary.write_text(json.dumps(ordered, indent=1) + "\n", encoding="utf-8")
    temporary.replace(path)


def lines(found: Found) -> Iterator[tuple[Line, str, Found]]:
    for row in ROWS:
        for line, title in row.titles(found[row.name]["plan"]) if row.name in found else ():
            yield line, title, found[row.name]["figures"]


def figures_table(found: Found, goals: bool = False) -> str:
    """The goals are printed after a run, and are no part of the page."""
    rows = []
    for line, title, figures in lines(found):
        drax, etcd = (figures[name].get(line.figure) for name in ("drax", "etcd"))
        cells = [title, *(report.ranged(line, figures, name) for name in ("drax", "etcd"))]
        cells.append(f"{drax / etcd:.2f}x" if drax is not None and etcd else "-")
        if goals and line.must:
            verdict = "not measured" if None in (drax, etcd) else report.verdict(line, figures)
            cells += [f"{line.must['etcd']}x", f"{line.aim['etcd']}x", verdict]
        rows.append(cells + ["-"] * 3 * (goals and not line.must))
    heads = ["work", "drax", "etcd", "ratio to etcd"] + ["required", "target", "goal met"] * goals
    return "\n".join(report.table(heads, rows))


def failures(row: Row, kept: Found) -> list[str]:
    """A sentence for everything that went wrong."""
    found = [f"{n:,} requests to {name} failed." for name, n in kept["failed"].items() if n]
    for line, title in row.titles(kept["plan"]):
        missing = (name for name, own in kept["figures"].items() if line.figure not in own)
        found += [f'The row "{title}" failed for {name}.' for name in missing]
    return found


def section(row: Row, kept: Found, goals: bool = False) -> list[str]:
    heading, text = SECTIONS[row.name]
    rounds = "one round" if kept["rounds"] == 1 else f"{kept['rounds']} rounds"
    caption = stamp.caption({row.name: kept}, start=f"Measured in {rounds}")
    caption = textwrap.fill(" ".join([caption, *failures(row, kept)]), 100, break_on_hyphens=False)
    table = figures_table({row.name: kept}, goals)
    return [f"## {heading}", "", textwrap.fill(text, 100), "", table, "", caption, ""]


def sections(found: Found, goals: bool = False) -> list[str]:
    chosen = (row for row in ROWS if row.name in found)
    return [text for row in chosen for text in section(row, found[row.name], goals)]
