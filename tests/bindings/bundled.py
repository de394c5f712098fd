"""Builds a wheel that bundles this build of Drax, and installs it as a user would."""

import functools
import pathlib
import shutil
import sys

from harness import BIN
from stranger import SOURCE, run, top


@functools.cache
def programs() -> pathlib.Path:
    """The folder `bin` of a new virtual environment, with the wheel and the system's packages."""
    source = shutil.copytree(SOURCE / "bindings/python", top() / "source")
    offline = "--no-index", "--no-cache-dir", "--no-deps"
    build = "wheel", *offline, "--no-build-isolation", "-w", top(), source
    run(sys.executable, "-m", "pip", *build, env={"DRAX_BUILD": str(pathlib.Path(BIN).parent)})
    (wheel,) = top().glob("drax-*-py3-none-manylinux_*.whl")
    run(sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", top() / "venv")
    folder = top() / "venv/bin"
    run(folder / "python", "-I", "-m", "pip", "install", *offline, "--ignore-installed", wheel)
    return folder
