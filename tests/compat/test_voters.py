"""A cluster of the release in DRAX_RELEASED becomes a fleet as FLEET-DETAILS.md says, and goes
back to that release. Clients write throughout, and their history must be linearizable.

It needs a process of its own, because it enters a network namespace."""

import contextlib
import os
import signal
import unittest
from typing import Any

import network
from fleet import STATUS_S, Instance, member_ids, voter_ids
from fleet_load import FleetTestCase
from harness import DRAXD
from test_rolling import RELEASED, released_version
from wire import Client, NoAnswer, RpcError

SIZE, VOTERS = 5, 3
WRITES_BETWEEN = 10


def setUpModule() -> None:
    network.enter()


class Server(Instance):
    """draxd instead of an application, because only the programs of a release are built."""

    EXITS = 0, -signal.SIGKILL

    def argv(self, *_: str) -> list[str]:
        settings = self.settings | {"home": self.home, "addr": self.addr}
        flags = [f"--{name}={value}" for name, value in settings.items()]
        return [*self.command, "--open=on", *flags]

    def client(self, **options: Any) -> Any:
        return Client(self.addr, **options)

    def connect(self) -> Any:
        return self.client()

    def probe(self) -> bool:
        """Instead of /readyz, because the node has no HTTP port."""
        with contextlib.suppress(RpcError, NoAnswer):
            self.call("exists", "probe", timeout=STATUS_S)
            status = self.status(STATUS_S)
            awaited = member_ids if "voters" in self.settings else voter_ids
            return status["node"] in awaited(status)
        return False


class Adoption(FleetTestCase):
    def test_there_and_back(self) -> None:
        fleet, old = self.fleet_new(VOTERS), os.path.join(RELEASED, "draxd")
        servers = [fleet.create("draxd", Server) for _ in range(SIZE)]
        for server in servers:
            fleet.place(server)
        for server in servers:
            server.command, server.settings = [old], self.listed(servers)
            fleet.start(server)
        fleet.voters = SIZE
        fleet.settled_wait()
        self.clients_start(lockers=0)

        self.restart_in_place(DRAXD, self.listed(servers))
        # On the way back, a leader without `voters` releases nobody, so two stops take this long.
        fleet.settings |= {"existing": "on", "stop-wait": "6s"}
        self.restart_in_place(DRAXD, fleet.settings)
        fleet.voters = VOTERS
        fleet.settled_wait()

        # Without the setting, this deploy would end the quorum.
        self.deploy(DRAXD)

        for server in self.random.sample(fleet.running, SIZE - VOTERS):
            self.retire(server)
        fleet.wait(self.whole, f"exactly {VOTERS} members")
        for program in DRAXD, old:
            self.restart_in_place(program, self.listed(fleet.running))
        self.clients_end()
        for server in fleet.running:
            self.assertEqual(server.status()["version"], released_version())

    def server(self, program: str) -> Instance:
        server = self.fleet.create("draxd", Server)
        server.command = [program]
        return server

    def deploy(self, program: str) -> None:
        """Replaces one instance at a time with one that has a new address and an empty disk."""
        fleet = self.fleet
        for server in fleet.running:
            (new,) = fleet.launch([self.server(program)])
            fleet.wait(lambda: fleet.is_ready(new), f"{new.name} to be ready")
            self.retire(server)

    def listed(self, servers: list[Instance]) -> dict[str, str]:
        return {"peer": ",".join(server.addr for server in servers)}

    def restart_in_place(self, program: str, settings: dict[str, str]) -> None:
        fleet = self.fleet
        for server in self.random.sample(fleet.running, len(fleet.running)):
            fleet.stop([server])
            fleet.stopped_wait()
            server.command, server.settings = [program], settings
            fleet.place(server, server.host)
            fleet.start(server)
            fleet.wait(lambda: fleet.is_ready(server), f"{server.name} to be ready")
            self.progress_wait(WRITES_BETWEEN)

    def retire(self, server: Instance) -> None:
        self.fleet.stop([server])
        self.fleet.settled_wait()
        self.fleet.delete(server)
        self.progress_wait(WRITES_BETWEEN)


if __name__ == "__main__":
    unittest.main()
