"""The section of docs/PERFORMANCE.md about the long mixed load.

The figures are kept in docs/performance-soak.json as {"setting": text, "minutes": [figures]}.
"""

import json
import math
import pathlib
import statistics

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
Latency is measured for each minute, and the table shows the median of those values. Memory and disk
space are sampled once a minute, and the table shows the highest sample.
[performance-soak.json](performance-soak.json) has the figures of every minute. The disk space
includes up to 256 MiB of [history](OPERATING.md#configuration), the write-ahead log and the
[reserve for a full disk](OPERATING.md#a-full-disk), but no history that is kept by age. A failed
run is a minute in which a request of one workload failed.

`./run bench soak --write` repeats the measurement. Three nodes with the etcd API and 100,000 keys
run five workloads at once, which keep two CPUs almost fully busy. Each has a fixed rate, and its
latency counts from the scheduled start. The first three connect again every minute, and the last
two keep their connections.

- 1,000 puts and 1,000 linearizable gets a second at the leader.
- 50 puts a second that reach 100 watchers on a follower.
- 20 locks a second, each acquired and released.
- 20 times a second: a new lease with one key, 10 new keys with a TTL, and a page of 100 such keys.
  All of them expire after 30 s.
- 20 times a second, through the etcd API: five new jobs of 4,000 bytes replace those in a queue,
  and its head is read. Nobody calls Compact.
"""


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


def keep(setting: str, minutes: Minutes) -> None:
    lines = ",\n".join(f" {json.dumps(minute)}" for minute in minutes)
    text = f'{{"setting": {json.dumps(setting)}, "minutes": [\n{lines}\n]}}\n'
    KEPT.write_text(text, encoding="utf-8")


def section() -> str:
    """With the figures that are kept."""
    kept = json.loads(KEPT.read_text(encoding="utf-8"))
    parts = ["## Two hours of mixed load", kept["setting"], periods_table(kept["minutes"]), METHOD]
    return "\n" + "\n\n".join(parts)
