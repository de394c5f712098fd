"""A rolling deploy replaces a fleet of the release in DRAX_RELEASED with the present build, and
another one takes it back. The fleet is full, so it has a client instance, and a spare is dead when
the leadership passes to the other release. No call may fail at an instance before it is stopped.

It needs a process of its own, because it enters a network namespace."""

import contextlib
import random
import signal
import unittest
from pathlib import Path

import network
from embedded_host import LIBRARIES
from fleet import MEMBERS_MAX, STATUS_S, TOP, Fleet, Instance, member_ids, output
from harness import DraxTestCase
from test_rolling import NEWEST, RELEASED, old_store_unpack, released_version
from wire import NoAnswer, RpcError

VOTERS = 3
SIZE = MEMBERS_MAX + 2  # one client instance remains even if another takes the dead spare's place
RELEASED_LIBRARIES = ":".join(str(Path(RELEASED).parent / name) for name in ("actors", "cli"))


def setUpModule() -> None:
    network.enter()


class Caller(Instance):
    """Runs caller.c."""

    released = False

    def said(self, word: str) -> list[str]:
        return [line for line in self.process.lines() if line.startswith(f"{word} ")]

    def probe(self) -> bool:
        return bool(self.said("round"))

    def argv(self, *_: str) -> list[str]:
        program, _socket, *settings = super().argv()
        return [program, self.name, *settings]

    def standing(self) -> str:
        with contextlib.suppress(RpcError, NoAnswer):
            status = self.status(STATUS_S)
            return str("leader" if status["role"] == "leader" else status["standing"])
        return ""


class Deploy(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.fleet = Fleet(VOTERS, random.Random(0), hosts=SIZE + 5)
        self.addCleanup(self.fleet.close)
        self.nodes = self.fleet.instances  # a failure prints their logs
        self.fleet.meanwhile = self.calls_check
        self.program = f"{self.fleet.folder}/caller"
        output("cc", "-std=c23", "-D_GNU_SOURCE", Path(__file__).with_name("caller.c"),
               "-o", self.program, f"-I{TOP}/include", *(f"-L{each.parent}" for each in LIBRARIES),
               "-ldrax_node", "-ldrax")

    def callers(self) -> list[Caller]:
        return [each for each in self.fleet.running if isinstance(each, Caller)]

    def calls_check(self) -> None:
        for caller in self.callers():
            self.assertEqual(caller.said("failed"), [], caller.name)

    def create(self, count: int, released: bool) -> list[Instance]:
        created = [self.fleet.create("draxd", Caller) for _ in range(count)]
        for caller in created:
            assert isinstance(caller, Caller)
            caller.command, caller.released = [self.program], released
            if released:
                caller.env["LD_LIBRARY_PATH"] = RELEASED_LIBRARIES
        return created

    def launch(self, instances: list[Instance]) -> None:
        self.fleet.launch(instances)
        self.fleet.wait(lambda: all(each.probe() for each in instances), "the first rounds", 0.02)

    def progress_wait(self) -> None:
        goals = {caller: len(caller.said("round")) + 2 for caller in self.callers()}
        self.fleet.wait(lambda: all(len(each.said("round")) >= goals[each] for each in goals),
                        "a whole round at every instance")

    def settled_wait(self) -> dict[str, list[Caller]]:
        """Returns the instances by their standing, once they fill the cluster."""
        wanted = {"leader": 1, "voter": VOTERS - 1, "spare": MEMBERS_MAX - VOTERS,
                  "client": SIZE - MEMBERS_MAX}

        def settled() -> dict[str, list[Caller]]:
            found: dict[str, list[Caller]] = {}
            for caller in self.callers():
                found.setdefault(caller.standing(), []).append(caller)
            return found if {name: len(found[name]) for name in found} == wanted else {}
        return self.fleet.wait(settled, f"{wanted}")

    def replace(self, callers: list[Caller], released: bool) -> None:
        """Each new instance has a new address and an empty disk."""
        self.launch(self.create(len(callers), released))
        self.calls_check()
        self.fleet.stop(callers)
        self.fleet.stopped_wait()
        for caller in callers:
            self.fleet.delete(caller)

    def deploy(self, released: bool, level: int) -> None:
        """`level` is the cluster version before. The voters go last, so it stays until then."""
        fleet = self.fleet
        found = self.settled_wait()
        dead, *spares = found["spare"]
        # Four at a time, which is about the quarter that Kubernetes takes by default.
        others = found["client"][1:] + spares
        for at in range(0, len(others), 4):
            self.replace(others[at:at + 4], released)
        self.settled_wait()
        self.assertEqual(found["leader"][0].status()["level"], level)

        dead_id = dead.status()["node"]
        self.calls_check()
        fleet.stop([dead], signal.SIGKILL)
        fleet.stopped_wait()
        while (leader := fleet.wait(self.leaders, "a leader")[0]).released != released:
            self.replace([leader], released)
        fleet.wait(lambda: leader.status()["level"] == NEWEST, f"cluster version {NEWEST}", 0.02)
        self.assertIn(dead_id, member_ids(leader.status()))
        self.assertIn("client", [caller.standing() for caller in self.callers()])
        self.progress_wait()

        fleet.delete(dead)
        with contextlib.suppress(RpcError):  # this only saves the leader's wait of 10 s
            leader.call("member_remove", dead_id)
        self.launch(self.create(1, released))
        for caller in self.callers():
            if caller.released != released:
                self.replace([caller], released)
        self.settled_wait()
        self.progress_wait()
        versions = {caller.status()["version"] for caller in self.callers()}
        self.assertEqual(len(versions), 1)
        self.assertEqual(released_version() in versions, released)
        self.assertEqual(fleet.overdue, 0)

    def leaders(self) -> list[Caller]:
        return [caller for caller in self.callers() if caller.standing() == "leader"]

    def there_and_back(self, first: list[Instance], level: int) -> None:
        self.launch(first)
        self.launch(self.create(SIZE - len(first), True))
        self.deploy(False, level)
        self.deploy(True, NEWEST)

    def test_from_cluster_version_5(self) -> None:
        first = self.create(VOTERS, True)
        old_store_unpack(first[0].home)
        self.there_and_back(first, NEWEST - 1)

    def test_from_cluster_version_6(self) -> None:
        self.there_and_back(self.create(VOTERS, True), NEWEST)


if __name__ == "__main__":
    unittest.main()
