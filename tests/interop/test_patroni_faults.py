"""Patroni keeps its primary while the Drax leader is killed, frozen or cut off, whether or not
Patroni is connected to that node. It needs root."""

import time

from faults import Crash, Fault, Freeze, Isolation
from networked import NetworkTestCase
from postgres import TIMINGS, PatroniTestCase
from programs import fetch

LASTS_S = TIMINGS["ttl"] + TIMINGS["loop_wait"]  # so the lease expires unless it is renewed


class PatroniFaults(NetworkTestCase, PatroniTestCase):
    def test_the_primary_is_not_demoted(self) -> None:
        self.primary = self.member_start(0)
        self.role_wait(0, "primary")
        self.member_start(1)
        self.role_wait(1, "replica")
        self.sql_wait(0, "create table t (n int)", "CREATE")
        self.leader_key = self.leader_key_read()
        for fault_type in Crash, Freeze, Isolation:
            for connected in True, False:
                self.fault_check(fault_type, connected)
        self.sql_wait(0, "insert into t values (7)", "INSERT")
        self.sql_wait(1, "table t", "7")

        # Without a quorum it must be demoted, which shows that the test would notice a demotion.
        for node in self.drax.nodes[1:]:
            node.crash()
        self.eventually("the demotion", self.demotions)

    def fault_check(self, fault_type: type[Fault], connected: bool) -> None:
        endpoint = self.eventually("Patroni has chosen a node", self.endpoint)
        leader = next(node for node in self.drax.nodes if (node is endpoint) == connected)
        self.eventually(f"{leader.name} leads", lambda: self.leadership_move(leader))
        first_line, end = len(self.primary.lines()), time.monotonic() + LASTS_S
        with fault_type(self.arena, node=leader):
            while time.monotonic() < end:
                self.assertEqual(self.demotions(), [], "\n".join(self.primary.lines()[first_line:]))
                self.assertTrue(fetch(f"http://127.0.0.1:{self.rest_ports[0]}/primary").ok)
                time.sleep(0.5)
        self.assertEqual(self.leader_key_read(), self.leader_key)
        failures = [line for line in self.primary.lines()[first_line:]
                    if f"Request to server {leader.etcd_url} failed" in line]
        self.assertTrue(failures or not connected, "Patroni did not use the node")
        print(f"\n{fault_type.__name__} of the leader, {'' if connected else 'not '}connected:",
              f"{len(failures)} requests to it failed", end="", flush=True)

    def leader_key_read(self) -> tuple[bytes, int]:
        """The holder of Patroni's leader key, and the revision since which the key has existed."""
        pair = self.drax.leader().call("get", "/service/pg/leader", full=True)
        return pair["value"], pair["created"]
