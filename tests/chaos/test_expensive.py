"""One user sends expensive but legal requests to three nodes that have 512 MiB of memory each.

No actor may end, and the small puts of a second user must all succeed. A put may be retried at
each other node, because a quorum does not wait for the slowest one. The latency of the puts is
reported, but not judged. The requests are in expensive.py.

    DRAX_EXPENSIVE_SECONDS   how long to go on; every kind of request is sent at least once
    DRAX_EXPENSIVE_KINDS     the kinds to send, separated by commas; all if it is not set
    DRAX_TEST_SEED           repeats the choices of an earlier run, though not its timing
"""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import re
import resource
import socket
import threading
import time
import unittest
from collections.abc import Iterator
from typing import NamedTuple

import zmq

import expensive
import small_puts
from burst import SERVED, Burst, Target
from harness import ACTORS, Cluster, Node, wait_until
from keyed import KeyedTestCase, key_give
from meter import LIMIT_BYTES, MIB, Meter, memory_limit
from small_puts import Put, SmallPuts
from wire import response_unpack
from workload import SEED

SECONDS = float(os.environ.get("DRAX_EXPENSIVE_SECONDS", "20"))
KINDS = os.environ.get("DRAX_EXPENSIVE_KINDS", ",".join(expensive.KINDS)).split(",")
PROTOCOL = pathlib.Path(__file__).resolve().parents[2] / "docs/reference/PROTOCOL.md"

DISK_BYTES = 2048 * MIB  # of one node
PARALLEL_BURSTS = 3
BURST_S = min(10.0, max(1.0, SECONDS * PARALLEL_BURSTS / len(KINDS)))
SAMPLE_S = 0.05
SOCKETS = 8192
# These errors mean that the generator is wrong, unless they depend on the state of the cluster.
ILLEGAL = "INVALID_ARGUMENT", "UNKNOWN_METHOD", "PERMISSION_DENIED"
STATE_DEPENDENT = "snapshot", "member_promote", "watch_cancel"
EMBEDDED_ONLY = "metrics", "key_reload"


class Run(NamedTuple):
    """A finished burst."""

    kind: str
    began: float
    ended: float
    outcomes: collections.Counter[tuple[str, str]]


class Generator:
    """Runs bursts in several threads, round after round. A round has each kind once."""

    def __init__(self, target: Target) -> None:
        self.target = target
        self.runs: list[Run] = []
        self.stopping = threading.Event()
        self.lock = threading.Lock()
        self.schedule = self.schedule_make(time.monotonic() + SECONDS)

    def schedule_make(self, deadline: float) -> Iterator[tuple[str, str]]:
        """The kind and the seed of each burst."""
        for number in itertools.count():
            for kind in random.Random(f"{SEED} {number}").sample(KINDS, len(KINDS)):
                if self.stopping.is_set() or (number > 0 and time.monotonic() > deadline):
                    return
                yield kind, f"{SEED} {number} {kind}"

    def work(self) -> None:
        while True:
            with self.lock:
                kind, seed = next(self.schedule, ("", ""))
            if not kind:
                return
            began = time.monotonic()
            with contextlib.closing(Burst(self.target, seed, BURST_S)) as burst:
                expensive.KINDS[kind](burst)
            self.runs.append(Run(kind, began, time.monotonic(), burst.outcomes))

    def kinds_at(self, moment: float) -> str:
        return ", ".join(run.kind for run in self.runs if run.began <= moment <= run.ended)


def documented_methods() -> set[str]:
    table = PROTOCOL.read_text().partition("| method |")[2].partition("\n\n")[0]
    return set(re.findall(r"(?m)^\| `(\w+)`", table))


def requests_report(runs: list[Run]) -> None:
    print(f"{'kind':20} {'bursts':>6} {'seconds':>7} {'served':>9}  other outcomes")
    for kind in KINDS:
        own = [run for run in runs if run.kind == kind]
        counts: collections.Counter[str] = collections.Counter()
        for run in own:
            for (_, outcome), count in run.outcomes.items():
                counts[outcome] += count
        seconds = sum(run.ended - run.began for run in own)
        served = counts.pop(SERVED, 0)
        others = ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common())
        print(f"{kind:20} {len(own):6} {seconds:7.1f} {served:9}  {others}")


def puts_report(puts: list[Put], generator: Generator) -> None:
    ordered = sorted(puts, key=lambda put: put.seconds)
    p50, p99, slowest = ordered[len(puts) // 2], ordered[len(puts) * 99 // 100], ordered[-1]
    print(
        f"small puts: {len(puts)}, {sum(put.retries for put in puts)} retried, "
        f"p50 {p50.seconds * 1000:.0f} ms, "
        f"p99 {p99.seconds * 1000:.0f} ms, maximum {slowest.seconds * 1000:.0f} ms "
        f"(during {generator.kinds_at(slowest.sent)})"
    )
    failures = collections.defaultdict(list)
    for put in puts:
        if put.error:
            what = f"node{put.node}: {put.error} (during {generator.kinds_at(put.sent)})"
            failures[what].append(put.sent - generator.runs[0].began)
    for what, times in list(failures.items())[:20]:
        print(f"{len(times)} puts failed from {min(times):.1f} to {max(times):.1f} s on {what}")


def nodes_report(nodes: list[Node], meter: Meter, generator: Generator) -> None:
    for node in nodes:
        print(f"{meter.peaks_text(node.name)}; disk {node.disk_bytes() // MIB} MiB")
    for actor in ACTORS:
        peak = max(peaks[actor] for peaks in meter.peaks.values())
        print(f"{actor}: at most {peak.size // MIB} MiB (during {generator.kinds_at(peak.moment)})")
    for actor, moment in meter.ended.items():
        print(f"{actor} ended (during {generator.kinds_at(moment)})")


def setUpModule() -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    zmq.Context.instance().set(zmq.MAX_SOCKETS, SOCKETS)


class Expensive(KeyedTestCase):
    count = 0  # the test starts its own nodes

    def setUp(self) -> None:
        super().setUp()
        self.assertEqual(set(KINDS) - set(expensive.KINDS), set(), "unknown kinds")
        self.all = Cluster(3)
        self.addCleanup(self.all.close)
        memory_limit(self, self.all.nodes)
        self.nodes += [key_give(node, self.key_file) for node in self.all.nodes]
        self.first = self.all.start().nodes[0]

    def spare_addr(self) -> str:
        """An address that nothing else can take, and that refuses connections."""
        reserved = self.enterContext(socket.socket())
        reserved.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{reserved.getsockname()[1]}"

    def target_prepare(self) -> Target:
        user = self.user(write=[expensive.TOP])
        client = self.connect(user)
        for request in expensive.stock_requests():
            client.raw_send(request.payload)
            self.assertIsNone(response_unpack(client.raw_receive())[1])
        spare_addrs = [self.spare_addr(), self.spare_addr()]
        return Target(self.all.addrs(), user.keys, self.user(admin=True).keys, spare_addrs)

    def generate(self, generator: Generator, meter: Meter) -> None:
        """Until the time is up or an actor ends."""
        with concurrent.futures.ThreadPoolExecutor(PARALLEL_BURSTS) as pool:
            workers = [pool.submit(generator.work) for _ in range(PARALLEL_BURSTS)]
            try:
                while concurrent.futures.wait(workers, SAMPLE_S).not_done:
                    meter.sample()
                    if meter.ended:
                        generator.stopping.set()
            finally:
                generator.stopping.set()
        for worker in workers:
            worker.result()

    def generator_check(self, runs: list[Run]) -> None:
        """The requests were legal, and no method was left out."""
        outcomes = {outcome for run in runs for outcome in run.outcomes}
        illegal = {(method, code) for method, code in outcomes if code in ILLEGAL}
        illegal -= {(method, "INVALID_ARGUMENT") for method in EMBEDDED_ONLY}
        self.assertEqual({each for each in illegal if each[0] not in STATE_DEPENDENT}, set())
        if set(KINDS) == set(expensive.KINDS):
            self.assertEqual({method for method, _ in outcomes}, documented_methods())

    def digests_agree(self) -> bool:
        """False until all nodes have applied the same entries."""
        found = [node.status() for node in self.nodes]
        if len({status["applied"] for status in found}) > 1:
            return False
        self.assertEqual(len({status["digest"] for status in found}), 1, found)
        return True

    def test_no_actor_ends_and_no_put_fails(self) -> None:
        print(f"DRAX_TEST_SEED={SEED}, {LIMIT_BYTES // MIB} MiB for each node", flush=True)
        target = self.target_prepare()
        meter = Meter(self.nodes)
        keys = self.user(write=[small_puts.DIRECTORY]).keys
        second_user = SmallPuts(target.addrs, keys, retries=2)
        self.addCleanup(second_user.close)
        generator = Generator(target)
        self.generate(generator, meter)
        puts = second_user.finish()
        meter.sample()

        requests_report(generator.runs)
        puts_report(puts, generator)
        nodes_report(self.nodes, meter, generator)
        meter.check(self)
        self.assertEqual(sum(put.error is not None for put in puts), 0, "puts failed")
        for node in self.nodes:
            self.assertLessEqual(node.disk_bytes(), DISK_BYTES)
        self.generator_check(generator.runs)
        wait_until(self.digests_agree, 60, "the same applied index on all nodes")


if __name__ == "__main__":
    unittest.main()
