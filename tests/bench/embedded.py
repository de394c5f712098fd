"""Measures what an embedded node costs its program. The run under a memory limit needs root."""

import argparse
import contextlib
import json
import os
import tempfile
import unittest

import compare
import embedded_report
import stamp
from control_group import memory_limited
from embedded_host import Host, build

# title: the number of keys, and the memory limit
RUNS = {
    "one key": (1, 0),
    "10,000 keys": (10_000, 0),
    "a million keys": (1_000_000, 0),
    "the same, with a limit of 128 MiB": (1_000_000, 128 << 20),
}


def measure(keys: int, limit_bytes: int) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
        group_owner = unittest.TestCase()
        stack.callback(group_owner.doCleanups)
        prefix = memory_limited(group_owner, limit_bytes) if limit_bytes else []
        host = Host([*prefix, build(folder)], f"{folder}/home", keys)
        stack.callback(host.close)
        host.line("stored")
        figures: dict[str, float] = {
            "disk_bytes": host.disk_bytes(),
            "memory_bytes": host.peak_bytes(),
            "threads": host.figure("status", "Threads"),
            "descriptors": len(os.listdir(f"/proc/{host.process.pid}/fd")),
        }
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="update docs/PERFORMANCE.md")
    writes = parser.parse_args().write
    runs = {title: measure(*run) for title, run in RUNS.items()}
    print(embedded_report.markdown(runs))
    if writes:
        text = json.dumps({"setting": stamp.now(), "runs": runs}, indent=1)
        embedded_report.KEPT.write_text(text + "\n", encoding="utf-8")
        compare.document_renew()


if __name__ == "__main__":
    main()
