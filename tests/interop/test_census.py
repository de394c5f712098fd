"""The census: each setup works with Drax in the place of etcd, or fails exactly where it says."""

import unittest

import network
from census_setups import SETUPS, Setup
from census_site import Broken, Site


def replay(setup: Setup) -> str:
    with Site(setup) as site:
        for step in setup.steps.split("; "):
            verb, *words = step.split()
            try:
                getattr(site, verb)(*words)
            except Broken as reason:
                return f"{verb}: {reason}"
    return "works"


class Census(unittest.TestCase):
    def test_setups(self) -> None:
        network.enter()
        for setup in SETUPS:
            with self.subTest(setup.name):
                outcome = replay(setup)
                print(f"{setup.name:24} {outcome[:150]}", flush=True)
                self.assertRegex(outcome, f"^{setup.outcome}")
