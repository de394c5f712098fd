"""A fleet of C programs that is larger than its cluster, behind a real name server.

    DRAX_FLEET_INSTANCES  default: 20; with more than 30, the name needs DNS over TCP
    DRAX_FLEET_LOGS       a folder for the instances' logs
"""

import contextlib
import itertools
import os
import time

import network
from crowd import Busy, Crowd
from fleet import MEMBERS_MAX
from harness import DraxTestCase

INSTANCES = int(os.environ.get("DRAX_FLEET_INSTANCES", "20"))
SURGE = INSTANCES // 4  # as in a Deployment of Kubernetes
WRITES_PER_S = 40  # of all instances together


class LargeFleet(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        network.enter()
        self.crowd = self.enterContext(contextlib.closing(Crowd(1000 * INSTANCES // WRITES_PER_S)))
        self.clusters: set[int] = set()
        self.begin = time.monotonic()

    def settled_wait(self, step: str) -> dict[str, list[Busy]]:
        self.crowd.stopped_wait()
        found = self.crowd.settled_wait(min(MEMBERS_MAX, len(self.crowd.running)))
        for each in self.crowd.running:
            status = each.status()
            self.clusters.add(status.get("client_of", status)["cluster"])
        self.assertEqual(len(self.clusters), 1)
        failed = sum(len(each.said("failed")) for each in self.crowd.running)
        print(f"{step}: over after {time.monotonic() - self.begin:.0f} s; {failed} writes of the "
              f"{len(self.crowd.running)} running instances have failed", flush=True)
        return found

    def deploy(self) -> None:
        old = list(self.crowd.running)
        for at in range(0, len(old), SURGE):
            self.crowd.served_wait(self.crowd.start(len(old[at:at + SURGE])))
            self.crowd.stop(old[at:at + SURGE])

    def history_check(self) -> None:
        written = {key for each in self.crowd.all for key, in each.said("wrote")}
        stored = {pair["key"] for pair in self.crowd.running[0].cli("export", "written/")}
        self.assertEqual(written - stored, set())
        holds = sorted([int(word) for word in words]
                       for each in self.crowd.all for words in each.said("held"))
        for (token, _, until), (later, since, _) in itertools.pairwise(holds):
            self.assertTrue(token < later and until < since, f"locks {token} and {later} overlap")
        print(f"{len(written)} acknowledged writes, {len(holds)} grants of the lock")

    def test_a_first_deploy_a_rolling_deploy_and_a_scale_in_that_stops_all_members(self) -> None:
        self.crowd.served_wait(self.crowd.start(INSTANCES))
        self.settled_wait("first deploy")
        self.deploy()
        survivors = self.settled_wait("rolling deploy")["client"][:3]
        self.crowd.stop([each for each in self.crowd.running if each not in survivors])
        self.settled_wait("scale-in")
        before = {(each, word): len(each.said(word))
                  for each in survivors for word in ("wrote", "held")}
        self.crowd.wait(lambda: all(each.said(word)[at:] for (each, word), at in before.items()),
                        "a write and a lock of each survivor")
        self.history_check()
