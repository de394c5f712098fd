"""Samples the CPU time, memory and disk space of the store's nodes."""

import contextlib
import os
import pathlib
import statistics
import threading
import time
from typing import Any, NamedTuple

from harness import session_pids
from meter import MIB, private_bytes
from plane.api import Run

SAMPLE_S = 2
ROWS = 12
# The history holds up to two compaction intervals of five minutes, and the first Events expire
# after five minutes. So the first third of a run is warm-up if the run is at least this long.
LEVEL_RUN_S = 2700
# Steady growth from zero would make the last third's mean 1.67 times that of the middle third.
LEVEL_FACTOR = 1.2


class Sample(NamedTuple):
    moment: float
    memory: list[int]  # bytes of each node
    disk: list[int]


def cpu_seconds(pid: int) -> float:
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class CpuMeter:
    """The CPU time of some sessions since the first sample. A process that has ended counts with
    its last sample."""

    def __init__(self) -> None:
        self.last: dict[tuple[int, int], float] | None = None
        self.seconds = 0.0

    def sample(self, sessions: dict[int, list[int]]) -> None:
        found = {}
        for session, pids in sessions.items():
            for pid in pids:
                with contextlib.suppress(OSError):
                    found[session, pid] = cpu_seconds(pid)
        if self.last is not None:
            self.seconds += sum(used - self.last.get(key, 0) for key, used in found.items())
        self.last = found


class Usage:
    def __init__(self, run: Run, nodes: list[Any], programs: dict[str, Any]) -> None:
        self.run = run
        self.nodes = nodes
        self.programs = programs
        self.samples: list[Sample] = []
        self.cpu = {"store": CpuMeter(), "Kubernetes": CpuMeter(), "test": CpuMeter()}
        self.lock = threading.Lock()
        self.stopped = False

    def follow(self) -> None:
        while not self.stopped:
            self.sample()
            self.run.sleep(SAMPLE_S)

    def sample(self) -> None:
        with self.lock:
            if self.stopped:
                return
            sessions = {pid: session_pids(pid) for pid in [node.pid for node in self.nodes]}
            self.cpu["store"].sample(sessions)
            self.cpu["Kubernetes"].sample({0: [each.pid for each in self.programs.values()]})
            self.cpu["test"].sample({0: [os.getpid()]})
            memory = [sum(map(private_bytes, pids)) for pids in sessions.values()]
            disk = [node.disk_bytes() for node in self.nodes]
            self.samples.append(Sample(time.monotonic(), memory, disk))

    def stop(self) -> None:
        self.sample()
        self.stopped = True

    def seconds(self) -> float:
        return self.samples[-1].moment - self.samples[0].moment

    def parts(self, count: int) -> list[list[Sample]]:
        size = len(self.samples)
        return [self.samples[size * part // count:size * (part + 1) // count]
                for part in range(count)]

    def now_text(self) -> str:
        last = self.samples[-1]
        cores = sum(meter.seconds for meter in self.cpu.values()) / max(self.seconds(), 1)
        return (f"memory {last.memory[0] // MIB} MiB, disk {last.disk[0] // MIB} MiB, "
                f"{cores:.2f} cores")

    def table(self) -> str:
        """The peaks of each node in each part of the run."""
        width = 6 * len(self.nodes)
        lines = [f"until s {'memory, MiB':>{width}} {'disk, MiB':>{width}}"]
        for part in filter(None, self.parts(ROWS)):
            columns = ["".join(f"{max(sizes) // MIB:6}" for sizes in zip(*series)) for series in
                       ([sample.memory for sample in part], [sample.disk for sample in part])]
            lines.append(f"{part[-1].moment - self.samples[0].moment:7.0f} {' '.join(columns)}")
        return "\n".join(lines)

    def figures(self) -> str:
        cpu = ", ".join(f"{name} {meter.seconds:.0f} s" for name, meter in self.cpu.items())
        memory = max(max(sample.memory) for sample in self.samples)
        disk = max(max(sample.disk) for sample in self.samples)
        return (f"CPU time in {self.seconds():.0f} s: {cpu}\n"
                f"peak of one node: memory {memory // MIB} MiB, disk {disk // MIB} MiB")

    def level_check(self) -> None:
        """Judges the first node, because a restart or a replacement would hide growth. Means over
        several compaction intervals do not depend on where a compaction falls."""
        if self.seconds() < LEVEL_RUN_S:
            self.run.say(f"growth is judged only in runs of at least {LEVEL_RUN_S} s")
            return
        for what in "memory", "disk":
            _, middle, last = (statistics.mean(getattr(sample, what)[0] for sample in part) / MIB
                               for part in self.parts(3))
            text = f"mean {what}: {middle:.0f} MiB in the middle third, {last:.0f} MiB in the last"
            if last > middle * LEVEL_FACTOR:
                self.run.problem(f"growth of the {text}")
            else:
                self.run.say(text)
