"""The table of headline figures in README.md, whose rows repeat rows of docs/PERFORMANCE.md."""

import itertools
import pathlib
import re
import textwrap

import kube_report
import report
from kube_report import Found
from rows import ROWS

PATH = pathlib.Path(__file__).resolve().parents[2] / "README.md"
CAPTION_START = "The etcd version was"
TABLE = re.compile(rf"^\| work \|.*\n(\|.*\n)+\n{CAPTION_START} (.+\n)+", re.M)

# Each is a row and one of its figures. Rows that have not been measured are left out.
HEADLINES = [
    ("pods", "load_s"),
    ("pods", "list10000_s"),
    ("pods", "peak_mb"),
    ("apiserver", "took_s"),
    ("apiserver", "cpu_s"),
    ("requests", "kube_cpu_us"),
    ("requests", "kube_p50_us"),
    ("requests", "get1_p50_us"),
    ("kubernetes", "cpu_s"),
    ("api", "put256_rate"),
    ("api", "get256_rate"),
    ("put256", "rate"),
    ("get256", "rate"),
    ("failover", "took_s"),
]


def caption(peers: list[str]) -> str:
    """`peers` has the other stores of each row of the table."""
    versions = [re.findall(r"etcd ([\d.]+)", each) or ["absent"] for each in peers]
    parts, first = [], 1
    for (version,), rows in itertools.groupby(versions):
        last = first + len(list(rows)) - 1
        numbers = f"rows {first} to {last}" if first < last else f"row {first}"
        parts.append(version if last - first + 1 == len(peers) else f"{version} in {numbers}")
        first = last + 1
    text = f"{CAPTION_START} {', and '.join(parts)}. Newer releases (3.6, 3.7) were not measured."
    return textwrap.fill(text, 100)


def renewed(found: Found) -> str:
    """The text of the README with the figures of compare.py in `found`, and those of kube.py."""
    found = found | kube_report.read(kube_report.KEPT)
    rows = {row.name: row for row in (*ROWS, *kube_report.ROWS)}
    cells, peers = [], []
    for name, figure in HEADLINES:
        for line, title in rows[name].titles(found[name]["plan"]) if name in found else ():
            if line.figure == figure:
                shown = (report.ranged(line, found[name]["figures"], of) for of in ("drax", "etcd"))
                cells.append([title, *shown])
                peers.append(found[name]["peers"])
    block = "\n".join([*report.table(["work", "drax", "etcd"], cells), "", caption(peers), ""])
    text, count = TABLE.subn(lambda _: block, PATH.read_text(encoding="utf-8"))
    assert count == 1, f'README.md needs one table "| work |" with "{CAPTION_START}" under it'
    return text
