"""A cluster of the release in DRAX_RELEASED at cluster version 5 is upgraded, which changes the
rules of locks, and downgraded, while the drax-cli of both releases holds locks, waits for them, and
counts."""

import os
import subprocess
import threading
from pathlib import Path

from harness import BIN, PATIENCE_S, Process, environment, wait_until
from test_rolling import NEWEST, PATIENCE, RELEASED, RollingTestCase, old_store_unpack

ROUNDS_BETWEEN = 2  # of each worker, after each step
PAUSE_S = 0.1
TTL = "--ttl=60s"  # longer than any step
# mkdir fails if another holder has the directory.
EXCLUSIVE = 'mkdir "$0" && sleep 0.05 && rmdir "$0"'


class Worker(threading.Thread):
    """Runs one command of drax-cli again and again. The first failure ends it."""

    def __init__(self, *argv: str) -> None:
        super().__init__(daemon=True)
        self.argv = argv
        self.outputs: list[str] = []
        self.failure = ""
        self.ending = threading.Event()

    def run(self) -> None:
        while not self.failure and not self.ending.wait(PAUSE_S):
            done = subprocess.run(self.argv, env=environment(), capture_output=True, text=True,
                                  timeout=300, check=False)
            if done.returncode:
                self.failure = f"{self.argv} ended with {done.returncode}: {done.stderr}"
            self.outputs.append(done.stdout)

    def close(self) -> None:
        self.ending.set()
        self.join()


class LocksAndCounters(RollingTestCase):
    workers: list[Worker]

    def cli(self, folder: str, *words: str) -> list[str]:
        endpoints = ",".join(member.addr for member in self.members)
        return [os.path.join(folder, "drax-cli"), "--endpoints", endpoints, PATIENCE, *words]

    def progress(self) -> None:
        for worker in self.workers:
            goal = len(worker.outputs) + ROUNDS_BETWEEN
            wait_until(lambda: worker.failure or len(worker.outputs) >= goal, 120, "a worker")
            self.assertEqual(worker.failure, "")

    def all_change(self, folder: str) -> None:
        for member in self.members:
            self.change(member, folder)
            self.progress()

    def parties(self) -> list[dict[str, int]]:
        """Of the lock `long`: its holder, and its waiters."""
        locks = self.members[0].call("lock_list", "long", False)["locks"]
        return [party for lock in locks for party in (lock["holder"], *lock["waiters"])]

    def test_there_and_back(self) -> None:
        old_store_unpack(self.members[0].home)
        self.start(RELEASED, RELEASED, RELEASED)
        self.loaded = self.members
        first, folder = self.members[0], Path(self.directory())
        exclusive = "lock", "short", TTL, "--", "sh", "-c", EXCLUSIVE, str(folder / "held")
        lockers = [Worker(*self.cli(each, *exclusive)) for each in (RELEASED, BIN, BIN)]
        counters = [Worker(*self.cli(each, "incr", "count")) for each in (RELEASED, BIN, BIN)]
        self.workers = lockers + counters
        for worker in self.workers:
            self.own(worker).start()
        holder = self.own(Process(self.cli(RELEASED, "lock", "long", TTL)))
        wait_until(lambda: first.call("exists", "long")["exists"], PATIENCE_S, "the long lock")
        waiter = self.own(Process(self.cli(BIN, "lock", "long", TTL)))
        token = first.call("get", "long")["lease"]

        self.fails("UNKNOWN_METHOD", first.call, "add", "count", "1")
        self.all_change(BIN)
        wait_until(lambda: first.status()["level"] == NEWEST, PATIENCE_S, "the raise")
        self.all_change(RELEASED)

        self.assertEqual(first.call("get", "long")["lease"], token)
        self.assertEqual(len(self.parties()), 2)
        holder.close()  # this kills it, so the test releases its lock
        first.call("unlock", "long", token)
        wait_until(lambda: len(self.parties()) == 1, PATIENCE_S, "the waiter's turn")
        self.assertIsNone(waiter.popen.poll())

        for worker in self.workers:
            worker.close()
            self.assertEqual(worker.failure, "")
        sums = sorted(int(output) for counter in counters for output in counter.outputs)
        self.assertEqual(sums, list(range(1, len(sums) + 1)))
        self.assertEqual(first.call("add", "count", "0")["value"], b"%d" % len(sums))
        wait_until(self.digests_agree, PATIENCE_S, "equal digests")
        for member in self.members:
            self.assertEqual([line for line in member.log if "differ" in line], [])
        print(f"{sum(len(each.outputs) for each in lockers)} locks, {len(sums)} increments")
