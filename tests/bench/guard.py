"""What an operation costs on one node, counted instead of timed: instructions, system calls, syncs.

Counts are nearly the same on an idle and on a busy machine, so a change that costs shows in review. They
are no pass mark: what runs by the clock (flushes, ticks) and how many operations share a batch differ a little
from run to run. The three actors run each by itself: instructions under callgrind, system calls under
strace, which is attached for the measured operations alone. With callgrind the end of the node, and with it its last
flush, is among what is counted.
"""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time

from harness import ACTORS, DRAXD, Process, ports_find
from load import bench

OPERATIONS = {1: 3000, 64: 60000}  # by window, so that each run has about a thousand batches or more
FLUSHED_S = 4  # after which the writes of the warm-up have been flushed
KEYS = 1000
WORKLOADS = [(workload, window) for workload in ("put", "get") for window in (1, 64)]
SYNCS = ("fsync", "fdatasync", "sync_file_range", "msync")
READY_TIMEOUT_S = 60


class Actors:
    """One node whose actors run each by itself, in a folder that goes with it. `prefix(actor)` is a command that
    runs each of them."""

    def __init__(self, prefix=lambda actor: [], actors=ACTORS):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="drax-guard-"))
        self.processes = {}
        port, raft_port = ports_find(2)
        self.addr = f"127.0.0.1:{port}"
        argv = ["--home", str(self.folder / "home"), "--addr", self.addr, "--raft-addr", f"127.0.0.1:{raft_port}"]
        for actor in actors:
            command = prefix(actor)
            self.processes[actor] = Process([*(part.format(folder=self.folder) for part in command),
                                             DRAXD, actor, *argv])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes.values():
            process.close()
        shutil.rmtree(self.folder)

    def stop(self):
        for actor in reversed(self.processes):
            self.processes[actor].signal(signal.SIGTERM)
        for process in self.processes.values():
            process.wait(READY_TIMEOUT_S)

    def warm(self, workload):
        """Until it answers, and all that is made once has been made."""
        bench(self.addr, workload, count=500, clients=64, keys=KEYS, prefill=True)


def instructions(workload, window):
    """An operation's instructions in each actor."""
    def callgrind(actor):
        return ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={{folder}}/{actor}.out"]

    with Actors(callgrind) as node:
        node.warm(workload)
        time.sleep(FLUSHED_S)
        for process in node.processes.values():
            subprocess.run(["callgrind_control", "-z", str(process.pid)], check=True, capture_output=True)
        bench(node.addr, workload, count=OPERATIONS[window], clients=window, keys=KEYS)
        node.stop()
        totals = {}
        for actor in ACTORS:
            text = (node.folder / f"{actor}.out").read_text(encoding="utf-8", errors="replace")
            totals[actor] = sum(map(int, re.findall(r"^totals: (\d+)$", text, re.M)))
        return {actor: round(total / OPERATIONS[window]) for actor, total in totals.items()}


def wakeups(workload, window, actors=ACTORS):
    """How often a thread sleeps, an operation."""
    with Actors(actors=actors) as node:
        def slept():
            return sum(int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", path.read_text(), re.M)[1])
                       for process in node.processes.values()
                       for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/status"))

        node.warm(workload)
        before = slept()
        bench(node.addr, workload, count=OPERATIONS[window], clients=window, keys=KEYS)
        return round((slept() - before) / OPERATIONS[window], 2)


def system_calls(workload, window, actors=ACTORS):
    """({actor: {name: how many an operation}}) as strace counts them."""
    with Actors(actors=actors) as node:
        node.warm(workload)
        tracers = {}
        for actor, process in node.processes.items():
            tracers[actor] = Process(["strace", "-f", "-c", "-U", "calls,name", "-o", f"{node.folder}/{actor}.calls",
                                      "-p", str(process.pid)])
            tracers[actor].line_wait(lambda line: "attached" in line, READY_TIMEOUT_S)
        bench(node.addr, workload, count=OPERATIONS[window], clients=window, keys=KEYS)
        found = {}
        for actor, tracer in tracers.items():
            tracer.signal(signal.SIGINT)
            tracer.wait(READY_TIMEOUT_S)
            tracer.close()
            text = (node.folder / f"{actor}.calls").read_text(encoding="utf-8")
            found[actor] = {name: int(calls) / OPERATIONS[window]
                            for calls, name in re.findall(r"^\s*(\d+) ([a-z]\w*)$", text, re.M) if name != "total"}
        node.stop()
        return found


def measure(workload, window):
    """The figures of one workload, by name."""
    figures = {}
    for actor, count in instructions(workload, window).items():
        figures[f"instructions, {actor}"] = count
    figures["instructions"] = sum(figures.values())
    calls = system_calls(workload, window)
    for actor, counts in calls.items():
        figures[f"system calls, {actor}"] = round(sum(counts.values()), 2)
    figures["system calls"] = round(sum(sum(counts.values()) for counts in calls.values()), 2)
    figures["syncs"] = round(sum(counts.get(name, 0) for counts in calls.values() for name in SYNCS), 3)
    figures["wake-ups"] = wakeups(workload, window)
    figures["threads: system calls"] = round(sum(system_calls(workload, window, ["actors"])["actors"].values()), 2)
    figures["threads: wake-ups"] = wakeups(workload, window, ["actors"])
    return figures


def counts(trial):
    """The figures of all workloads. On one CPU, the sizes of the batches vary less."""
    cpus = os.sched_getaffinity(0)
    trial.callback(os.sched_setaffinity, 0, cpus)
    os.sched_setaffinity(0, {min(cpus)})
    return {f"{workload}, window {window}: {name}": figure
            for workload, window in WORKLOADS for name, figure in measure(workload, window).items()}
