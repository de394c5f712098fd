"""The calls of a program that embeds Drax, SQLite or dqlite.

callers/ has a program for each language, which is run in an empty folder:

    caller STORE WORK,WORK... KEYS SECONDS ADDRESS...

It starts a node for each address, fills the store, and times each work for SECONDS. Each line that
it prints has the name of a figure and its value.
"""

import functools
import os
import shlex
import shutil
import sys
import tempfile
from pathlib import Path

import load
from embedded_host import LIBRARIES, SANITIZED
from harness import ports_find
from results import TOP
from store import Trial
from tools import BUILT, HERE, Figures

PACKAGES = {"SQLite": "sqlite3", "dqlite": "dqlite"}  # their names for pkg-config
COMPILE_FLAGS = ["-O2", f"-I{TOP}/include"]
LINK_FLAGS = [*(f"-L{each.parent}" for each in LIBRARIES), "-ldrax_node", "-ldrax", "-lsqlite3"]
ENVIRONMENT = {"LD_LIBRARY_PATH": ":".join(str(each.parent) for each in LIBRARIES),
               "PYTHONPATH": f"{TOP}/bindings/python"}


def version(rival: str) -> str:
    if rival == "NATS":  # it prints "nats-server: v2.9.10"
        return load.program(["nats-server", "--version"])[0].decode().partition(": v")[2].strip()
    if rival == "Redis":  # it prints "Redis server v=7.0.15 sha=..."
        return load.program(["redis-server", "--version"])[0].decode().split()[2].removeprefix("v=")
    return load.program(["pkg-config", "--modversion", PACKAGES[rival]])[0].decode().strip()


def c_build(program: str, source: Path) -> None:
    flags = [*COMPILE_FLAGS, "-D_GNU_SOURCE", "-pthread", *LINK_FLAGS]
    if SANITIZED:
        flags.append("-fsanitize=address,undefined")
    load.program(["cc", "-o", program, f"{source}.c", *flags])


def go_build(program: str, source: Path) -> None:
    shutil.rmtree(BUILT / "src", ignore_errors=True)
    shutil.copytree(TOP / "bindings/go", BUILT / "src/drax/bindings/go")
    env = {"GOCACHE": f"{BUILT}/cache", **os.environ}
    env |= {"GO111MODULE": "off", "GOPATH": f"{BUILT}:/usr/share/gocode", "PKG_CONFIG": "true",
            "CGO_CFLAGS": shlex.join(COMPILE_FLAGS), "CGO_LDFLAGS": shlex.join(LINK_FLAGS),
            "CGO_LDFLAGS_ALLOW": "-Wl,-z,now"}  # go-dqlite has this flag
    load.program(["go", "build", "-tags=libsqlite3", "-o", program, f"{source}.go"], env=env)


def sanitizer_loaded() -> list[str]:
    """A prefix with which a program that is not sanitized can use libraries that are."""
    if not SANITIZED:
        return []
    runtime = load.program(["cc", "-print-file-name=libasan.so"])[0].decode().strip()
    return ["env", f"LD_PRELOAD={runtime}:libstdc++.so.6", "ASAN_OPTIONS=detect_leaks=0"]


@functools.cache
def command(language: str, source: Path) -> list[str]:
    """`source` lacks the language's suffix."""
    if language == "Python":
        return [*sanitizer_loaded(), sys.executable, "-B", f"{source}.py"]
    BUILT.mkdir(exist_ok=True)
    program = f"{BUILT}/{source.name}_{language.lower()}"
    {"C": c_build, "Go": go_build}[language](program, source)
    return [program] if language == "C" else [*sanitizer_loaded(), program]


def timed(trial: Trial, language: str, works: list[str], count: int, seconds: float,
          nodes: int = 1, store: str = "drax") -> Figures:
    """Only the program in C can have several nodes."""
    folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
    argv = command(language, HERE / "callers/caller")
    argv = [*argv, store, ",".join(works), str(count), f"{seconds:f}"]
    argv += [f"127.0.0.1:{port}" for port in ports_find(nodes, adjacent=2)]
    lines = load.program(argv, cwd=folder, env=os.environ | ENVIRONMENT)[0].decode().splitlines()
    return {name: float(value) for name, value in map(str.split, lines)}
