"""What the servers of a store use. Sizes are means of the servers, and other figures are totals."""

import contextlib
import math
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

QUIET_WINDOW_S = 0.2
QUIET_SHARE = 0.1  # of one CPU, for all servers together
QUIET_TIMEOUT_S = 60
BLOCK_DEVICES = Path("/sys/dev/block")
WRITTEN_SECTORS = 6  # the column in a device's file `stat`
SECTOR_BYTES = 512


def proc_read(pid: int, pattern: str) -> Iterator[str]:
    for path in Path(f"/proc/{pid}").glob(pattern):
        with contextlib.suppress(OSError):  # a thread can end at any time
            yield path.read_text(encoding="ascii")


def family(pid: int) -> list[int]:
    """A process and its descendants."""
    children = " ".join(proc_read(pid, "task/*/children")).split()
    return [pid, *(each for child in children for each in family(int(child)))]


class Usage:
    def __init__(self, nodes: list[Any]) -> None:
        self.nodes = nodes

    def pids(self) -> list[int]:
        return [pid for node in self.nodes for pid in family(node.pid)]

    def counted(self, pattern: str, label: str) -> int:
        """The sum of the numbers after `label` in these files under each process's /proc/PID."""
        texts = (text for pid in self.pids() for text in proc_read(pid, pattern))
        lines = (line.split() for text in texts for line in text.splitlines())
        return sum(int(words[1]) for words in lines if words[0] == label)

    def cpu_s(self) -> float:
        # The clock of clock_getcpuclockid(3). The ticks in /proc are too coarse for an idle server.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids())

    def written_bytes(self) -> float:
        """What all programs have written to the device of the data directories. The result is NaN
        if the file system names no device, for example btrfs, tmpfs or overlayfs.

        /proc/PID/io counts pages when they become dirty, which can be several times as much."""
        device = os.stat(self.nodes[0].home).st_dev
        counters = BLOCK_DEVICES / f"{os.major(device)}:{os.minor(device)}/stat"
        if not counters.exists():
            return math.nan
        os.sync()
        return SECTOR_BYTES * int(counters.read_text(encoding="ascii").split()[WRITTEN_SECTORS])

    def memory_mb(self, file: str = "smaps_rollup", label: str = "Pss:") -> float:
        """By default the proportional set size, in which shared pages count once."""
        return self.counted(file, label) * 1024 / 1e6 / len(self.nodes)

    def files_mb(self, *action: str, below: str = "") -> float:
        """Adds up the bytes that a command prints for the files. Some may vanish meanwhile."""
        folders = [os.path.join(node.home, below) for node in self.nodes]
        find = ["find", *folders, "-type", "f", "-exec", *action, "{}", "+"]
        done = subprocess.run(find, capture_output=True, text=True, check=False)
        assert done.stdout, done.stderr
        return sum(int(line.split()[0]) for line in done.stdout.splitlines()) / 1e6 / len(folders)

    def disk_mb(self, below: str = "") -> float:
        return self.files_mb("du", "-B1", below=below)

    def with_cache_mb(self) -> float:
        """Anonymous memory, and the cached pages of the data directory, whether mapped or not."""
        return self.memory_mb("status", "RssAnon:") + self.files_mb("fincore", "-bno", "RES")

    def quiet_wait(self) -> None:
        """Waits for the end of background work, but does not fail if that goes on."""
        deadline = time.monotonic() + QUIET_TIMEOUT_S
        while time.monotonic() < deadline:
            before = self.cpu_s()
            time.sleep(QUIET_WINDOW_S)
            if self.cpu_s() - before < QUIET_SHARE * QUIET_WINDOW_S:
                return
