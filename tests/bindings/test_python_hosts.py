"""The Python binding in programs that fork, take signals or run greenlets, and in web servers."""

import concurrent.futures
import http.client
import signal
import sys
from pathlib import Path

from harness import DraxTestCase, Process, ports_find, wait_until
from stranger import HERE, PATIENCE_S, SOURCE, Program, python, run, variables
from test_faults import Cable

EXAMPLES = SOURCE / "bindings/python/examples"
CASES = (
    "busy_with_a_lease",
    "fork_from_c",
    "fork_and_close",
    "calls_inside_calls",
    "call_from_del",
    "exit_while_a_daemon_waits",
    "gevent",
    "eventlet",
    "no_executable_memory",
)
UNREAD = "blocking", "blocked_loop", "os_fork", "c_fork", "gevent", "eventlet"

CUT_OFF = """
import drax
db = drax.connect(timeout=100, discovery=False)
with db.lease(6, timeout=100) as lease:
    print("kept", flush=True)
    print(lease.wait_lost(), lease.alive, flush=True)
"""


class Hosts(DraxTestCase):
    def test_programs(self) -> None:
        command, env = (*python(), HERE / "python_hosts.py"), variables(self.node().addr)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            runs = {case: pool.submit(run, *command, case, env=env) for case in CASES}
            for case, done in runs.items():
                with self.subTest(case):
                    done.result()

    def test_a_lease_that_is_cut_off_is_reported_lost(self) -> None:
        cable = Cable(self.node().addr, mbit=1000)
        self.addCleanup(cable.close)
        program = Program(self, cable.addr, *python(), "-c", CUT_OFF)
        self.assertEqual(program.line(), "kept")
        cable.unplug()
        self.assertEqual(program.line(), "True False")

    def test_a_cache_that_nobody_has_read_is_up_to_date_in_an_outage(self) -> None:
        node = self.node()
        cable = Cable(node.addr, mbit=1000)
        self.addCleanup(cable.close)
        passed = cable.capture = bytearray()
        command = *python(), HERE / "python_unread.py"
        programs = {case: Program(self, cable.addr, *command, case) for case in UNREAD}
        self.assertEqual({program.line() for program in programs.values()}, {"ready"})
        with node.client() as client:
            for number in range(100):  # a node sends at most 64 messages ahead
                client.call("txn", [], [["put", [f"{case}/k", str(number)]] for case in UNREAD], [])
            for case in UNREAD:
                client.call("put", f"{case}/k", f"last of {case}")
        for case in UNREAD:
            wait_until(lambda: f"last of {case}".encode() in passed, PATIENCE_S, case)
        # Not a kill, because a reset could lose the messages that have just passed.
        node.kill("gateway", signal.SIGSTOP)
        for program in programs.values():
            program.say("read")
        for case, program in programs.items():
            self.assertEqual(program.line(), f"last of {case}")


def gunicorn(port: int, *flags: str) -> list[str]:
    # Its own limits are far away, so a worker that does not stop by itself fails the test.
    limits = ["--timeout", "1000", "--graceful-timeout", "1000"]
    place = ["--bind", f"127.0.0.1:{port}", "--pythonpath", str(EXAMPLES)]
    return [sys.executable, "-B", "-m", "gunicorn", *limits, *place, *flags, "service"]


def uwsgi(port: int, program: Path = EXAMPLES / "service.py") -> list[str]:
    """With uWSGI's defaults, the master loads the program, and Python threads do not run."""
    flags = ["--plugin", "python3", "--master", "--die-on-term", "--need-app"]
    limits = ["--reload-mercy", "1000", "--worker-reload-mercy", "1000"]
    place = ["--http-socket", f"127.0.0.1:{port}", "--wsgi-file", str(program)]
    return ["uwsgi", *flags, *limits, *place]


def page(port: int) -> list[str]:
    """The words of the service's answer, or none if it is not serving."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        return response.read().decode().split() if response.status == 200 else []
    except ConnectionError:
        return []
    finally:
        connection.close()


class Servers(DraxTestCase):
    def greeting_await(self, ports: list[int], greeting: str) -> None:
        for port in ports:
            wait_until(lambda: page(port)[:1] == [greeting], PATIENCE_S, f"{greeting} at {port}")

    def test_a_service_survives_a_killed_leader_and_stops_on_sigterm(self) -> None:
        cluster = self.cluster(3)
        python()
        leader, ports = cluster.leader(), ports_find(3)
        others = [node for node in cluster.nodes if node is not leader]
        env = variables(",".join(node.addr for node in (leader, *others)))
        env["PYTHONDONTWRITEBYTECODE"] = "1"
        commands = [
            gunicorn(ports[0], "--preload"),
            gunicorn(ports[1], "--worker-class", "gevent"),
            uwsgi(ports[2]),
        ]
        servers = []
        for command in commands:
            servers.append(Process(command, env))
            self.addCleanup(servers[-1].close)
        self.greeting_await(ports, "hello")
        workers = leader.call("list", "workers")["pairs"]
        self.assertEqual(len(workers), len(servers))

        leader.crash()
        self.greeting_await(ports, "hello")
        node = cluster.leader()
        node.call("put", "config/greeting", "again")
        self.greeting_await(ports, "again")
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            visits = [words[1] for words in pool.map(page, ports * 4) if words]
        self.assertTrue(visits)
        self.assertEqual(len(set(visits)), len(visits))
        self.assertEqual(node.call("list", "workers")["pairs"], workers)

        for server in servers:
            server.signal(signal.SIGTERM)
        for server in servers:
            self.assertEqual(server.wait(PATIENCE_S), 0, server.log)
            self.assertNotIn("Traceback", "\n".join(server.log))
        # Well before the leases of 30 s would expire.
        wait_until(lambda: not node.call("range", "workers/", "workers0")["count"], 15)
