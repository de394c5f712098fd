"""Three nodes in network namespaces, for tests that strike them with the faults of tests/chaos.

The whole process enters a new namespace, so each such test needs a process of its own."""

from typing import Any

import network
from etcd_arena import EtcdArena
from programs import ProgramTestCase


class NetworkTestCase(ProgramTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        network.enter()

    def drax_start(self) -> Any:
        self.arena = self.own(EtcdArena(3, network=True))
        return self.arena.start().cluster
