"""The large size of each row, and the section of docs/PERFORMANCE.md that compares the two sizes.

The figures are kept in docs/performance-tenfold.json as {row: {"normal": ..., "large": ...}},
together with the date and the machine of each row.
"""

import json
import pathlib
import textwrap
from typing import Any, NamedTuple

from report import number, table
from rows import ROWS

KEPT = pathlib.Path(__file__).resolve().parents[2] / "docs/performance-tenfold.json"


class Size(NamedTuple):
    """What changes in a row's plan. Rows that do not give their own number of keys also get ten
    times the keys."""

    title: str
    plan: dict[str, int]


MORE_KEYS = Size("1,000,000 keys", {})
MORE_CLIENTS = Size("1,000,000 keys, 2,560 clients", {"clients": 2560, "connections": 64})
SIZES = {
    "put1": MORE_KEYS,
    "put64": MORE_KEYS,
    "put256": MORE_CLIENTS,
    "get1": MORE_KEYS,
    "get64": MORE_KEYS,
    "get256": MORE_CLIENTS,
    "fanout": Size("1,000,000 keys, 65,000 watchers", {"watchers": 65_000}),
    "failover": MORE_KEYS,
    "freeze": MORE_KEYS,
    "api": MORE_KEYS,
    "catch_up": Size("2,500,000 values", {"keys": 2_500_000}),
    "kubernetes": Size("200,000 objects", {"objects": 200_000}),
}

METHOD = """\
`./run bench tenfold --write` measures Drax alone, at the normal size and then at the large size.
Each figure is the median of three rounds of 10 s, or of 11 rounds if the leader is killed or
stopped. Catching up and kube-apiserver have only one round. These figures come from a separate run,
so they differ from those in the first table. The large size of `catch_up` needs 45 GB of disk.

The large size of watch fan-out has only 6.5 times as many watchers, because a node accepts at most
65,536 watches. The delivery time grows by more than that factor, probably because each put waits
for the deliveries of the previous put. A single put reaches 10,000 watchers in 0.09 s and 65,000 in
0.65 s (`drax-cli bench watch --watchers N --count 1 --clients 1 --connections 10`).
"""


def sizes_table(found: dict[str, Any]) -> str:
    cells = []
    for row in ROWS:
        for line, title in row.titles(row.plan) if row.name in found else ():
            normal, large = (found[row.name][size][line.figure] for size in ("normal", "large"))
            shown = [number(normal, line.unit), SIZES[row.name].title, number(large, line.unit)]
            cells.append([title, *shown, f"{large / normal:.2f}x"])
    return "\n".join(table(["work", "drax", "large size", "drax at that size", "ratio"], cells))


def kept_read() -> dict[str, Any]:
    return json.loads(KEPT.read_text(encoding="utf-8")) if KEPT.exists() else {}


def section() -> str:
    """With the figures that are kept."""
    kept = kept_read()
    settings = " and ".join(sorted({row["setting"] for row in kept.values()}))
    parts = ["## Ten times the size", textwrap.fill(f"Measured {settings}.", 100)]
    return "\n" + "\n\n".join([*parts, sizes_table(kept), METHOD])
