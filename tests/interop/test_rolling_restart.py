"""A rolling restart under load repeats no write and ends no watch for good.

restart_client/ uses etcd's Go client, and restart_client.cjs uses npm's etcd3, both with their
default settings. Each writes every key once, and at the end prints one line of JSON:

    written   the number of writes that succeeded
    failed    the error of each other write, by key
    events    for each watch, the number of events that it got
"""

import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any

from grpc_client import GrpcClient, prefix
from harness import Process, environment
from programs import ProgramTestCase

HERE = Path(__file__).resolve().parent
ROUNDS = 3
WRITES = 500  # by each program between two restarts
CONNECTIONS = 5  # to each node: one of each Go client, and at least one of the npm clients


class RollingRestart(ProgramTestCase):
    def go_client_build(self) -> str:
        program = os.path.join(self.folder, "restart_client")
        variables = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOFLAGS": ""}
        subprocess.run(["go", "build", "-o", program], check=True, cwd=HERE / "restart_client",
                       env=environment(variables))
        return program

    def writes_wait(self, node: Any, name: str) -> None:
        client = GrpcClient(self, node)

        def count() -> int:
            return client.call("Range", count_only=True, **prefix(f"{name}/".encode())).count
        wanted = count() + WRITES
        self.eventually(f"the {name} client writes", lambda: count() >= wanted)
        client.channel.close()

    def report_check(self, name: str, program: Process) -> None:
        lines = self.finish(program).splitlines()
        report = json.loads(next(line for line in lines if line.startswith('{"written"')))
        found = GrpcClient(self, self.drax.nodes[0]).call("Range", **prefix(f"{name}/".encode()))
        versions = {pair.key.decode(): pair.version for pair in found.kvs}
        print(f"\n{name}: {report['written']} writes succeeded, and {len(report['failed'])} "
              "failed", *set(report["failed"].values()), sep="\n  ")
        self.assertEqual([key for key in versions if versions[key] > 1], [], "repeated writes")
        self.assertEqual(report["failed"].keys() & versions.keys(), set(), "failed, but applied")
        self.assertEqual(report["written"], len(versions))
        self.assertEqual(set(report["events"]), {len(versions)}, "the events of each watch")

    def test_no_write_is_repeated_and_every_watch_resumes(self) -> None:
        programs = {"go": self.start(self.go_client_build(), *self.urls),
                    "npm": self.start("node", str(HERE / "restart_client.cjs"), *self.urls)}
        for node in self.drax.nodes * ROUNDS:
            self.eventually("the clients connect",
                            lambda: node.status()["vitals"]["etcd"]["connections"] >= CONNECTIONS)
            for name in programs:
                self.writes_wait(node, name)
            self.assertEqual(node.stop()[0], 0)
            node.start()
        for program in programs.values():
            program.signal(signal.SIGTERM)
        for name, program in programs.items():
            with self.subTest(name):
                self.report_check(name, program)
