"""The census: each setup works with Drax in the place of etcd, or fails exactly where it says."""

import unittest

import network
from census_setups import SETUPS, Setup
from census_site import Broken, Site


def replay(setup: Setup) -> tuple[str, str]:
    """The step that fails and the reason, or empty texts."""
    with Site(setup) as site:
        for step in setup.steps.split("; "):
            verb, *words = step.split()
            try:
                getattr(site, verb)(*words)
            except Broken as reason:
                return verb, str(reason)
    return "", ""


class Census(unittest.TestCase):
    def test_setups(self) -> None:
        network.enter()
        for setup in SETUPS:
            with self.subTest(setup.name):
                step, reason = replay(setup)
                print(f"{setup.name:24} {f'{step}: {reason[-200:]}' if step else 'works'}")
                self.assertEqual(step, setup.fails_at, reason)
