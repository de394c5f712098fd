"""One kube-apiserver serves writes, lists and watches while Drax nodes are killed, paused and cut
off one at a time, and then while all nodes are restarted in turn. It needs root.

DRAX_KUBERNETES_SECONDS sets how long the faults go on, and DRAX_TEST_SEED the choices."""

import collections
import itertools
import os
import random
import time
from collections.abc import Callable

from apiserver import MAPS, SECRETS, ApiServerTestCase
from faults import Crash, Freeze, Isolation
from kubernetes_clients import Load, Resource
from networked import NetworkTestCase
from workload import SEED

SECONDS = float(os.environ.get("DRAX_KUBERNETES_SECONDS", "120"))
FAULTS = {"kills": Crash, "pauses": Freeze, "partitions": Isolation}
LASTS_S = (2, 12)
# Every tenth fault lasts until kube-apiserver has given up its connections to a silent node.
LONG_EVERY, LONG_S = 10, 45
WRITES = 10  # that must succeed during each fault, and after it


class KubernetesFaults(NetworkTestCase, ApiServerTestCase):
    def setUp(self) -> None:
        super().setUp()
        print(f"\nDRAX_TEST_SEED={SEED}", flush=True)
        self.random = random.Random(SEED)
        self.faults: collections.Counter[str] = collections.Counter()
        # Without a cache, the watches of secrets are passed on to Drax.
        self.server_start("--watch-cache-sizes=secrets#0", "--etcd-compaction-interval=3m")
        self.load = Load(self)
        self.addCleanup(self.load.end)
        self.resources = [Resource(self.load, MAPS, True), Resource(self.load, SECRETS, False)]
        self.began = time.monotonic()

    def test_faults_and_a_rolling_restart(self) -> None:
        for resource in self.resources:
            resource.start()
        for number, name in enumerate(itertools.cycle(FAULTS), 1):
            if time.monotonic() - self.began >= SECONDS:
                break
            self.fault_run(name, self.random.uniform(*LASTS_S) if number % LONG_EVERY else LONG_S)
        for node in self.drax.nodes:
            self.assertEqual(node.stop()[0], 0)
            node.start()
            self.faults["restarts"] += 1
        self.recovery_check("a rolling restart")
        self.load.end()
        self.health_check()
        self.counts_print()

    def fault_run(self, name: str, seconds: float) -> None:
        leader = self.drax.leader()
        node = self.random.choice([leader, *self.drax.nodes])
        began = time.monotonic()
        with FAULTS[name](self.arena, node=node):
            self.faults[name] += 1
            self.writes_wait()
            self.wait("the end of the fault", lambda: time.monotonic() >= began + seconds)
            lasted = time.monotonic() - began
        role = "the leader" if node is leader else "a follower"
        self.recovery_check(f"{FAULTS[name].__name__.lower()} of {role} for {lasted:.0f} s")

    def health_check(self) -> None:
        self.assertFalse(self.load.problems, "\n".join(self.load.problems))
        self.assertIsNone(self.server.popen.poll(), "kube-apiserver has ended")

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        def checked() -> bool:
            self.health_check()
            return condition()

        self.eventually(what, checked)

    def writes(self) -> int:
        return sum(self.load.counts[kind] for kind in ("creates", "updates", "deletes"))

    def writes_wait(self) -> None:
        wanted = self.writes() + WRITES
        self.wait("writes succeed", lambda: self.writes() >= wanted)

    def recovery_check(self, after: str) -> None:
        """Everything that has been acknowledged is in a new list, and has reached the watches."""
        self.writes_wait()
        for resource in self.resources:
            acknowledged = dict(resource.ledger.acknowledged)
            version = resource.list_read().version
            self.wait(f"the watch of {resource.path} reaches version {version}",
                      lambda: resource.view.version >= version)
            resource.view.complete_check(resource.ledger, acknowledged)
        print(f"{time.monotonic() - self.began:5.0f} s: ok after {after}; {self.writes()} writes,",
              f"{self.load.counts['failed requests']} failed requests", flush=True)

    def counts_print(self) -> None:
        for counts in self.faults, self.load.counts:
            print(", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
        print(f"longest time without an acknowledged write: {self.load.longest_gap_s:.1f} s,",
              f"in {time.monotonic() - self.began:.0f} s", flush=True)
