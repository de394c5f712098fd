"""The checks of a cluster in the place of etcd, whose membership has names and a reservation."""

import re
import shutil
from typing import Any

from checker.answers import etcd_ask, fits
from checker.release import EXPECTED, HOST, EtcdClient, Facts, OldNode, ReleaseTestCase
from checker.release import draxd_run, recorded, start
from harness import PATIENCE_S, ports_find, wait_until
from wire import NoAnswer, RpcError

ROOT = "root:the password of root"


def status_now(node: OldNode) -> Facts:
    """Empty if the node cannot tell yet."""
    try:
        return node.status(timeout=1)
    except (NoAnswer, RpcError):
        return {}


def loss_advised(node: OldNode) -> list[str]:
    """The index that the node's status tells the operator to accept, if there is one."""
    return re.findall(r"accept-loss (\d+)", status_now(node).get("problem") or "")


class Members(ReleaseTestCase):
    def members_file_check(self, facts: Facts) -> None:
        """A node reads the file `members` only if its state is lost."""
        node = self.old_node(facts["homes"][0], facts)
        without = shutil.ignore_patterns("*.ipc", "0000000?")
        node.home = shutil.copytree(node.home, f"{node.home}.lost", ignore=without)
        node.start(wait=False)
        wait_until(lambda: status_now(node).get("cluster"), PATIENCE_S, "a status without a state")
        listed = node.status()["members"]
        self.assertTrue(fits(recorded()["members"], listed, 0), listed)
        node.crash()

    def losses_accept(self, nodes: list[OldNode]) -> None:
        """Unpacked directories count as copies, which wait even for a reserved member."""
        for node in nodes:
            node.start(wait=False)
        for node in nodes:
            wait_until(lambda: loss_advised(node) or status_now(node).get("leader"), PATIENCE_S,
                       f"advice or a leader at {node.name}", 0.1)
        for node, advised in [(node, loss_advised(node)) for node in nodes]:
            self.assertEqual(node.stop()[0], 0)
            if advised:
                code, said = draxd_run("accept-loss", advised[0], "--home", node.home, **node.env)
                self.assertEqual(code, 0, said)

    def member_call(self, etcd: EtcdClient, name: str, **body: Any) -> Any:
        error, result = etcd_ask(etcd, ROOT, f"cluster/member/{name}", body)
        self.assertIsNone(error, name)
        return result

    def reserved_start(self, node: OldNode, facts: Facts) -> OldNode:
        """Starts and returns a new member, which must get the id that the release reserved."""
        new = self.old_node(facts["joins"], facts)
        start([new])
        etcd = EtcdClient(node)

        def as_voter() -> list[Facts]:
            return [member for member in self.member_call(etcd, "list")["members"]
                    if member.get("name") == new.name.removesuffix(".etcd")
                    and member.get("clientURLs") and not member.get("isLearner")]

        (voter,) = wait_until(as_voter, PATIENCE_S, "the new voter", 0.1)
        self.assertEqual(voter["ID"], facts["reserved"])
        return new

    def member_calls_check(self, node: OldNode, facts: Facts) -> None:
        """Leaves a learner that never starts."""
        etcd = EtcdClient(node)
        peer_url = EXPECTED["peers"][facts["joins"]].partition("=")[2]
        addr, raft_addr = (f"{HOST}:{port}" for port in ports_find(2))
        added = self.member_call(etcd, "add", peerURLs=[f"http://{addr}"])["member"]
        self.member_call(etcd, "promote", ID=facts["reserved"])
        self.member_call(etcd, "update", ID=facts["reserved"], peerURLs=[peer_url])
        self.member_call(etcd, "remove", ID=added["ID"])

        reserved = node.call("member_reserve", addr, https=True)
        self.assertIn(f"https://{addr}", [member.get("peer_url") for member in reserved["members"]])
        claimed = node.call("member_add", addr, raft_addr, {"id": 7, "ticket": 7})
        self.assertEqual(claimed["id"], reserved["id"])
