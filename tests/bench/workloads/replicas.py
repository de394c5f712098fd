"""The calls of three copies of a program, each with a member of a replicated store.

members/ has a program for each language, which is run in an empty folder:

    member STORE ADDRESS PEER,PEER,PEER

It answers each line of its input with a line of numbers:

    leads                  1 if its member is the leader, and otherwise 0
    fill                   the number of keys that it has written
    WORK CALLERS SECONDS   the calls per second, and the duration in us of the first calls
    take, release          only in C: when it got the members' shared lock, or began to release it
"""

import os
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from harness import ports_find
from store import Trial
from tools import HERE, Figures
from workloads import calls

MEMBERS = 3
QUEUE_S = 0.03  # for a waiter to get into the lock's queue
NATS_CONFIG = """
server_name: n{port}
listen: "127.0.0.1:{port}"
jetstream {{store_dir: "."}}
cluster {{name: bench, listen: "127.0.0.1:{route_port}", routes: {routes}}}
"""


def process_start(trial: Trial, argv: list[str], folder: str,
                  stderr: int | None = None) -> "subprocess.Popen[str]":
    process = trial.enter_context(subprocess.Popen(
        argv, cwd=folder, env=os.environ | calls.ENVIRONMENT, text=True, bufsize=1,
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr))
    trial.callback(process.kill)
    return process


class Program:
    """A process that answers each order with a line of numbers."""

    def __init__(self, trial: Trial, argv: list[str], folder: str) -> None:
        self.process = process_start(trial, argv, folder)

    def tell(self, order: str) -> None:
        print(order, file=self.process.stdin)

    def answer(self) -> list[float]:
        assert self.process.stdout
        line = self.process.stdout.readline()
        assert line, f"a program has ended with {self.process.wait()}"
        return [float(word) for word in line.split()]

    def ask(self, order: str) -> list[float]:
        self.tell(order)
        return self.answer()


def member_start(trial: Trial, language: str, store: str, port: int, ports: list[int]) -> Program:
    folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
    if store == "NATS":
        routes = [f"nats://127.0.0.1:{each + 1}" for each in ports]
        config = NATS_CONFIG.format(port=port, route_port=port + 1, routes=routes)
        Path(folder, "nats.conf").write_text(config, encoding="ascii")
        process_start(trial, ["nats-server", "-c", "nats.conf"], folder, subprocess.DEVNULL)
    peers = ",".join(f"127.0.0.1:{each}" for each in ports)
    command = calls.command(language, HERE / "members/member")
    return Program(trial, [*command, store, f"127.0.0.1:{port}", peers], folder)


def handover_us(holder: Program, waiter: Program, seconds: float) -> float:
    """The median time from the start of a release until the waiter has the lock."""
    took_us: list[float] = []
    end = time.monotonic() + seconds
    while not took_us or time.monotonic() < end:
        holder.ask("take")
        waiter.tell("take")
        time.sleep(QUEUE_S)
        (released_us,) = holder.ask("release")
        took_us.append(waiter.answer()[0] - released_us)
        waiter.ask("release")
    return statistics.median(took_us)


def timed(trial: Trial, language: str, figures: list[str], seconds: float,
          store: str = "drax", instead: str = "") -> Figures:
    """A figure's name is WORK_PLACE_us for the median of one caller, or WORK_PLACE_CALLERS_rate.
    PLACE is `leader` or `follower`. A member that has had a watch stays different for a while, so
    such figures must come last. `instead` replaces the work of every figure, for a comparison."""
    ports = ports_find(MEMBERS, adjacent=2)
    members = [member_start(trial, language, store, port, ports) for port in ports]
    members[0].ask("fill")
    leader, follower, third = sorted(members, key=lambda each: each.ask("leads"), reverse=True)
    found = {}
    for figure in figures:
        work, place, *callers, unit = figure.split("_")
        member = {"leader": leader, "follower": follower}[place]
        if work == "handover":
            found[figure] = handover_us(third, member, seconds)
            continue
        rate, *took_us = member.ask(f"{instead or work} {callers[0] if callers else 1} {seconds:f}")
        found[figure] = rate if unit == "rate" else statistics.median(took_us)
    assert leader.ask("leads") == [1], "the leader has changed"
    return found
