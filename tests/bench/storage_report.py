"""The storage benchmarks' goals, and their section of docs/PERFORMANCE.md.

The figures are kept in docs/performance-storage.json as
{scale: {line: {"setting": stamp, store: figure}}}.
"""

import json
import pathlib
from typing import Any, NamedTuple

import stamp
from report import number, table

KEPT = pathlib.Path(__file__).resolve().parents[2] / "docs/performance-storage.json"
MIB = 1 << 20
RATIO, SECONDS, BYTES = "ratio", "seconds", "bytes"


class Line(NamedTuple):
    title: str
    unit: str  # of the goals; RATIO is Drax's time divided by etcd's
    required: float
    target: float


LINES = {
    "queue_at_once": Line("head of a queue right after 200,000 jobs", RATIO, 1, 0.5),
    "queue_at_rest": Line("the same once the servers are idle", RATIO, 1, 0.5),
    "pages_counted": Line("200,000 keys in `range` pages of 500", RATIO, 1, 0.3),
    "pages_uncounted": Line("the same with `count: false`", RATIO, 0.3, 0.1),
    "heavy": Line("p99 of puts while another client sends heavy reads", SECONDS, 0.05, 0.01),
    "leases": Line("20,000 leases expire together: delay of the last", SECONDS, 0.5, 0.1),
    "ttl": Line("200,000 keys with a TTL expire together: delay of the last", SECONDS, 2, 0.5),
    "space": Line("size of the state a minute after deleting 290 MiB", BYTES, 30 * MIB, 5 * MIB),
}

METHOD = """\
These rows show what deleted keys, long reads and mass expiry cost. The factors in the last column
compare with the first column. Two costs grow faster than the data. Each expiry takes longer once
the keys and leases no longer fit in memory, and each page with `count` takes longer in a larger
store. The row with heavy reads shows a median, but up to one round in ten has a p99 above 50 ms."""


def shown(value: float, unit: str) -> str:
    if unit == RATIO:
        return f"{value:.2g}x"
    if unit == BYTES:
        return str(number(value / MIB, "MiB"))
    return str(number(value, "s") if value >= 1 else number(value * 1e6, "us"))


def cells(line: Line, figures: dict[str, float], tenfold: float | None) -> list[str]:
    unit = BYTES if line.unit == BYTES else SECONDS
    drax, etcd = figures["drax"], figures.get("etcd")
    judged = drax if line.unit != RATIO else drax / etcd if etcd else None
    reached = "-"
    if judged is not None:
        goals = {"target": line.target, "required": line.required}
        reached = next((name for name, goal in goals.items() if judged <= goal), "**no**")
    return [
        line.title,
        shown(drax, unit),
        shown(etcd, unit) if etcd else "-",
        shown(drax / etcd, RATIO) if etcd else "-",
        shown(line.required, line.unit),
        shown(line.target, line.unit),
        reached,
        f"{shown(tenfold, unit)} ({tenfold / drax:.1f}x)" if tenfold else "-",
    ]


def figures_table(figures: dict[str, Any], tenfold: dict[str, Any], goals: bool = True) -> str:
    heads = ["work", "drax", "etcd", "ratio to etcd", "required", "target", "goal met"]
    heads.append("drax at 10x the data")
    rows = [
        cells(line, figures[name], tenfold.get(name, {}).get("drax"))
        for name, line in LINES.items()
        if name in figures
    ]
    if not goals:
        heads, *rows = [row[:4] + row[7:] for row in (heads, *rows)]
    return "\n".join(table(heads, rows))


def kept_read() -> dict[str, Any]:
    return json.loads(KEPT.read_text(encoding="utf-8")) if KEPT.exists() else {}


def section() -> list[str]:
    """With the figures that are kept."""
    normal, large = (kept_read().get(scale, {}) for scale in ("1", "10"))
    if not normal:
        return []
    shown = [name for name in large if name in normal]
    settings = {name: line["setting"] for name, line in normal.items()}
    captions = [stamp.caption(settings), ""]
    if any(large[name]["setting"]["commit"] != settings[name]["commit"] for name in shown):
        later = {name: large[name]["setting"] for name in shown}
        captions += [stamp.caption(later, start="The last column was measured"), ""]
    figures = figures_table(normal, large, goals=False)
    return ["## Storage", "", METHOD, "", figures, "", *captions]
