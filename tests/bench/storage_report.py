"""The storage benchmarks' goals, and their section of docs/PERFORMANCE.md.

The figures are kept in docs/performance-storage.json as {scale: {"setting": text, "figures": ...}}.
"""

import json
import pathlib
import textwrap
from typing import Any, NamedTuple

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
The speed of this virtual machine varies by half from day to day, and the expiry rows vary by a
quarter between runs. The factors in the last column compare with the first column. Two costs grow
faster than the data. Each expiry takes longer once the keys and leases no longer fit in memory,
because they must be read from LevelDB. Each page with `count` takes longer in a larger store,
because counting visits about a thousandth of the store's keys.

<!-- not run: it takes long -->
```sh
./run bench storage --write               # about 8 minutes; --rows NAME,... measures some rows
./run bench storage --scale 10 --write    # Drax alone, with ten times the data
```

The first command unpacks Debian 13's etcd 3.5.16 into `build/`, without installing it. Each row
starts three new servers on loopback with default settings, and clients ask the leader. Both stores
get the same requests from the same Python program. For `queue` and `pages` it uses plain sockets
instead of the ZeroMQ and gRPC libraries, and does not decode the pairs in an answer. Values have
256 bytes unless a row says otherwise.

- **`queue`**: jobs pass through a queue that holds 50 at a time. The figure is the median time of a
  `range` with `limit: 1`. The stores take turns with rounds of 100 reads. The first row times five
  rounds as soon as Drax has finished its jobs, which etcd has done earlier. The second times 15
  rounds, and waits for idle servers before each. etcd is compacted first, which is not timed.
- **`pages`**: one client reads all keys, page after page. The figure is the median of three rounds.
  etcd has no option to leave the count out.
- **`heavy`**: one client keeps 200 reads outstanding for 5 s, while another sends 150 puts a second
  to the same node. Each kind of read is measured three times, and the median counts. Up to one
  round in ten has a p99 above 50 ms, and the highest was 248 ms. The figure is for the worst of
  seven kinds of read: counts of 100,000 keys, `keys_only` over these keys and over 1,000 values of
  60 kB, pages of 1 MiB, txns of 1,024 ranges, gets of 100 values of 1 MB, and txns that compare
  1,024 such values.
- **`leases`, `ttl`**: every TTL is chosen to end at the same moment, and each lease has one key.
  The figure is the time from that moment until no key is left, polled every 20 ms.
- **`space`**: 75,000 random values of 4,000 bytes are removed by one `delete_tree`, and nothing is
  written afterwards. The figure is the largest `state/` folder of the three nodes. The deletion is
  retried if it times out, as the client libraries do. At ten times the data it does time out.
"""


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


def section() -> str:
    """With the figures that are kept."""
    kept = kept_read()
    parts = ["## Storage"]
    if "1" in kept:
        parts.append(textwrap.fill(kept["1"]["setting"], 100))
        tenfold = kept.get("10", {}).get("figures", {})
        parts.append(figures_table(kept["1"]["figures"], tenfold, goals=False))
    return "\n" + "\n\n".join([*parts, METHOD])
