"""The section of docs/PERFORMANCE.md about an embedded node.

Its figures are in docs/performance-embedded.json, as {"setting": stamp, "runs": {title: figures}}.
"""

import json
import pathlib

import stamp
from report import table

KEPT = pathlib.Path(__file__).resolve().parents[2] / "docs/performance-embedded.json"

METHOD = """\
A C program embeds one node without ports, starts it in an empty directory, and stores values of
256 bytes with 256 puts in flight. Memory is the peak resident size of the whole process, including
its libraries, and the other figures are read after the last response. The limit is that of a
control group. `./run bench embedded` repeats the measurement."""


def markdown(runs: dict[str, dict[str, float]]) -> str:
    rows = [
        [title, f"{run['memory_bytes'] / 2**20:.0f} MiB",
         f"{run['disk_bytes'] / 2**20:.0f} MiB", str(run["threads"]), str(run["descriptors"])]
        for title, run in runs.items()
    ]
    return "\n".join(table(["data", "memory", "disk space", "threads", "open files"], rows))


def section() -> list[str]:
    """With the figures that are kept."""
    kept = json.loads(KEPT.read_text(encoding="utf-8"))
    caption = stamp.caption({"embedded": kept["setting"]}, start="Measured in one round")
    return ["## An embedded node", "", METHOD, "", markdown(kept["runs"]), "", caption, ""]
