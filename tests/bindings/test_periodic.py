"""The recipe for a periodic job, in a fleet of three instances."""

import itertools
import pathlib
from typing import NamedTuple

from harness import DraxTestCase, ports_find, wait_until
from stranger import PATIENCE_S, SOURCE, Program, python, variables

# Each job notes its runs. `rare` has only one interval, in which it fails, hangs, and succeeds.
INSTANCE = """
import logging, sys, threading, time
import drax, periodic

class Clock(threading.local):
    sleep = time.sleep
    def time(self):
        self.last = time.time() + number * 0.4  # the instances' clocks differ
        return self.last

def note(job):
    with open(job, "a+") as runs:
        print(number, int(clock.last), file=runs)
        runs.seek(0)
        return len(runs.readlines())

def rare():
    count = note("rare")
    assert count > 1
    time.sleep(3600 if count == 2 else 0)

number, peers = int(sys.argv[1]), sys.argv[2:]
clock = periodic.time = Clock()
logging.disable()
with drax.open(f"data{number}", addr=peers[number], peer=peers, voters=3, timeout=60) as db:
    db.wait_ready(voters=3)
    threading.Thread(target=periodic.every, args=(db, 10**9, "rare", rare)).start()
    periodic.every(db, 1, "often", lambda: note("often"))
"""


class Run(NamedTuple):
    instance: int
    second: int


class Periodic(DraxTestCase):
    def runs(self, job: str) -> list[Run]:
        path = self.top / job
        lines = path.read_text().splitlines() if path.exists() else []
        return [Run(*map(int, line.split())) for line in lines]

    def streak_wait(self) -> None:
        """Waits for runs in three successive seconds. A stalled machine can miss a second."""
        before = len(self.runs("often"))

        def found() -> bool:
            seconds = {run.second for run in self.runs("often")[before:]}
            return any({first + 1, first + 2} <= seconds for first in seconds)

        wait_until(found, PATIENCE_S, "a run in each interval", 0.1)

    def test_it_runs_once_in_each_interval_and_another_instance_takes_over(self) -> None:
        self.top = pathlib.Path(self.directory())
        peers = [f"127.0.0.1:{port}" for port in ports_find(3, adjacent=2)]
        command, env = ("env", "-C", str(self.top), *python(), "-c", INSTANCE), variables()
        env["PYTHONPATH"] += f":{SOURCE}/bindings/python/examples"
        instances = [Program(self, "", *command, number, *peers, env=env) for number in "012"]
        hung = wait_until(lambda: self.runs("rare")[1:], PATIENCE_S, "a second try", 0.1)[0]
        self.streak_wait()
        self.assertEqual(len(self.runs("rare")), 2, "two runs overlap")

        instances[hung.instance].close()
        wait_until(lambda: self.runs("rare")[2:], PATIENCE_S, "a third try", 0.1)
        self.streak_wait()
        self.assertCountEqual([run.instance for run in self.runs("rare")], range(3))
        runs = self.runs("often")
        for run in [run for run in runs if run.instance == hung.instance][-1:]:
            runs.remove(run)  # it is repeated if the kill came before its end
        self.assertTrue(all(a.second < b.second for a, b in itertools.pairwise(runs)), runs)
