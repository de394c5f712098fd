"""Three machines, each started by the very same line: `draxd --peer A,B,C`."""

import shutil

import network
from harness import DRAXD, DraxTestCase, Node, put_until_done

PORT = 2380
FOUNDED_S = 20  # on a busy machine; less than the power-loss wait


def setUpModule() -> None:
    network.enter()


class Machine(Node):
    """A node that gets only the list, and --home because all nodes share one file system."""

    def argv(self, *command: str) -> list[str]:
        return [DRAXD, *command, "--home", self.home, "--peer", ",".join(self.peers)]


class SameLine(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        hosts = network.Network(3)
        self.addCleanup(hosts.close)
        for number in range(3):
            machine = Machine(f"node{number}", **hosts.place(number))
            self.addCleanup(machine.close)
            machine.addr = f"{hosts.host(number)}:{PORT}"
            self.nodes.append(machine)
        for machine in self.nodes:
            machine.peers = [other.addr for other in self.nodes]

    def start(self, machines: list[Node]) -> None:
        for machine in machines:
            machine.start(wait=False)
        for machine in machines:
            machine.ready_wait(FOUNDED_S)

    def test_one_cluster_then_and_later(self) -> None:
        self.start(self.nodes)
        status = self.nodes[0].status()
        self.assertEqual(sorted(member["addr"] for member in status["members"]),
                         sorted(machine.addr for machine in self.nodes))
        put_until_done(self.nodes[1], "key", "value", FOUNDED_S)
        for machine in self.nodes:
            machine.crash()
        shutil.rmtree(self.nodes[0].home)
        self.start(self.nodes[::-1])
        self.assertEqual({machine.status()["cluster"] for machine in self.nodes},
                         {status["cluster"]})
        self.assertEqual(self.nodes[0].call("get", "key")["value"], b"value")
