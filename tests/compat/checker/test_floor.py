"""A leader of the present build raises the cluster version from the floor to 6 by itself.

The cluster has the data of DRAX_COMPAT_RELEASE. It first runs the programs in DRAX_RELEASED, which
raise the version only to the floor. Until then, the unpacked directories count as copies."""

import os

from checker.release import OldNode, facts_of, start
from checker.test_data import DataTestCase, digests_at_one_index
from harness import DRAXD, PATIENCE_S, put_until_done, wait_until

FLOOR = 5


def lead(node: OldNode) -> None:
    heir = node.status()["node"]
    wait_until(lambda: not node.refusal("leader_transfer", heir)
               and node.status()["role"] == "leader", PATIENCE_S, f"{node.name} as the leader")


class Floor(DataTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.facts = facts_of("three")
        self.three = [self.old_node(name, self.facts) for name in self.facts["homes"]]
        for node in self.three:
            node.draxd = os.path.join(os.environ["DRAX_RELEASED"], "draxd")
        start(self.three)
        wait_until(lambda: {node.status()["level"] for node in self.three} == {FLOOR}, PATIENCE_S,
                   f"cluster version {FLOOR}")

    def upgrade(self, nodes: list[OldNode]) -> None:
        for node in nodes:
            node.draxd = DRAXD
        start(nodes)

    def agreement_check(self) -> None:
        for node in self.three:
            self.identity_check(node, self.facts)
            put_until_done(node, "raised", node.name, PATIENCE_S)
        for node in self.three:
            self.assertEqual(node.call("get", "raised")["value"], self.three[-1].name.encode())
            self.intact_check(node, self.facts)
        digests = wait_until(lambda: digests_at_one_index(self.three), PATIENCE_S, "one index")
        self.assertEqual(len(digests), 1)
        for node in self.three:  # a node whose state differed would have replaced it by now
            self.assertFalse(node.log_has("differ"), node.name)

    def test_one_member_is_down(self) -> None:
        *two, late = self.three
        for node in self.three:
            node.crash()
        self.upgrade(two)
        for node in two:
            self.identity_check(node, self.facts)
            self.content_check(node, self.facts)
        put_until_done(two[0], "missed", "by the third node", PATIENCE_S)
        start([late])  # with the earlier release
        self.assertEqual(late.call("get", "missed")["value"], b"by the third node")
        self.agreement_check()

    def test_a_rolling_upgrade_of_a_cluster_that_never_finished_one(self) -> None:
        old, _, new = self.three
        lead(old)
        self.assertRegex(old.cli("doctor")[1], b"(?m)^level: .* upgrade finish")
        self.stop([new])
        self.upgrade([new])
        self.calls_check(new, self.facts, "changes")
        self.assertEqual(new.status()["level"], FLOOR)
        self.assertTrue(new.export() == old.export(), "the exports differ")
        lead(new)
        self.agreement_check()
