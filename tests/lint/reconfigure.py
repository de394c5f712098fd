"""reconfigure.py SOURCE: checks that configuring a build tree again changes no compiler command.

./run configures before every build, and a changed command would rebuild the whole tree. Only
./run build after a plain ./run must change them, to add link-time optimization. ./run test only
adds commands, so that it does not compile the product again."""

import subprocess
import sys
import tempfile
from pathlib import Path


def commands(source: str, build: str, preset: str) -> str:
    """Configures the tree and returns its compiler commands."""
    subprocess.run(["cmake", "-G", "Ninja", "-S", source, "-B", build, "--preset", preset],
                   check=True)
    return Path(build, "compile_commands.json").read_text(encoding="utf-8")


def main(source: str) -> None:
    with tempfile.TemporaryDirectory(prefix="drax-test-") as build:
        first = commands(source, build, "try")
        if commands(source, build, "try") != first:
            sys.exit("the second configuration changed the compiler commands")
        if not set(first.splitlines()) <= set(commands(source, build, "test").splitlines()):
            sys.exit("the tests change the compiler commands of the product")
        if "-flto" in first or "-flto" not in commands(source, build, "release"):
            sys.exit("only the preset release must have link-time optimization")


if __name__ == "__main__":
    main(sys.argv[1])
