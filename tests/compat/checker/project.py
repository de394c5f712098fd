"""Installs the present build in the working directory, and builds the project in host/ there."""

import subprocess
from pathlib import Path

from installed import BUILD, SANITIZERS, SOURCE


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
    """Builds the program that uses this target of the installation."""
    name = target.removeprefix("drax::")
    configure("find_package")
    cmake("--build", "find_package", "--target", name)
    return Path("find_package", name).resolve()
