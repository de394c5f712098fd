"""reconfigure.py SOURCE: checks that configuring a build tree again changes no compiler command.

./run configures before every build, and a changed command would rebuild the whole tree."""

import subprocess
import sys
import tempfile
from pathlib import Path


def commands(source: str, build: str) -> str:
    """Configures the tree and returns its compiler commands."""
    quick = "-DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF"
    subprocess.run(["cmake", "-G", "Ninja", "-S", source, "-B", build, quick], check=True)
    return Path(build, "compile_commands.json").read_text(encoding="utf-8")


def main(source: str) -> None:
    with tempfile.TemporaryDirectory(prefix="drax-test-") as build:
        first = commands(source, build)
        if commands(source, build) != first:
            sys.exit("the second configuration changed the compiler commands")


if __name__ == "__main__":
    main(sys.argv[1])
