"""`bundle install` replaces the secrets of a node whose status says `unused`."""

import unittest

from harness import DraxTestCase, Node


class Unused(DraxTestCase):
    def written(self) -> Node:
        """A lease, like a user, leaves the revision at 0."""
        node: Node = self.node()
        node.call("lease_grant", 3_600_000)
        return node

    def test_reads_and_restarts_leave_a_node_unused(self) -> None:
        node = self.node()
        node.call("exists", "key")
        self.assertTrue(node.status()["unused"])
        node.crash()
        self.assertTrue(node.start().status()["unused"])

    def test_right_after_a_write(self) -> None:
        self.assertFalse(self.written().status()["unused"])

    def test_a_write_that_is_only_in_the_log(self) -> None:
        node = self.written()
        node.crash()
        self.assertFalse(node.start().status()["unused"])


if __name__ == "__main__":
    unittest.main()
