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

import load
from embedded_host import LIBRARIES, SANITIZED
from harness import ports_find
from results import TOP
from store import Trial
from tools import BUILT, HERE, Figures

SOURCES = HERE / "callers"
PACKAGES = {"SQLite": "sqlite3", "dqlite": "dqlite"}  # their names for pkg-config
COMPILE_FLAGS = ["-O2", f"-I{TOP}/include"]
LINK_FLAGS = [*(f"-L{each.parent}" for each in LIBRARIES), "-ldrax_node", "-ldrax", "-lsqlite3"]


def version(rival: str) -> str:
    return load.program(["pkg-config", "--modversion", PACKAGES[rival]])[0].decode().strip()


def c_build(program: str) -> None:
    flags = [*COMPILE_FLAGS, "-D_GNU_SOURCE", "-pthread", *LINK_FLAGS]
    if SANITIZED:
        flags.append("-fsanitize=address,undefined")
    load.program(["cc", "-o", program, f"{SOURCES}/caller.c", *flags])


def go_build(program: str) -> None:
    shutil.rmtree(BUILT / "src", ignore_errors=True)
    shutil.copytree(TOP / "bindings/go", BUILT / "src/drax/bindings/go")
    env = {"GOCACHE": f"{BUILT}/cache", **os.environ}
    env |= {"GO111MODULE": "off", "GOPATH": f"{BUILT}:/usr/share/gocode", "PKG_CONFIG": "true",
            "CGO_CFLAGS": shlex.join(COMPILE_FLAGS), "CGO_LDFLAGS": shlex.join(LINK_FLAGS),
            "CGO_LDFLAGS_ALLOW": "-Wl,-z,now"}  # go-dqlite has this flag
    load.program(["go", "build", "-tags=libsqlite3", "-o", program, f"{SOURCES}/caller.go"],
                 env=env)


def sanitizer_loaded() -> list[str]:
    """A prefix with which a program that is not sanitized can use libraries that are."""
    if not SANITIZED:
        return []
    runtime = load.program(["cc", "-print-file-name=libasan.so"])[0].decode().strip()
    return ["env", f"LD_PRELOAD={runtime}:libstdc++.so.6", "ASAN_OPTIONS=detect_leaks=0"]


@functools.cache
def command(language: str) -> list[str]:
    if language == "Python":
        return [*sanitizer_loaded(), sys.executable, "-B", f"{SOURCES}/caller.py"]
    BUILT.mkdir(exist_ok=True)
    program = f"{BUILT}/caller_{language.lower()}"
    {"C": c_build, "Go": go_build}[language](program)
    return [program] if language == "C" else [*sanitizer_loaded(), program]


def timed(trial: Trial, language: str, works: list[str], count: int, seconds: float,
          nodes: int = 1, store: str = "drax") -> Figures:
    """Only the program in C can have several nodes."""
    folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
    argv = [*command(language), store, ",".join(works), str(count), f"{seconds:f}"]
    argv += [f"127.0.0.1:{port}" for port in ports_find(nodes, adjacent=2)]
    env = os.environ | {"LD_LIBRARY_PATH": ":".join(str(each.parent) for each in LIBRARIES),
                        "PYTHONPATH": f"{TOP}/bindings/python"}
    lines = load.program(argv, cwd=folder, env=env)[0].decode().splitlines()
    return {name: float(value) for name, value in map(str.split, lines)}
