"""What the workers of a Python web server pay for a call, with Drax and with Redis.

Each worker is a process of callers/worker.py. Drax's node is shared, and runs in one more process,
which makes no timed calls. Redis listens on a Unix socket, and syncs every write, as Drax does.
"""

import subprocess
import tempfile
from pathlib import Path

from harness import PATIENCE_S, wait_until
from store import Trial
from tools import HERE, Figures
from workloads import calls
from workloads.replicas import Program, process_start

REDIS = ["redis-server", "--port", "0", "--unixsocket", "redis.sock", "--logfile", "redis.log",
         "--save", "", "--appendonly", "yes", "--appendfsync", "always"]


def timed(trial: Trial, figures: list[str], workers: int, seconds: float,
          store: str = "drax") -> Figures:
    """A figure's name is WORK_us for the median of one worker, or WORK_rate for all workers."""
    folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
    if store == "Redis":
        process_start(trial, REDIS, folder, subprocess.DEVNULL)
        wait_until(Path(folder, "redis.sock").exists, PATIENCE_S, "Redis's socket")
    command = [*calls.command("Python", HERE / "callers/worker"), store]
    Program(trial, command, folder).ask("fill")
    programs = [Program(trial, command, folder) for _ in range(workers)]
    found = {}
    for figure in figures:
        work, unit = figure.split("_")
        callers = programs if unit == "rate" else programs[:1]
        for duration_s in seconds / 10, seconds:  # the first run only warms up
            for caller in callers:
                caller.tell(f"{work} {duration_s:f}")
            rates, medians_us = zip(*(caller.answer() for caller in callers))
        found[figure] = sum(rates) if unit == "rate" else medians_us[0]
    return found
