"""Installs the bindings as a user would: from a git URL, outside the checkout, on an installed
Drax.

Owns a directory that is removed at exit. Each part is installed when a test first needs it.
"""

import atexit
import functools
import os
import pathlib
import queue
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable

from harness import BIN, DraxTestCase, environment

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[1]
PATIENCE_S = 120
TIMED_TRIES = 3
Word = str | pathlib.Path


def run(*command: Word, env: dict[str, str] | None = None) -> str:
    """Runs a command, which must succeed, and returns its output."""
    done = subprocess.run(
        command,
        env=environment(env),
        cwd=top(),
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


@functools.cache
def top() -> pathlib.Path:
    path = pathlib.Path(tempfile.mkdtemp(prefix="drax-bindings-"))
    atexit.register(shutil.rmtree, path)
    return path


@functools.cache
def libraries() -> pathlib.Path:
    run("cmake", "--install", pathlib.Path(BIN).parent, "--prefix", top() / "usr")
    return next((top() / "usr").rglob("libdrax.so")).parent


@functools.cache
def repository() -> str:
    """The URL of a repository that has the current bindings, including uncommitted changes."""
    path = top() / "repository"
    for folder in ("bindings", "tests/bindings/agent"):
        shutil.copytree(SOURCE / folder, path / folder)
    git = ("git", "-C", str(path), "-c", "user.name=test", "-c", "user.email=test@localhost")
    for words in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "bindings"]):
        run(*git, *words)
    return path.as_uri()


@functools.cache
def python() -> tuple[Word, ...]:
    """An interpreter in which the package is installed from its wheel."""
    pip = (sys.executable, "-m", "pip", "install", "--no-index", "--no-cache-dir", "--no-deps")
    url = f"git+{repository()}#subdirectory=bindings/python"
    run(*pip, "--no-build-isolation", "--target", top() / "python", url)
    return sys.executable, "-B"


@functools.cache
def go() -> pathlib.Path:
    """A directory with the examples, the agent, client.test, drax.test and tunnel.test."""
    programs = top() / "go/bin"
    env = {
        "GO111MODULE": "off",
        "GOFLAGS": "-ldflags=-w",
        "GOGC": "400",  # the compiler needs a quarter less time
        "GOPATH": f"{top()}/go:/usr/share/gocode",
        "GOBIN": str(programs),
        "GOCACHE": str(top() / "go/cache"),
        "PKG_CONFIG_PATH": str(libraries() / "pkgconfig"),
    }
    run("git", "clone", repository(), top() / "go/src/drax")
    run("go", "install", "drax/...", env=env)
    for name, folder in (("client", "/client"), ("drax", ""), ("tunnel", "/internal/tunnel")):
        package = f"drax/bindings/go{folder}"
        run("go", "test", "-vet=off", "-c", "-o", programs / f"{name}.test", package, env=env)
    return programs


def timed(suite: Callable[[], None]) -> None:
    """libkv's timeouts are fixed, so any store fails its suite if the machine stalls for a
    second."""
    for _ in range(TIMED_TRIES - 1):
        try:
            return suite()
        except AssertionError as failure:
            print(f"once more, after: {failure}")
    return suite()


def variables(endpoints: str = "") -> dict[str, str]:
    """The environment for programs that use the bindings. Neither language frees everything at
    exit."""
    return {
        "LD_PRELOAD": os.environ.get("DRAX_PRELOAD", ""),
        "ASAN_OPTIONS": "detect_leaks=0:quarantine_size_mb=16:malloc_context_size=5",
        "LD_LIBRARY_PATH": str(libraries()),
        "PYTHONPATH": str(top() / "python"),
        "TMPDIR": str(top()),
        "DRAX_ENDPOINTS": endpoints,
        "DRAX_TEST_ENDPOINTS": endpoints,
    }


class Program:
    """A program that runs until its test ends, and exchanges lines with the test."""

    def __init__(
        self, test: DraxTestCase, endpoints: str, *command: Word, env: dict[str, str] | None = None
    ) -> None:
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", "env", "--default-signal=INT", *command],
            env=environment(env or variables(endpoints)),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self.lines: queue.Queue[str | None] = queue.Queue()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        test.addCleanup(self.close)

    def read(self) -> None:
        for line in self.process.stdout or ():
            self.lines.put(line.strip())
        self.lines.put(None)

    def say(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def line(self) -> str:
        line = self.lines.get(timeout=PATIENCE_S)
        assert line is not None, f"{self.process.args!r} has ended"
        return line

    def close(self) -> None:
        with self.process:
            self.process.kill()
            self.reader.join(PATIENCE_S)
