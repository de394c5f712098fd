"""Runs counter_app.py under a web server, whose workers are reloaded or killed under load."""

import concurrent.futures
import contextlib
import http.client
import itertools
import os
import pathlib
import shutil
import signal
import tempfile
import threading
from collections.abc import Sequence

from harness import DraxTestCase, Process, ports_find, session_pids, wait_until
from stranger import HERE, PATIENCE_S, Word, run, top

# gunicorn 20.1 logs a warning in its handler of SIGCHLD, and crashes if two calls of it overlap.
GUNICORN = (
    "-m gunicorn --log-level error -w 4 -t 1000 -b 127.0.0.1:{port}"
    " --pythonpath {folder} counter_app:wsgi"
)
UVICORN = "-m uvicorn --host 127.0.0.1 --port {port} --app-dir {folder} counter_app:asgi"
SERVERS = {
    "gunicorn": GUNICORN,
    "preload": GUNICORN + " --preload",
    # Debian's uvicorn replaces no worker, so each round uses one up.
    "uvicorn": UVICORN + " --lifespan off --workers {workers}",
    "flask": "{folder}/counter_app.py",
}
CALLERS = 4
PAUSE_S = 0.02
READ = "import drax, sys; print(drax.open(sys.argv[1], timeout=100).get('count').decode())"


class Counter:
    def __init__(
        self, test: DraxTestCase, name: str, python: Sequence[Word], env: dict[str, str]
    ) -> None:
        self.test, self.name, self.python = test, name, [str(word) for word in python]
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=top())).resolve()
        self.home, (self.port,) = self.folder / "data", ports_find(1)
        self.env = {**env, "SERVER": name, "STORE": str(self.home), "PORT": str(self.port)}
        self.app = pathlib.Path(shutil.copy(HERE / "counter_app.py", self.folder))
        self.numbers, self.over = itertools.count(), threading.Event()
        self.acknowledged: list[tuple[int, int]] = []  # the number, and the worker's pid
        self.errors: list[int] = []

    def call(self) -> None:
        while not self.over.wait(PAUSE_S):
            number = next(self.numbers)
            link = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
            with contextlib.closing(link), contextlib.suppress(ConnectionError):
                link.request("GET", f"/{number}")
                response = link.getresponse()
                if response.status != http.client.NO_CONTENT:
                    self.errors.append(response.status)
                    continue
                self.acknowledged.append((number, int(response.headers["worker"])))

    def progress_await(self) -> None:
        least = len(self.acknowledged) + 3 * CALLERS
        wait_until(lambda: len(self.acknowledged) >= least or self.errors, PATIENCE_S, "increments")
        self.test.assertEqual(self.errors, [])

    def host(self, server: Process) -> int:
        """The process that runs the node, or 0."""
        for pid in session_pids(server.pid):
            with contextlib.suppress(OSError):  # the caller looks again
                for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
                    if link.readlink() == self.home / "run/storage.lock":
                        return pid
        return 0

    def disturb(self, server: Process, turn: int) -> None:
        """Ends the node's process, or a busy worker if the node runs in the server's master."""
        host = wait_until(lambda: self.host(server), PATIENCE_S, "a node")
        victim = self.acknowledged[-1][1] if host == server.pid else host
        if self.name == "flask":
            # The reloader misses a change that is made before its first look.
            wait_until(lambda: self.edit_ends(server, victim), PATIENCE_S, "a reload")
            return
        ending = {victim}
        if turn % 2 == 0:
            os.kill(victim, signal.SIGKILL)
        elif self.name == "uvicorn":
            os.kill(victim, signal.SIGTERM)
        else:
            ending = set(session_pids(server.pid)) - {server.pid}
            server.signal(signal.SIGHUP)
        wait_until(lambda: ending.isdisjoint(session_pids(server.pid)), PATIENCE_S, "their end")

    def edit_ends(self, server: Process, worker: int) -> bool:
        self.app.touch()
        return worker not in session_pids(server.pid)

    def check(self, rounds: int) -> None:
        rounds = int(os.environ.get("DRAX_RELOADS", rounds))
        places = {"port": self.port, "folder": self.folder, "workers": rounds + 1}
        words = [word.format(**places) for word in SERVERS[self.name].split()]
        with (
            concurrent.futures.ThreadPoolExecutor(CALLERS) as pool,
            contextlib.closing(Process(self.python + words, self.env)) as server,
        ):
            callers = [pool.submit(self.call) for _ in range(CALLERS)]
            try:
                self.progress_await()
                for turn in range(rounds):
                    self.disturb(server, turn)
                    self.progress_await()
                self.over.set()
                for caller in callers:
                    caller.result()
            except AssertionError as failure:
                raise AssertionError("\n".join(server.log[-60:])) from failure
            finally:
                self.over.set()
        counted = run(*self.python, "-c", READ, self.home, env=self.env).split("/")[1:]
        numbers = set(map(int, counted))
        self.test.assertEqual(len(numbers), len(counted), "an increment was repeated")
        self.test.assertLessEqual({number for number, _ in self.acknowledged}, numbers)
        print(f"{self.name}: {len(self.acknowledged)} increments in {rounds} rounds")
