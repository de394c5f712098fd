"""The section of docs/PERFORMANCE.md about the long mixed load.

The figures are kept in docs/performance-soak.json as {"setting": stamp, "minutes": [figures]}.
"""

import json
import math
import pathlib
import statistics

import stamp
from report import number, table

Minutes = list[dict[str, int]]

KEPT = pathlib.Path(__file__).resolve().parents[2] / "docs/performance-soak.json"
PERIODS = 6

# figure: its title and its unit
LINES = {
    "mixed_p50_us": ("puts and gets, p50", "us"),
    "mixed_p99_us": ("puts and gets, p99", "us"),
    "watch_p99_us": ("watch events, p99", "us"),
    "lock_p99_us": ("lock and unlock, p99", "us"),
    "expiring_p99_us": ("keys that expire, p99", "us"),
    "queue_p99_us": ("queue, p99", "us"),
    "memory_mb": ("memory per node", "MB"),
    "disk_mb": ("disk space per node", "MB"),
}

METHOD = """\
Three nodes with 100,000 keys run five workloads at fixed rates, which keep two CPUs almost fully
busy. Latencies are medians of the minutes, and memory and disk space are the highest samples. The
disk space includes history, the write-ahead log and the reserve for a full disk. A failed run is a
minute in which a request of one workload failed."""


def summary(values: list[int], unit: str) -> str:
    """The median of latencies, and the highest of sizes."""
    if not values:
        return "-"
    return str(number(statistics.median(values) if unit == "us" else max(values), unit))


def periods_table(minutes: Minutes) -> str:
    length = math.ceil(len(minutes) / PERIODS)
    periods = [minutes[first : first + length] for first in range(0, len(minutes), length)]
    heads = [f"{i * length + 1} to {i * length + len(period)}" for i, period in enumerate(periods)]
    rows = []
    for name, (title, unit) in LINES.items():
        columns = ([minute[name] for minute in period if name in minute] for period in periods)
        rows.append([title, *(summary(values, unit) for values in columns)])
    rows.append(["failed runs", *(str(sum(one["failed"] for one in each)) for each in periods)])
    return "\n".join(table(["minutes", *heads], rows))


def keep(setting: stamp.Stamp, minutes: Minutes) -> None:
    lines = ",\n".join(f" {json.dumps(minute)}" for minute in minutes)
    text = f'{{"setting": {json.dumps(setting)}, "minutes": [\n{lines}\n]}}\n'
    KEPT.write_text(text, encoding="utf-8")


def section() -> list[str]:
    """With the figures that are kept."""
    kept = json.loads(KEPT.read_text(encoding="utf-8"))
    figures, caption = periods_table(kept["minutes"]), stamp.caption({"soak": kept["setting"]})
    return ["## Two hours of mixed load", "", METHOD, "", figures, "", caption, ""]
