"""A single store without authentication gets the settings of a fleet, and two more instances."""

import random
import unittest

import network
from fleet import Fleet
from harness import START_TIMEOUT_S, DraxTestCase, Node
from wire import NoAnswer


def setUpModule() -> None:
    network.enter()


class Growth(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.fleet = Fleet(3, random.Random(0))
        self.addCleanup(self.fleet.close)
        self.fleet.key_give()
        self.old = self.fleet.create("python")
        single = self.node(start=False)
        single.home = self.old.home
        single.start().call("put", "old", "1")
        single.stop()
        self.nodes = self.fleet.instances  # a failure prints their logs

    def test_it_grows_with_its_data(self) -> None:
        new = [self.fleet.create("python") for _ in range(2)]
        self.fleet.launch([self.old, *new])
        self.fleet.settled_wait()
        for instance in new:
            self.assertEqual(instance.call("get", "old")["value"], b"1")
        stranger = Node.client(self.old)
        self.addCleanup(stranger.close)
        self.assertRaises(NoAnswer, stranger.call, "get", "old", timeout=1)

    def test_open_would_keep_it_on_loopback_so_it_says_what_to_do(self) -> None:
        self.old.settings["open"] = "on"
        self.fleet.launch([self.old])
        self.assertEqual(self.old.process.wait(START_TIMEOUT_S), 1)
        self.old.log_wait("no other instance could reach this node", "key on")


if __name__ == "__main__":
    unittest.main()
