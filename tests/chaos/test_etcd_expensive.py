"""etcd clients send expensive but legal calls to three nodes that have 512 MiB of memory each,
and then to three members and to a single member in the place of etcd.

No process may end, no client that reads its responses may be refused, and all results must be
right. A small put may be retried at each other node. The calls are in etcd_expensive.py.
The variables are those of test_expensive.py, and:

    DRAX_EXPENSIVE_SCALE     multiplies the numbers of keys and clients; 0.05 is a quick trial
"""

import collections
import itertools
import os
import random
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import etcd_expensive
from as_etcd import MembersTestCase
from etcd_bystander import Bystander
from etcd_harness import EtcdCluster, EtcdTestCase
from etcd_member import members_start
from grpc_client import GrpcClient
from harness import Process, log_tail
from meter import LIMIT_BYTES, MIB, Meter, memory_limit
from workload import SEED

SECONDS = float(os.environ.get("DRAX_EXPENSIVE_SECONDS", "20"))
KINDS = os.environ.get("DRAX_EXPENSIVE_KINDS", ",".join(etcd_expensive.KINDS)).split(",")
PARALLEL_BURSTS = 3
SAMPLE_S = 0.05
# The manual's sizing rule, 2 * (data + 1.5 * writes), for 1 GiB of data and 1 GiB of writes between
# two compactions. Under etcd's default of 2 GiB, the history gives way before the slowest watchers
# have read it.
QUOTA_BYTES = 5 << 30


class Running(NamedTuple):
    kind: str
    process: Process
    revision: int  # the burst needs no older one


def schedule(deadline: float) -> Iterator[tuple[str, str]]:
    """The kind and the seed of each burst. A round has each kind once."""
    for number in itertools.count():
        for kind in random.Random(f"{SEED} {number}").sample(KINDS, len(KINDS)):
            if number > 0 and time.monotonic() > deadline:
                return
            yield kind, f"{SEED}-{number}-{kind}"


class EtcdExpensive(EtcdTestCase):
    def nodes_start(self) -> list[Any]:
        cluster = self.own(EtcdCluster(3))
        memory_limit(self, cluster.nodes)
        return list(cluster.start().nodes)

    def setUp(self) -> None:
        super().setUp()
        self.assertEqual(set(KINDS) - set(etcd_expensive.KINDS), set(), "unknown kinds")
        nodes = self.nodes_start()
        self.meter = Meter(nodes)
        self.grpc = GrpcClient(self, nodes[0])
        for directory in etcd_expensive.STOCK:
            directory.fill(self.grpc)
        self.bystander = Bystander(self, nodes, retries=len(nodes) - 1)
        self.running: list[Running] = []
        self.seconds: dict[str, list[float]] = collections.defaultdict(list)  # of each burst
        self.failures: list[str] = []
        self.compacted = 0

    def burst_start(self, kind: str, seed: str) -> None:
        revision = self.bystander.revision()
        addrs = [node.etcd for node in self.nodes]
        process = Process([sys.executable, "-B", etcd_expensive.__file__, kind, seed, *addrs],
                          {"DRAX_EXPENSIVE_SCALE": str(etcd_expensive.SCALE)})
        self.addCleanup(process.close)
        self.running.append(Running(kind, process, revision))

    def burst_end(self, burst: Running) -> None:
        self.running.remove(burst)
        self.seconds[burst.kind].append(time.monotonic() - burst.process.started)
        burst.process.close()
        if burst.process.wait(0):
            beside = ", ".join(other.kind for other in self.running)
            self.failures.append(burst.kind)
            print(f"{burst.kind} failed beside {beside}:\n{log_tail(burst.process.log, 12)}\n")

    def compact(self) -> None:
        """Without this, ten minutes of history would take tens of gigabytes."""
        revision = min([self.bystander.revision(), *(burst.revision for burst in self.running)])
        if revision > self.compacted:
            self.grpc.call("Compact", revision=revision)
            self.compacted = revision

    def bursts_run(self) -> None:
        """Until the time is up. After a failure, only the first round is finished."""
        bursts = schedule(time.monotonic() + SECONDS)
        for started in itertools.count():
            failed = self.failures or self.bystander.failures or self.meter.ended
            following = None if failed and started >= len(KINDS) else next(bursts, None)
            while len(self.running) >= (PARALLEL_BURSTS if following else 1):
                time.sleep(SAMPLE_S)
                self.meter.sample()
                for burst in [b for b in self.running if b.process.popen.poll() is not None]:
                    self.burst_end(burst)
            if not following:
                return
            if not failed:
                self.compact()
            self.burst_start(*following)

    def test_no_process_ends_and_no_call_is_refused(self) -> None:
        print(f"DRAX_TEST_SEED={SEED}, {LIMIT_BYTES // MIB} MiB for each node", flush=True)
        self.bursts_run()
        print(f"{'kind':20} {'bursts':>6} {'failed':>6} {'longest':>9}")
        for kind, seconds in sorted(self.seconds.items()):
            print(f"{kind:20} {len(seconds):6} {self.failures.count(kind):6} {max(seconds):7.1f} s")
        self.bystander.stop()
        print(*map(self.meter.peaks_text, self.meter.peaks), sep="\n")
        self.meter.check(self)
        self.bystander.check()
        self.assertEqual(self.failures, [], "bursts failed")


class ThreeAsEtcd(EtcdExpensive, MembersTestCase):
    COUNT = 3

    def nodes_start(self) -> list[Any]:
        members = self.several(self.COUNT, flags=[f"--quota-backend-bytes={QUOTA_BYTES}"])
        memory_limit(self, members)
        members_start(members)
        return members


class OneAsEtcd(ThreeAsEtcd):
    COUNT = 1
