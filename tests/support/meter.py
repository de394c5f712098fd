"""Gives nodes a memory limit, and measures what their processes use."""

import os
import pathlib
import resource
import tempfile
import time
import unittest
from typing import Any, NamedTuple

MIB = 1 << 20
LIMIT_BYTES = 512 * MIB


class Peak(NamedTuple):
    size: int  # bytes of memory
    moment: float


def memory_limit(test: unittest.TestCase, nodes: list[Any]) -> None:
    """Gives each node LIMIT_BYTES from its next start on.

    A preloaded library only reports the limit, so the test must check a Meter. For the kernel to
    enforce it, set DRAX_TEST_CGROUP to the folder of a control group in which the test may create
    groups with a memory limit."""
    parent = os.environ.get("DRAX_TEST_CGROUP")
    for node in nodes:
        if not parent:
            node.env["LD_PRELOAD"] = os.environ["DRAX_MEMORY_LIMIT_SHIM"]
            node.env["TEST_MEMORY_LIMIT_BYTES"] = str(LIMIT_BYTES)
            continue
        group = pathlib.Path(tempfile.mkdtemp(prefix="drax-test-", dir=parent))
        test.addCleanup(group.rmdir)
        test.addCleanup(node.close)  # only an empty group can be removed
        limits = [*group.glob("memory.max"), *group.glob("memory.limit_in_bytes")]
        test.assertTrue(limits, f"the groups in {parent} have no memory controller")
        limits[0].write_text(str(LIMIT_BYTES))
        node.prefix = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]


def private_bytes(pid: int) -> int:
    """Resident memory that no file backs, so the kernel cannot reclaim it; 0 after the end."""
    try:
        _, resident, shared, *_ = pathlib.Path(f"/proc/{pid}/statm").read_text().split()
    except OSError:
        return 0
    return (int(resident) - int(shared)) * resource.getpagesize()


class Meter:
    """Samples the memory of the actors, and notices when one of them ends."""

    def __init__(self, nodes: list[Any]) -> None:
        self.pids = {node.name: node.actors() for node in nodes}
        assert all(self.pids.values()), f"a node has no actors: {self.pids}"
        self.peaks: dict[str, dict[str, Peak]] = {name: {} for name in self.pids}
        self.ended: dict[str, float] = {}

    def sample(self) -> None:
        for name, pids in self.pids.items():
            sizes = {actor: private_bytes(pid) for actor, pid in pids.items()}
            total = sum({pids[actor]: size for actor, size in sizes.items()}.values())  # by process
            for part, size in {**sizes, "total": total}.items():
                now = Peak(size, time.monotonic())
                self.peaks[name][part] = max(now, self.peaks[name].get(part, now))
            for actor in sizes:
                if not sizes[actor]:
                    self.ended.setdefault(f"{actor} of {name}", time.monotonic())

    def peaks_text(self, name: str) -> str:
        parts = ", ".join(f"{part} {peak.size // MIB}" for part, peak in self.peaks[name].items())
        return f"{name}: peak memory in MiB: {parts}"

    def check(self, test: unittest.TestCase) -> None:
        test.assertEqual(list(self.ended), [], "processes ended")
        for name, peaks in self.peaks.items():
            test.assertLessEqual(peaks["total"].size, LIMIT_BYTES, self.peaks_text(name))
