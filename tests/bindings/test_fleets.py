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
import sys
import time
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
WORKER_TIMEOUT_S = 6
# To try other releases of the servers, name an interpreter that has them and cffi.
SERVER = "setsid", os.environ.get("DRAX_SERVER_PYTHON", sys.executable), "-B", "-m"
GUNICORN = [*SERVER, *"gunicorn -b :8080 -w 2 server_app:wsgi".split(), f"--pythonpath={HERE}"]
UVICORN = [*SERVER, "uvicorn", "--host=0.0.0.0", "--port=8080", f"--app-dir={HERE}"]
UVICORN += ["--lifespan=off", "server_app:asgi"]


@functools.cache
def examples() -> list[Command]:
    flags = f"-I{SOURCE}/include", f"-L{libraries()}", "-ldrax_node", "-ldrax"
    source, program = SOURCE / "docs/examples/fleet.c", top() / "fleet"
    run("cc", "-Wall", "-Wextra", "-Werror", source, "-o", program, *flags)
    script = SOURCE / "bindings/python/examples/fleet.py"
    return [[*python(), script], [program], [go() / "fleet"]]


def group_kill(server: Program) -> None:
    if server.process.poll() is None:
        os.killpg(server.process.pid, signal.SIGKILL)


class FleetTestCase(DraxTestCase):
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

    def place(self, host: int, hosts: str = "hosts") -> Command:
        """A prefix that runs a command in the instance's network and folder."""
        folder = self.top / str(host)
        return *self.network.prefix(host), *OWN_HOSTS_FILE, self.top / hosts, "env", "-C", folder

    def launch(self, host: int, command: Command, hosts: str = "hosts", **env: str) -> Program:
        folder = self.top / str(host)
        if not folder.exists():
            folder.mkdir()
            shutil.copy(self.top / "drax.key", folder)
        program = Program(self, "", *self.place(host, hosts), *command, env=variables() | env)
        if command[0] == "setsid":
            self.addCleanup(group_kill, program)
        return program

    def start(self, host: int, command: Command, **env: str) -> None:
        """The name gets the instance only after its start, as in Kubernetes."""
        self.running[host] = self.launch(host, command, **env)
        self.publish(*self.running)

    def stop(self, program: Program) -> None:
        program.process.send_signal(signal.SIGTERM)
        words = program.process.args
        assert isinstance(words, list)
        handles = {SOURCE / "bindings/python/examples/fleet.py", top() / "fleet"}.isdisjoint(words)
        self.assertEqual(program.process.wait(PATIENCE_S), 0 if handles else -signal.SIGTERM)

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

    def role_wait(self, host: int, role: str, probe: str = "/readyz") -> None:
        def has_role() -> bool:
            status = json.loads(self.administer(host, "-o", "json", "status"))
            voters = [each for each in status["members"] if each["role"] == "voter"]
            return status["standing"] == role and len(voters) == 3

        self.answer_wait(host, probe, "200")
        wait_until(has_role, PATIENCE_S, f"host {host} as a {role}", interval=0.1)


class Fleets(FleetTestCase):
    def start_waits(self, host: int) -> None:
        """The node runs, but the program does not listen yet."""
        endpoint = f"{self.top}/{host}/data"
        wait_until(lambda: cli_run("--endpoints", endpoint, "-o", "json", "status")[1], PATIENCE_S)
        time.sleep(0.5)
        with self.assertRaises(ConnectionRefusedError):
            http.client.HTTPConnection(self.network.host(host), 8080, PATIENCE_S).connect()

    def members(self, host: int) -> list[str]:
        listed = json.loads(self.administer(host, "-o", "json", "member", "list"))["members"]
        return sorted(member["addr"] for member in listed)

    def first_deploy(self, commands: Sequence[Command]) -> None:
        self.start(0, commands[0])
        self.start_waits(0)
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
            self.start(host, ["sh", "-c", 'exec "$@" 2>&1', "sh", *command], FLEET_EXISTS="1")
        while not re.search("the start waits .*existing", self.running[0].line()):
            pass
        for host in self.running:
            self.start_waits(host)
        self.cli("snapshot", "restore", snapshot, f"{self.top}/3/data")
        self.start(3, examples()[0], FLEET_EXISTS="1")
        for host in self.running:
            self.answer_wait(host, "/", "200 again")
        wait_until(lambda: len(self.members(3)) == 4, PATIENCE_S, interval=0.1)

    def test_web_servers_stop_gracefully_and_keep_the_data_through_a_deploy(self) -> None:
        python()
        impatient = [*GUNICORN, f"--timeout={WORKER_TIMEOUT_S}"]
        commands = [impatient, [*UVICORN, "--workers=2"], UVICORN]
        self.start(0, commands[0])
        master = self.running[0].process.pid
        children = pathlib.Path(f"/proc/{master}/task/{master}/children")
        wait_until(lambda: len(children.read_text().split()) == 2, PATIENCE_S, "the workers")
        workers = children.read_text()
        self.start(1, commands[1])  # two instances do not bootstrap
        time.sleep(WORKER_TIMEOUT_S - 2)
        self.start(2, commands[2])
        for host in range(3):
            self.role_wait(host, "voter")
        self.assertEqual(children.read_text(), workers, "a worker was killed in its start")
        self.administer(0, "put", "greeting", "hello")

        ends = 0, -signal.SIGTERM  # newer releases of uvicorn raise the signal again
        self.running[2].process.terminate()
        self.assertIn(self.running[2].process.wait(15), ends)  # the quorum does not need it
        calls = [http.client.HTTPConnection(self.network.host(n), 8080, 30) for n in range(2)]
        for call in calls:
            self.addCleanup(call.close)
            call.request("GET", "/slow")
        wait_until(lambda: self.administer(0, "list", "slow").count("slow/") == 2, PATIENCE_S)
        old = [self.running[host].process for host in range(2)]
        for process in old:
            process.terminate()
        self.assertEqual([call.getresponse().read() for call in calls], [b"hello"] * 2)
        time.sleep(2)
        self.assertEqual([process.poll() for process in old], [None] * 2, "the quorum needs them")
        for host, command in enumerate([[*GUNICORN, "--preload"], GUNICORN, UVICORN], 3):
            self.start(host, command)
        for process in old:
            self.assertIn(process.wait(PATIENCE_S), ends)
        self.publish(3, 4, 5)
        for host in 3, 4, 5:
            self.answer_wait(host, "/", "200 hello")
            self.role_wait(host, "voter")

        for host in 3, 4, 5:
            os.killpg(self.running[host].process.pid, signal.SIGINT)
        for host in 3, 4, 5:
            self.assertEqual(self.running[host].process.wait(15), 0)  # stop-wait is 25 s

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
        command = *python(), HERE / "fleet_app.py", "key=drax.key", "start_wait=0"
        self.start(0, command)
        self.assertEqual(self.running[0].line(), "started")
        kernel.command(*self.network.prefix(0), "ip", "address", "add", "192.0.2.1", "dev", "lo")
        (self.top / "other_hosts").write_text("192.0.2.1 app\n")
        self.assertEqual(self.launch(0, command, "other_hosts").line(), "started")

    def test_another_process_of_an_instance_takes_its_node_over(self) -> None:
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
