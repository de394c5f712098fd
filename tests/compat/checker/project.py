"""Programs that use the present build's libraries: Python scripts, and the project in host/, which
is built against an installation in the working directory."""

import functools
import re
import subprocess
import sys
from pathlib import Path

from harness import environment
from installed import BUILD, SANITIZERS, SOURCE


@functools.cache
def library(name: str) -> Path:
    """The earlier releases are built deeper in the same tree."""
    return min(BUILD.rglob(f"{name}.so.0"), key=lambda path: len(path.parts))


def python_variables() -> dict[str, str]:
    folders = [str(library(name).parent) for name in ("libdrax", "libdrax_node")]
    variables = {"PYTHONPATH": str(SOURCE / "bindings/python"),
                 "LD_LIBRARY_PATH": ":".join(folders)}
    loaded = subprocess.check_output(["ldd", library("libdrax")], text=True)
    if asan := re.search(r"libasan\S* => (\S+)", loaded):
        preload = f"{asan[1]}:libstdc++.so.6:{BUILD}/tests/support/libdrax_quiet_fork.so"
        variables.update(LD_PRELOAD=preload, ASAN_OPTIONS="detect_leaks=0")
    return variables


def python_command(script: str, *words: str) -> list[str]:
    return [sys.executable, "-B", str(Path(__file__).with_name(script)), *words]


def python_run(script: str, *words: str) -> bytes:
    return subprocess.check_output(python_command(script, *words), timeout=300,
                                   env=environment(python_variables()))


def cmake(*words: str | Path) -> str:
    done = subprocess.run(["cmake", *words], capture_output=True, text=True, timeout=300,
                          check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def prefix() -> Path:
    path = Path("usr").resolve()
    if not path.exists():
        cmake("--install", BUILD, "--prefix", path)
    return path


def configure(way: str) -> list[str]:
    """The lines that CMake prints, with its options. `way` is the command that finds Drax."""
    output = Path(way, "output.txt")
    if not output.exists():
        where = f"-DCMAKE_PREFIX_PATH={prefix()}" if way == "find_package" else f"-DSOURCE={SOURCE}"
        output.write_text(cmake("-L", "-S", Path(__file__).with_name("host"), "-B", way, where,
                                f"-DCMAKE_C_FLAGS={SANITIZERS}"))
    return output.read_text().splitlines()


def program(target: str) -> Path:
    """Builds the program that uses this target of the installation, or that has this name."""
    name = target.removeprefix("drax::")
    configure("find_package")
    cmake("--build", "find_package", "--target", name)
    return Path("find_package", name).resolve()
