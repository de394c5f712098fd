"""Nodes that restart elsewhere: all at new addresses at once, and one beside another cluster."""

import shutil
import subprocess
import unittest

from harness import (DRAXD, DraxTestCase, Node, cli_run, environment, ports_find, put_until_done,
                     wait_until)

FOUND_S = 30


class Rediscovery(DraxTestCase):
    def moved(self, nodes: list[Node], addresses: list[tuple[str, str]],
              copied: bool = False) -> None:
        """Restarts all nodes at new addresses, and tells them only those addresses."""
        put_until_done(nodes[0], "before", "1", 15)
        cluster = nodes[0].status()["cluster"]
        for node in nodes:
            node.stop()
        for node in nodes if copied else []:
            node.home = shutil.copytree(node.home, f"{node.home}-copy",
                                        ignore=shutil.ignore_patterns("*.ipc"))
        for node, pair in zip(nodes, addresses, strict=True):
            node.addr, node.raft_addr = pair
        for node in nodes:
            node.peers = [peer.addr for peer in nodes]
            node.start(wait=False)
        for node, pair in zip(nodes, addresses, strict=True):
            node.ready_wait(FOUND_S)
            status = node.status()
            self.assertEqual(status["cluster"], cluster)
            self.assertEqual((status["addr"], status["raft_addr"]), pair)
        put_until_done(nodes[1], "after", "2", 15)
        self.assertEqual(nodes[2].call("get", "before")["value"], b"1")

    def test_all_move_at_once(self) -> None:
        ports = iter(ports_find(10))
        addresses = [(f"127.0.0.1:{next(ports)}", f"127.0.0.1:{next(ports)}") for _ in range(5)]
        nodes = self.cluster(5).nodes
        self.moved(nodes, addresses)

        def all_entered() -> bool:
            members = nodes[0].call("member_list")["members"]
            return {(member["addr"], member["raft_addr"]) for member in members} == set(addresses)

        wait_until(all_entered, 30, "the log has all new addresses")

    def test_each_takes_the_address_of_the_next(self) -> None:
        nodes = self.cluster(3).nodes
        addresses = [(node.addr, node.raft_addr) for node in nodes]
        self.moved(nodes, addresses[1:] + addresses[:1])

    def test_copies_at_other_addresses_become_full_members(self) -> None:
        """Two of them have each other's addresses."""
        cluster = self.cluster(3)
        first, second, _ = nodes = cluster.nodes
        addr, raft_addr = (f"127.0.0.1:{port}" for port in ports_find(2))
        addresses = [(second.addr, second.raft_addr), (first.addr, first.raft_addr)]
        self.moved(nodes, [*addresses, (addr, raft_addr)], copied=True)
        for node in nodes:
            node.log_wait("was copied or restored")
            node.log_wait("votes normally again")
        survivor = cluster.followers()[0]
        cluster.leader().crash()
        put_until_done(survivor, "without one", "3", FOUND_S)

    def test_another_clusters_home(self) -> None:
        """The node stays in its cluster, and reports once that its --peer is in another."""
        stranger, alone = self.node("stranger"), self.node("alone")
        for node in (stranger, alone):
            node.call("put", "key", node.name)
        alone.peers = [stranger.addr]
        alone.restart()
        assert alone.process
        told = alone.process.line_wait(lambda line: stranger.addr in line and "warning" in line, 20)
        wait_until(lambda: stranger.addr in (alone.status()["problem"] or ""), 20, "its problem")
        for command in ("health", "doctor"):
            code, out, err = cli_run(command, endpoints=f"{stranger.addr},{alone.addr}")
            self.assertEqual(code, 1)
            self.assertIn("different clusters", " ".join((out.decode() + err).split()))
        for node in (stranger, alone):
            self.assertIn(str(node.status()["cluster"]), told)
        self.assertEqual(alone.call("get", "key")["value"], b"alone")


class RestoredOnEveryMember(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        source, path = self.node("source"), f"{self.directory()}/saved"
        source.call("put", "key", "saved")
        self.assertEqual(cli_run("snapshot", "save", path, endpoints=source.addr)[0], 0)
        self.first, self.second = nodes = [self.node(name, start=False) for name in ("m1", "m2")]
        for node in nodes:
            node.peers = [each.addr for each in nodes]
            restore = "snapshot", "restore", path, node.home, node.addr, node.raft_addr
            self.assertEqual(cli_run(*restore)[0], 0)
            node.start(wait=False)
        for node in nodes:
            wait_until(lambda: "separate" in (node.status()["problem"] or ""), 60, "its stop")
            self.fails("UNAVAILABLE", node.call, "put", "key", node.name)
            self.assertEqual(cli_run("health", "--all", endpoints=node.addr)[0], 1)

    def second_restart_after(self, command: str) -> None:
        self.second.stop()
        subprocess.run([DRAXD, command, "--home", self.second.home], env=environment(), check=True)
        self.second.start()

    def test_the_advice_leads_to_one_cluster(self) -> None:
        self.second_restart_after("set-aside")
        self.assertEqual(self.second.call("get", "key")["value"], b"saved")
        self.assertEqual(self.second.status()["cluster"], self.first.status()["cluster"])
        wait_until(lambda: "restored_alone" not in self.first.status(), 30, "a second voter")

    def test_only_a_confirmed_node_serves(self) -> None:
        self.second_restart_after("confirm-restore")
        self.second.log_wait("stays in cluster")
        self.second.call("put", "key", "confirmed")
        wait_until(lambda: self.first.status()["leader"] is None, 60, "the other node's stop")


if __name__ == "__main__":
    unittest.main()
