"""The large size of each row, and the section of docs/PERFORMANCE.md that compares the two sizes.

The figures are kept in docs/performance-tenfold.json as {row: {"normal": ..., "large": ...}},
together with the "setting" (stamp.py) of each row.
"""

import json
import pathlib
from typing import Any, NamedTuple

import stamp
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
Drax runs alone, at the normal size and then at the large size. This is a separate run, so the
figures differ from those above. The large size of the watch row has only 6.5 times as many
watchers, because a node accepts at most 65,536 watches."""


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


def section() -> list[str]:
    """With the figures that are kept."""
    kept = kept_read()
    caption = stamp.caption({name: row["setting"] for name, row in kept.items()})
    return ["## Ten times the size", "", METHOD, "", sizes_table(kept), "", caption, ""]
