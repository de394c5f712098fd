"""A random orchestrator deploys, scales and breaks a fleet that has `voters` and one name.

Meanwhile, clients write and hold a lock through the instances. Their history must be linearizable,
and there must be only one cluster. After each step, N members vote and all instances are ready,
although nobody ever removes a member.

    DRAX_FLEET_SECONDS   no step begins later, but each kind of step happens once; default: 60
    DRAX_FLEET_LANGUAGE  python or go; default: each instance is one or the other
    DRAX_FLEET_LISTENER  if set, all instances are in Go, and use their own listener and dialer
    DRAX_FLEET_VOTERS    default: 3, but 5 for a quarter of the seeds
    DRAX_FLEET_MB        data that is stored before the first step; default: 0
    DRAX_FLEET_LOGS      a folder for the whole logs; a failure prints only their last lines
    DRAX_TEST_SEED       repeats the settings and the kinds of steps, but not the timing

Nothing may cost the quorum for good, and nobody rescues the fleet. An instance that is replaced or
scaled away never starts again, so its disk is lost. Any number of instances get SIGTERM at once,
but only a minority of the voters are killed and replaced at once.
"""

import collections
import datetime
import math
import os
import random
import signal
import time
import unittest
from collections.abc import Callable, Iterator

import network
import partitions
from fleet import GRACE_S, MEMBERS_MAX, PORT, Instance, voter_ids
from fleet_load import UNSERVED, FleetTestCase
from wire import NoAnswer, RpcError
from workload import SEED

SECONDS = float(os.environ.get("DRAX_FLEET_SECONDS", "60"))
LISTENER = "DRAX_FLEET_LISTENER" in os.environ
LANGUAGES = ["go"] if LISTENER else os.environ.get("DRAX_FLEET_LANGUAGE", "python,go").split(",")
VOTERS = int(os.environ.get("DRAX_FLEET_VOTERS", random.Random(SEED).choice([3, 3, 3, 5])))
DATA_MB = int(os.environ.get("DRAX_FLEET_MB", "0"))

SIZE_MAX = 12
NAME_LAG_S = 2
SHORT_FAULT_S, LONG_FAULT_S = 4, 13  # the leader removes a learner that is silent for 10 s
DOCKER_GRACE_S = 10
SLOW_STOP_S = 60  # a whole fleet needs up to two stop-waits
VALUE_BYTES, VALUES_PER_TXN = 4000, 125


def setUpModule() -> None:
    network.enter()


class Orchestrator(FleetTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.counts: collections.Counter[str] = collections.Counter()
        self.fleet_new(VOTERS, NAME_LAG_S).patience_s += DATA_MB  # a second for each MB
        if self.random.random() < 0.75:
            self.fleet.key_give()
        if LISTENER:
            self.fleet.settings["listen"] = f":{PORT}"
        for language in LANGUAGES:
            self.fleet.command(language)  # compiles it
        self.addCleanup(self.counts_print)

    def test_random_steps(self) -> None:
        fleet = self.fleet
        self.say(f"{' and '.join(LANGUAGES)}, with {fleet.settings}")
        fleet.launch([self.create() for _ in range(VOTERS + self.random.randrange(3))])
        self.status = fleet.settled_wait()
        self.preload()
        if self.random.random() < 0.5:
            fleet.settings["existing"] = "on"
        self.clients_start()
        self.end = time.monotonic() + SECONDS
        for step in self.steps():
            self.counts["steps"] += 1
            step()
            self.settle()
        self.clients_end()
        self.assertGreater(self.counts["seats moved"], 0)
        stored = fleet.wait(self.preloaded_range, "a count of the preloaded values")["count"]
        self.assertEqual(stored, self.counts["preloaded values"])

    def preloaded_range(self) -> dict[str, int]:
        """Empty if an election has interrupted the read, which a busy machine can cause."""
        with self.fleet.running[0].client() as client:
            try:
                return dict(client.call("range", "data/", "data0", count_only=True, timeout=60))
            except RpcError as error:
                if error.code not in UNSERVED:
                    raise
                return {}

    def steps(self) -> Iterator[Callable[[], None]]:
        chance = random.Random(f"{SEED} steps")
        kinds = [self.deploy, self.replace, self.scale, self.dip, self.kill, self.pause,
                 self.holder_pause, self.partition, self.full_stop]
        yield from chance.sample(kinds, len(kinds))
        while time.monotonic() < self.end:
            yield chance.choice([*kinds, self.deploy, self.replace, self.scale, self.kill])

    def settle(self) -> None:
        status = self.fleet.settled_wait()
        self.progress_wait(5)
        self.assertEqual(self.fleet.overdue, 0, "a stop has outlasted its grace period")
        self.counts["seats moved"] += len(voter_ids(status) - voter_ids(self.status))
        self.status = status
        for instance in self.ended():
            self.fleet.delete(instance)

    # ---- steps ----

    def deploy(self) -> None:
        """Replaces the instances as Kubernetes does. When the time is over, it ends early, but not
        before it has replaced a voter."""
        fleet, size = self.fleet, len(self.fleet.running)
        kind, number, surge, unavailable = self.random.choice([
            *[("default deploys", signal.SIGTERM, math.ceil(size / 4), size // 4)] * 3,
            ("deploys without a surge", signal.SIGTERM, 0, 1),
            ("deploys that start all first", signal.SIGTERM, size, 0),
            ("deploys that kill", signal.SIGKILL, 1, 0)])
        self.note(kind, fleet.running)
        old = self.random.sample(fleet.running, size)
        new: list[Instance] = []
        replaced = 0

        def roll() -> bool:
            """Starts and stops what it may. Returns whether an instance was stopped."""
            while (len(new) < size and len(fleet.running) < size + surge
                   and len(fleet.running + fleet.stopping) < MEMBERS_MAX):
                new.append(self.start(self.create()))
            if len(old) + sum(map(fleet.is_ready, new)) <= size - unavailable:
                return False
            fleet.stop([old.pop()], number)
            return True

        while old and (time.monotonic() < self.end or replaced < VOTERS
                       or voter_ids(self.status) <= {each.id for each in old}):
            fleet.wait(roll, "a new instance to be ready")
            replaced += 1
        fleet.wait(lambda: all(map(fleet.is_ready, new)), "the new instances to be ready")
        self.resize(size)

    def replace(self) -> None:
        """Any instances are stopped at once, often all, as by `kubectl delete pod` or a drain."""
        fleet, size = self.fleet, len(self.fleet.running)
        voters = [fleet.instance(each) for each in sorted(voter_ids(self.status))]
        some = self.random.sample(fleet.running, self.random.randint(2, size))
        victims = self.random.choice([fleet.running, voters, some, some])
        fleet.lists_stopping = self.random.random() < 0.75
        self.note("replacements at once", victims, "" if fleet.lists_stopping else "unlisted")
        fleet.stop(victims)
        fleet.sleep(self.random.choice([0, self.random.uniform(0, SHORT_FAULT_S)]))
        while len(fleet.running) < size:
            fleet.wait(lambda: len(fleet.running + fleet.stopping) < MEMBERS_MAX, "room")
            self.start(self.create())
        fleet.stopped_wait()
        fleet.lists_stopping = True

    def dip(self) -> None:
        """Scales to one instance, which pauses, and back."""
        fleet, size = self.fleet, len(self.fleet.running)
        survivor = self.victims()[0]
        self.note("dips to one", [survivor])
        fleet.stop([each for each in fleet.running if each is not survivor])
        fleet.stopped_wait()
        fleet.wait(lambda: (status := fleet.leader_status()) and len(voter_ids(status)) == 1,
                   f"{survivor.name} to lead alone")
        self.fails("UNAVAILABLE", survivor.call, "put", "paused", "1", timeout=GRACE_S)
        self.resize(size)

    def scale(self) -> None:
        sizes = [size for size in range(VOTERS, SIZE_MAX + 1) if size != len(self.fleet.running)]
        (size,) = self.random.choices(sizes, [1 / size ** 2 for size in sizes])
        self.note("scalings out" if size > len(self.fleet.running) else "scalings in", detail=size)
        self.resize(size)

    def kill(self) -> None:
        """Any number of instances are killed, but only a minority of N lose their disks."""
        fleet, victims = self.fleet, self.victims()
        lost = victims[:self.random.randint(0, VOTERS // 2)]
        self.note("kills", victims, f"lost: {[each.name for each in lost]}")
        self.counts["lost disks"] += len(lost)
        if self.random.random() < 0.5:  # their machines go silent, and reset no connection
            hosts = [each.host for each in fleet.running if each not in victims]
            fleet.network.cut_between([each.host for each in victims], hosts)
        fleet.stop(victims, signal.SIGKILL)
        fleet.sleep(self.fault_s())
        fleet.network.heal()
        self.restart([self.create() if each in lost else each for each in victims])

    def pause(self) -> None:
        victims = self.victims()
        self.note("pauses", victims)
        for instance in victims:
            instance.kill(number=signal.SIGSTOP)
        self.fleet.sleep(self.fault_s())
        for instance in victims:
            instance.kill(number=signal.SIGCONT)

    def holder_pause(self) -> None:
        """The holder's next write arrives after those of its successor, and must be refused."""
        fleet = self.fleet
        (holder, *_) = fleet.wait(lambda: [*filter(None, (each.holder for each in self.lockers))],
                                  "a holder of the lock")
        self.note("pauses of the lock's holder", [holder])
        holder.kill(number=signal.SIGSTOP)
        # The other lockers may be waiting in the same instance, so there may be no successor.
        written, end = self.fenced_count(), time.monotonic() + LONG_FAULT_S
        fleet.wait(lambda: self.fenced_count() > written + 1 or time.monotonic() > end, "the end")
        holder.kill(number=signal.SIGCONT)

    def partition(self) -> None:
        fleet, kind = self.fleet, self.random.choice(sorted(partitions.KINDS))
        centre = self.victims()[0]
        self.note("partitions", [centre], kind)
        hosts = [each.host for each in fleet.running]
        cuts = partitions.KINDS[kind](len(hosts), hosts.index(centre.host), self.random)
        for source, target in cuts:
            fleet.network.cut(hosts[source], hosts[target])
        if len(hosts) < SIZE_MAX and self.random.random() < 0.25:
            self.start(self.create())  # it reaches all sides
        fleet.sleep(self.fault_s())
        fleet.network.heal()

    def full_stop(self) -> None:
        fleet = self.fleet
        instances = self.random.sample(fleet.running, len(fleet.running))
        slow = ["at once", "one by one"] if time.monotonic() + SLOW_STOP_S < self.end else []
        how = self.random.choice(["as Docker does", "by kills", *slow])
        self.note("full stops", detail=how)
        for instance in instances:
            fleet.stop([instance], signal.SIGKILL if how == "by kills" else signal.SIGTERM,
                       DOCKER_GRACE_S if how == "as Docker does" else GRACE_S)
            if how == "one by one":
                fleet.stopped_wait()
        self.restart(instances)
        if how == "as Docker does":
            fleet.overdue = 0

    # ---- parts of steps ----

    def create(self) -> Instance:
        self.counts["instances"] += 1
        return self.fleet.create(self.random.choice(LANGUAGES))

    def start(self, instance: Instance, host: int | None = None) -> Instance:
        """By default, it often gets the address that another instance has just given up."""
        fleet = self.fleet
        if host is None and self.random.random() < 0.4:
            host = fleet.free[-1]
        fleet.place(instance, host)
        others = [each for each in fleet.instances if each is not instance]
        self.counts["reused addresses"] += any(each.host == instance.host for each in others)
        fleet.start(instance)
        return instance

    def restart(self, instances: list[Instance]) -> None:
        """Starts them one after another. Either all keep their addresses, or none has to."""
        self.fleet.stopped_wait()
        kept = self.random.random() < 0.5
        for instance in self.random.sample(instances, len(instances)):
            self.start(instance, instance.host if kept and instance.host in self.fleet.free
                       else None)
            self.fleet.sleep(self.random.choice([0, 0, 0.5]))

    def resize(self, size: int) -> None:
        fleet = self.fleet
        fleet.stop(self.random.sample(fleet.running, max(0, len(fleet.running) - size)))
        fleet.stopped_wait()
        while len(fleet.running) < size:
            self.start(self.create())

    def victims(self) -> list[Instance]:
        """Mostly one or two. The first is often the leader, or at least a voter."""
        running = self.fleet.running
        voters = [self.fleet.instance(each) for each in sorted(voter_ids(self.status))]
        leader = self.fleet.instance(self.status["node"])
        first = self.random.choice(self.random.choice([[leader], voters, running]))
        others = [each for each in running if each is not first]
        count = self.random.choice([0, 0, 1, self.random.randrange(len(running))])
        return [first, *self.random.sample(others, count)]

    def fault_s(self) -> float:
        if self.random.random() < 0.1:
            return LONG_FAULT_S
        return self.random.uniform(0, SHORT_FAULT_S)

    def ended(self) -> list[Instance]:
        fleet = self.fleet
        return [each for each in fleet.instances if each not in fleet.running + fleet.stopping]

    def preload(self) -> None:
        """Random bytes, so that they cannot be compressed."""
        def stored() -> bool:
            puts = [["put", [f"data/{first + at:09}", os.urandom(VALUE_BYTES)]]
                    for at in range(VALUES_PER_TXN)]
            try:
                return bool(self.fleet.instance(self.status["node"]).call("txn", [], puts, []))
            except (RpcError, NoAnswer) as error:
                self.assertIn(getattr(error, "code", "TIMEOUT"), UNSERVED)
                return False

        for first in range(0, DATA_MB * 1_000_000 // VALUE_BYTES, VALUES_PER_TXN):
            self.fleet.wait(stored, "a write of the data")
            self.counts["preloaded values"] += VALUES_PER_TXN

    # ---- output ----

    def say(self, text: str) -> None:
        now = datetime.datetime.now(datetime.timezone.utc)
        print(f"{now:%H:%M:%S.%f}"[:-3], text, flush=True)

    def note(self, kind: str, instances: list[Instance] | None = None, detail: object = "") -> None:
        """Counts a step, and prints it. A voter is marked with *, and the leader with **."""
        self.counts[kind] += 1
        voters, leader = voter_ids(self.status), self.status["node"]
        names = [each.name + "*" * ((each.id in voters) + (each.id == leader))
                 for each in instances or []]
        self.say(f"{len(self.fleet.running)} run; {kind}: {' '.join([*names, str(detail)])}")

    def counts_print(self) -> None:
        counts = ", ".join(f"{count} {kind}" for kind, count in sorted(self.counts.items()))
        print(f"DRAX_TEST_SEED={SEED}, {VOTERS} voters: {counts}", flush=True)


if __name__ == "__main__":
    unittest.main()
