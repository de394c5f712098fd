"""Fleets on the networks that containers commonly have, with the same settings on all instances."""

import contextlib
import random
import time
from pathlib import Path

import kernel
import network
from fleet import NAME, PORT, Fleet, Instance
from harness import DraxTestCase

SLOW_LOOKUP_S = 13  # a dead first name server, and three search domains


class Keyed(Instance):
    """Its answers for the name are the test's, and not the fleet's."""

    answers: list[str] = []

    def resolve(self, numbers: list[str]) -> None:
        super().resolve(self.answers)


class Networks(DraxTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        network.enter()
        Path("/proc/sys/net/ipv6/conf/all/forwarding").write_text("1", encoding="ascii")
        Path("/proc/sys/net/ipv6/conf/default/accept_dad").write_text("0", encoding="ascii")

    def setUp(self) -> None:
        super().setUp()
        self.fleet = self.enterContext(contextlib.closing(Fleet(3, random.Random(), hosts=4)))
        self.fleet.key_give()

    def network_add(self, prefix: str, bits: int) -> list[str]:
        """Gives each host a further address, and returns those. {} in `prefix` is the host."""
        for host in range(4):
            inside, router = [*self.fleet.network.prefix(host), "ip"], f"{prefix.format(host)}1"
            flags = ["nodad"] if ":" in prefix else []
            own = f"{prefix.format(host)}2"
            kernel.command("ip", "address", "add", f"{router}/{bits}", "dev", f"host{host}", *flags)
            kernel.command(*inside, "address", "add", f"{own}/{bits}", "dev", "eth0", *flags)
            kernel.command(*inside, "route", "add", f"{prefix.format(0)}0/{bits - 8}", "via",
                           router, "src", own)
        return [f"{prefix.format(host)}2" for host in range(4)]

    def hosts(self, count: int) -> list[str]:
        return [self.fleet.network.host(host) for host in range(count)]

    def launch(self, count: int, answers: list[str], **settings: str) -> list[Instance]:
        Keyed.answers = answers
        self.fleet.settings |= settings
        return self.fleet.launch([self.fleet.create("python", Keyed) for _ in range(count)])

    def members_expect(self, hosts: list[str]) -> None:
        members = self.fleet.settled_wait()["members"]
        self.assertCountEqual([each["addr"] for each in members], [f"{n}:{PORT}" for n in hosts])

    def test_instances_on_two_networks_count_once(self) -> None:
        back = self.network_add("10.88.{}.", 24)
        two = self.launch(2, self.hosts(2) + back[:2])
        self.fleet.wait(lambda: any(f"{NAME}:{PORT} has 2" in line for line in two[0].log),
                        "the founder to count two nodes")
        self.launch(1, self.hosts(3) + back[:3])
        self.members_expect(self.hosts(3))
        self.launch(1, self.hosts(4) + back)
        self.members_expect(self.hosts(4))

    def test_the_ipv4_wildcard_listens_on_a_network_with_only_ipv6(self) -> None:
        six = self.network_add("2001:db8:0:{}::", 64)[:3]
        self.launch(3, [each.replace(":0:0::", "::") for each in six], addr=f"0.0.0.0:{PORT}")
        self.members_expect(["[2001:db8::2]", *(f"[{each}]" for each in six[1:])])

    def test_addr_can_be_a_name_with_only_ipv6(self) -> None:
        self.network_add("2001:db8:0:{}::", 64)
        self.fleet.settings = {"key": self.fleet.settings["key"]}
        (alone,) = self.launch(1, ["2001:db8::2"], addr=f"{NAME}:{PORT}")
        self.fleet.wait(alone.probe, "the node to listen")

    def test_each_instance_finds_itself_in_a_list(self) -> None:
        self.launch(3, [], peer=",".join(f"{host}:{PORT}" for host in self.hosts(3)))
        self.members_expect(self.hosts(3))

    def test_a_member_restarts_and_returns_while_the_name_does_not_resolve(self) -> None:
        instances = self.launch(4, self.hosts(4))
        self.members_expect(self.hosts(4))
        Keyed.answers = []
        self.fleet.stop(instances[3:])
        self.members_expect(self.hosts(3))
        self.fleet.place(instances[3], 3)
        self.fleet.start(instances[3])
        self.members_expect(self.hosts(4))

    def test_a_start_waits_for_a_slow_lookup(self) -> None:
        Keyed.answers = self.hosts(1)
        self.fleet.settings["start_wait"] = "0"
        slow = self.fleet.create("python", Keyed)
        Path(slow.base, "slow").write_text(str(SLOW_LOOKUP_S), encoding="ascii")
        begin = time.monotonic()
        self.fleet.launch([slow])
        self.fleet.wait(slow.probe, "the start to end")
        self.assertGreater(time.monotonic() - begin, SLOW_LOOKUP_S)
