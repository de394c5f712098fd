"""Each member's etcd URL is replicated, and follows the member's settings."""

import os
from typing import Any

from etcd_harness import EtcdTestCase, call
from harness import Node, cli_run, wait_until
from wire import RpcError


def urls_wait(node: Node, expected: dict[str, str | None]) -> None:
    """`expected` maps the members' client addresses to their URLs."""

    def listed() -> bool:
        try:
            members = node.call("member_list")["members"]
        except RpcError as error:  # during an election
            assert error.code in ("UNAVAILABLE", "TIMEOUT"), error
            return False
        return {member["addr"]: member.get("etcd_url") for member in members} == expected

    wait_until(listed, 60, f"the URLs {expected}", 0.1)


class MemberUrls(EtcdTestCase):
    def test_they_follow_the_settings_and_outlive_their_node(self) -> None:
        nodes = self.etcd_cluster(3).nodes
        first, second, third = nodes
        urls = {node.addr: node.etcd_url for node in nodes}
        urls_wait(third, urls)
        listed = call(third, "cluster/member/list")["members"]
        self.assertCountEqual([member["clientURLs"][0] for member in listed], urls.values())

        second.flags += ["--etcd-advertise", "outside.test:2379"]
        second.tls = True
        second.restart()
        third.etcd = ""
        third.restart()
        urls.update({second.addr: "https://outside.test:2379", third.addr: None})
        urls_wait(first, urls)
        marker = os.path.join(third.home, "run/etcd.advertised")
        wait_until(lambda: not os.path.exists(marker), 30, "the end of the withdrawal")
        first.crash()
        urls_wait(third, urls)

    def test_a_node_without_a_quorum_lists_them_also_after_a_restart(self) -> None:
        nodes = self.etcd_cluster(3).nodes
        node, *others = nodes
        urls = {each.addr: each.etcd_url for each in nodes}
        urls_wait(node, urls)
        for other in others:
            other.crash()

        def members() -> Any:
            try:
                return call(node, "cluster/member/list")["members"]
            except ConnectionError:
                return None

        for end in node.crash, node.stop:
            end()
            node.start(wait=False)
            listed = wait_until(members, 30, "the port")
            self.assertCountEqual([url for each in listed for url in each.get("clientURLs", [])],
                                  urls.values())

    def test_nodes_that_bootstrap_together_publish_them_at_once(self) -> None:
        """Their gateways can be ready just before they know the cluster version."""
        nodes = [self.etcd_node(f"node{number}", start=False) for number in range(3)]
        for node in nodes:
            node.peers = [each.addr for each in nodes]
            node.start(wait=False)
        for node in nodes:
            node.ready_wait()
            self.assertNotIn("cluster yet: the node is starting", "\n".join(node.log))
        urls_wait(nodes[0], {node.addr: node.etcd_url for node in nodes})

    def test_a_node_that_bootstraps_alone_by_mistake_still_rejoins(self) -> None:
        """It could not if it had written its URL to the second cluster."""
        nodes = self.etcd_cluster(3).nodes
        first, others = nodes[0], nodes[1:]
        cluster = first.status()["cluster"]
        for node in nodes:
            node.crash()
        first.wipe()
        listed = call(first.start(), "cluster/member/list")["members"]
        self.assertEqual([member["clientURLs"] for member in listed], [[first.etcd_url]])
        for node in others:
            node.start(wait=False)
        wait_until(lambda: first.status()["cluster"] == cluster, 60, "that it has rejoined")
        urls_wait(first, {node.addr: node.etcd_url for node in nodes})

    def test_a_snapshot_carries_them(self) -> None:
        node = self.etcd_node()
        node.call("put", "k", "v")
        urls_wait(node, {node.addr: node.etcd_url})
        path = os.path.join(self.directory(), "snapshot")
        self.assertEqual(cli_run("snapshot", "save", path, endpoints=node.addr)[0], 0)
        self.assertEqual(cli_run("snapshot", "check", path)[:2], (0, b"ok\n"))
        with open(path, "rb") as snapshot:
            self.assertIn(node.etcd_url.encode(), snapshot.read())

    def test_only_urls_are_accepted_and_no_revision_is_used(self) -> None:
        node = self.node()
        incomplete = "a:1", "http://", "https://", "http://a"
        for url in *incomplete, "http://0.0.0.0:1", "http://a:1\0", "h" * 300:
            self.fails("INVALID_ARGUMENT", node.call, "member_advertise", url)
        for url in "http://[::1]:1", "https://a:1", "", "":
            self.assertEqual(node.call("member_advertise", url), {"revision": 0})
            urls_wait(node, {node.addr: url or None})
