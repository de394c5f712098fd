"""Clusters with the setting `voters`: deploys, failures, and the cost of spares."""

import random
import signal
import threading
import time

import hardware
import load
from fleet import Fleet, Instance, voter_ids
from harness import PATIENCE_S, Cluster, Node, put_until_done, wait_until
from store import Trial
from tools import Figures
from wire import NoAnswer, RpcError

VOTERS = 3
POLL_S = 0.01
VALUE = "x" * 256


class Writer(threading.Thread):
    """Writes through one instance at a fixed rate, until it is closed."""

    def __init__(self, instance: Instance, rate: float) -> None:
        super().__init__(daemon=True)
        self.instance, self.interval_s = instance, 1 / rate
        self.ending = threading.Event()
        self.failed, self.longest_s = 0, 0.0
        self.start()

    def run(self) -> None:
        due = time.monotonic()
        while not self.ending.wait(due - time.monotonic()):
            begin = time.monotonic()
            due = begin + self.interval_s
            try:
                with self.instance.connect() as connection:
                    connection.call("put", self.instance.name, VALUE, timeout=PATIENCE_S)
            except (RpcError, NoAnswer):
                self.failed += 1
            self.longest_s = max(self.longest_s, time.monotonic() - begin)

    def close(self) -> None:
        self.ending.set()
        self.join()


class Loaded:
    """A fleet in Python with a cluster secret. Each instance has a writer while it is ready."""

    def __init__(self, trial: Trial, instances: int, rate: float) -> None:
        assert hardware.network_enter.cache_info().currsize, "it needs a network of its own"
        self.trial, self.rate = trial, rate / instances
        self.fleet = trial.own(Fleet(VOTERS, random.Random()))
        self.fleet.key_give()
        self.fleet.launch([self.fleet.create("python") for _ in range(instances)])
        self.fleet.settled_wait()
        self.writers = {each: trial.own(Writer(each, self.rate)) for each in self.fleet.running}

    def add(self) -> float:
        """Returns the time from the start of the process until the instance is ready."""
        (new,) = self.fleet.launch([self.fleet.create("python")])
        self.fleet.wait(new.probe, "a new instance to be ready", POLL_S)
        took_s = time.monotonic() - new.process.started
        self.writers[new] = self.trial.own(Writer(new, self.rate))
        return took_s

    def oldest_replace(self) -> float:
        """One step of a rolling deploy. Returns the time that the old instance takes to stop."""
        self.add()
        old = self.fleet.running[0]
        self.writers[old].close()
        begin = time.monotonic()
        self.fleet.stop([old])
        self.fleet.wait(lambda: not self.fleet.stopping, "the old instance to end", POLL_S)
        return time.monotonic() - begin

    def all_replace(self) -> float:
        """Returns the time until every new instance has read what an old one wrote last."""
        self.fleet.settled_wait()
        old = self.fleet.running
        for writer in self.writers.values():
            writer.close()
        with old[0].connect() as connection:
            connection.call("put", "last", old[0].name, timeout=PATIENCE_S)
        begin = time.monotonic()
        self.fleet.stop(old)
        for new in self.fleet.launch([self.fleet.create("python") for _ in old]):
            self.fleet.wait(new.probe, "a new instance to be ready", POLL_S)
            with new.connect() as connection:
                value = connection.call("get", "last", timeout=PATIENCE_S)["value"]
            assert value == old[0].name.encode(), value
        took_s = time.monotonic() - begin
        self.fleet.stopped_wait()
        for each in old:
            self.fleet.delete(each)
        self.writers = {each: self.trial.own(Writer(each, self.rate))
                        for each in self.fleet.running}
        return took_s

    def voter_kill(self, leader: bool) -> float:
        """Returns the time until all voters answer again."""
        status = self.fleet.settled_wait()
        node = status["node"] if leader else min(voter_ids(status) - {status["node"]})
        victim = self.fleet.instance(node)
        self.writers[victim].close()
        begin = time.monotonic()
        self.fleet.stop([victim], signal.SIGKILL)
        self.fleet.wait(self.fleet.settled, "the voter's replacement", POLL_S)
        return time.monotonic() - begin


def changes(trial: Trial, instances: int, rate: float, count: int) -> Figures:
    """Each time is the worst of `count` tries. A call that fails in the deploy fails the run."""
    loaded = Loaded(trial, instances, rate)
    stop_s = max(loaded.oldest_replace() for _ in range(count))
    failed = sum(writer.failed for writer in loaded.writers.values())
    wait_s = max(writer.longest_s for writer in loaded.writers.values())
    tries = [(loaded.voter_kill(leader=turn % 2 == 0), loaded.add()) for turn in range(count)]
    replaced_s, ready_s = (max(times) for times in zip(*tries))
    return {"failed": failed, "failed_calls": failed, "wait_us": wait_s * 1e6, "stop_s": stop_s,
            "replaced_s": replaced_s, "ready_s": ready_s}


def renewal(trial: Trial, instances: int, rate: float, count: int) -> Figures:
    """The worst of `count` tries."""
    loaded = Loaded(trial, instances, rate)
    return {"renewed_s": max(loaded.all_replace() for _ in range(count))}


def spares(trial: Trial, members: int, seconds: float) -> Figures:
    """It runs draxd, so that `against` can measure an earlier release, whose members all vote."""
    draxd = f"{trial.program}/draxd"
    has_setting = b"--voters" in load.program([draxd, "--help"])[0]
    flags = ["--actors", "threads", *(["--voters", str(VOTERS)] if has_setting else [])]
    cluster = trial.own(Cluster(0))
    cluster.nodes += [Node(f"node{number}", flags=flags, draxd=draxd) for number in range(members)]
    for node in cluster.nodes:
        node.peers = [each.addr for each in cluster.nodes[:VOTERS]]
        node.start(wait=False)
    for node in cluster.nodes:
        put_until_done(node, "first", "x", PATIENCE_S)
    voters = VOTERS if has_setting else members
    wait_until(lambda: len(voter_ids(cluster.leader().status())) == voters, PATIENCE_S, "voters")
    figures = {}
    for duration_s in min(seconds, 1), seconds:  # the first run only warms up
        figures = load.bench(cluster.leader().addr, "put", cli=f"{trial.program}/drax-cli",
                             clients=1, value_size=len(VALUE), duration=f"{duration_s:.3f}s")
    return {"p50_us": figures["latency_ns"]["p50"] / 1000}
