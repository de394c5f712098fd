"""The examples of docs/FLEETS.md, as they are written, and the other ways to embed a fleet's node.

Each instance has a network namespace of its own, in which the name `app` stands for all of them.
"""

import functools
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import tempfile
from collections.abc import Sequence

import kernel
import network
from harness import DraxTestCase, cli_run, wait_until
from stranger import HERE, PATIENCE_S, SOURCE, Program, Word
from stranger import go, libraries, python, run, top, variables

HOSTS = 6
HOSTS_FILE_BYTES = 256
OWN_HOSTS_FILE = "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"'
Command = Sequence[Word]


@functools.cache
def examples() -> list[Command]:
    flags = f"-I{SOURCE}/include", f"-L{libraries()}", "-ldrax_node", "-ldrax"
    source, program = SOURCE / "docs/examples/fleet.c", top() / "fleet"
    run("cc", "-Wall", "-Wextra", "-Werror", source, "-o", program, *flags)
    script = SOURCE / "bindings/python/examples/fleet.py"
    return [[*python(), script], [program], [go() / "fleet"]]


class Fleets(DraxTestCase):
    """An instance is known by the number of its host."""

    def setUp(self) -> None:
        super().setUp()
        outside = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.addCleanup(os.close, outside)
        network.enter()
        self.addCleanup(kernel.LIBC.setns, outside, kernel.CLONE_NEWNET)  # for the other modules
        self.network = network.Network(HOSTS)
        self.addCleanup(self.network.close)
        self.top = pathlib.Path(self.directory())
        (self.top / "hosts").touch()
        self.cli("key", "new", str(self.top / "drax.key"))
        self.running: dict[int, Program] = {}

    def cli(self, *words: str) -> str:
        code, printed, error = cli_run(*words)
        self.assertEqual(code, 0, error)
        return printed.decode()

    def administer(self, host: int, *words: str) -> str:
        return self.cli("--endpoints", f"{self.top}/{host}/data", "--timeout", "60s", *words)

    def publish(self, *hosts: int) -> None:
        """One write of one size, so that no lookup sees a part of it."""
        lines = "".join(f"{self.network.host(host)} app\n" for host in hosts)
        with open(self.top / "hosts", "r+", encoding="ascii") as file:
            file.write(lines.ljust(HOSTS_FILE_BYTES, "\n"))

    def launch(self, host: int, command: Command, hosts: str = "hosts", **env: str) -> Program:
        folder = self.top / str(host)
        if not folder.exists():
            folder.mkdir()
            shutil.copy(self.top / "drax.key", folder)
        place = *self.network.prefix(host), *OWN_HOSTS_FILE, self.top / hosts, "env", "-C", folder
        return Program(self, "", *place, *command, env=variables() | env)

    def start(self, host: int, command: Command, **env: str) -> None:
        """The name gets the instance only after its start, as in Kubernetes."""
        self.running[host] = self.launch(host, command, **env)
        self.publish(*self.running)

    def stop(self, program: Program) -> None:
        program.process.send_signal(signal.SIGTERM)
        self.assertEqual(program.process.wait(PATIENCE_S), 0)

    def answer_wait(self, host: int, path: str, pattern: str) -> None:
        """`pattern` is for the status code and the body."""
        answer = ""

        def matches() -> bool:
            nonlocal answer
            connection = http.client.HTTPConnection(self.network.host(host), 8080, PATIENCE_S)
            try:
                connection.request("GET", path)
                response = connection.getresponse()
                answer = f"{response.status} {response.read().decode()}"
            except OSError as error:
                answer = str(error)
            finally:
                connection.close()
            return bool(re.match(pattern, answer))

        try:
            wait_until(matches, PATIENCE_S, interval=0.1)
        except AssertionError:
            self.fail(f"host {host} answers {path} with {answer!r} instead of {pattern!r}")

    def role_wait(self, host: int, role: str) -> None:
        self.answer_wait(host, "/readyz", f"200 the node is a {role}, .* 3 of 3 wanted voters")

    def members(self, host: int) -> list[str]:
        listed = json.loads(self.administer(host, "-o", "json", "member", "list"))["members"]
        return sorted(member["addr"] for member in listed)

    def first_deploy(self, commands: Sequence[Command]) -> None:
        self.start(0, commands[0])
        self.answer_wait(0, "/readyz", "503")  # its start has not waited for the others
        self.start(1, commands[1])
        self.start(2, commands[2])
        for host in self.running:
            self.role_wait(host, "voter")
        self.administer(0, "put", "greeting", "hello")

    def second_deploy(self, commands: Sequence[Command]) -> None:
        """Replaces every instance by one at another address."""
        for old, command in enumerate(commands):
            self.start(old + 3, command, FLEET_EXISTS="1")
            self.role_wait(old + 3, "spare")
            self.answer_wait(old + 3, "/", "200 hello")
            self.stop(self.running.pop(old))
            self.publish(*self.running)
            self.role_wait(old + 3, "voter")
        addresses = [f"{self.network.host(host)}:2380" for host in self.running]
        wait_until(lambda: self.members(5) == addresses, PATIENCE_S, interval=0.1)
        self.administer(5, "put", "greeting", "again")
        for host in self.running:
            self.answer_wait(host, "/", "200 again")

    def test_the_examples_survive_a_deploy_and_are_restored_after_a_lost_quorum(self) -> None:
        self.first_deploy(examples())
        self.second_deploy(examples())
        while self.running:
            self.running.popitem()[1].close()
        snapshot = str(self.top / "snapshot")
        self.cli("snapshot", "save", snapshot, "--home", f"{self.top}/5/data")
        for host in range(HOSTS):
            shutil.rmtree(self.top / f"{host}/data")

        for host, command in enumerate(examples()):
            self.start(host, command, FLEET_EXISTS="1")
        for host in self.running:
            self.answer_wait(host, "/readyz", "503 .*existing")
        self.cli("snapshot", "restore", snapshot, f"{self.top}/3/data")
        self.start(3, examples()[0], FLEET_EXISTS="1")
        for host in self.running:
            self.answer_wait(host, "/readyz", "200 .* 3 of 3 wanted voters")
            self.answer_wait(host, "/", "200 again")

    def test_go_with_a_wildcard_listener(self) -> None:
        commands = [[go() / "listening"]] * 3
        self.first_deploy(commands)
        self.second_deploy(commands)

    def test_go_with_a_wildcard_listener_and_authentication(self) -> None:
        command = go() / "listening", "drax.key"
        self.first_deploy([command] * 3)
        self.start(3, command)
        self.role_wait(3, "spare")

    def test_asyncio_without_authentication(self) -> None:
        app = *python(), HERE / "fleet_app.py", "open=on"
        commands = [(*app, f"addr={self.network.host(host)}:2380") for host in range(HOSTS)]
        self.first_deploy(commands[:3])
        self.second_deploy(commands[3:])

    def test_processes_share_a_node_although_their_routes_to_the_name_differ(self) -> None:
        command = *python(), HERE / "fleet_app.py", "key=drax.key"
        self.start(0, command)
        self.assertEqual(self.running[0].line(), "started")
        kernel.command(*self.network.prefix(0), "ip", "address", "add", "192.0.2.1", "dev", "lo")
        (self.top / "other_hosts").write_text("192.0.2.1 app\n")
        self.assertEqual(self.launch(0, command, "other_hosts").line(), "started")

    def test_another_process_of_an_instance_takes_its_node_over(self) -> None:
        # On a slow disk, a stop can end before the vote has moved.
        memory = tempfile.TemporaryDirectory(prefix="drax-test-", dir="/dev/shm")
        self.top = shutil.copytree(self.top, pathlib.Path(self.enterContext(memory), "top"))
        command = *python(), HERE / "fleet_app.py", "key=drax.key"
        self.first_deploy([command] * 3)
        self.start(3, command)
        self.role_wait(3, "spare")
        before = self.administer(0, "-o", "json", "status")
        successor = self.launch(0, command)
        self.assertEqual(successor.line(), "started")
        self.stop(self.running[0])
        self.role_wait(3, "voter")
        self.role_wait(0, "spare")
        self.answer_wait(0, "/", "200 hello")
        after = self.administer(0, "-o", "json", "status")
        self.assertEqual(json.loads(after)["node"], json.loads(before)["node"])
