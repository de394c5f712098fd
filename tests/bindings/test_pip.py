"""pip compiles libdrax unless the installed one is at least as new as the package.

The installed library is a stub that has only a version, and `cmake` is a mock that is too old.
"""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest

from harness import environment
from stranger import SOURCE, run, top


def pip_compiles(installed: str, build: str = "") -> bool:
    """If pip tries to compile, it must stop at the old CMake."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=top()))
    for name in "bindings/python", "include", "packaging":
        shutil.copytree(SOURCE / name, folder / name)
    (folder / "cmake").write_text("#!/bin/sh\necho cmake version 3.25.1\n")
    (folder / "cmake").chmod(0o755)
    (folder / "stub.c").write_text(f'const char *drax_version(void) {{ return "{installed}"; }}')
    run("cc", "-shared", "-fPIC", "-o", folder / "libdrax.so.0", folder / "stub.c")
    env = {"PATH": f"{folder}:/usr/bin:/bin", "LD_LIBRARY_PATH": str(folder), "DRAX_BUILD": build}
    pip = sys.executable, "-m", "pip", "install", "--no-index", "--no-cache-dir", "--no-deps"
    source = folder / "bindings/python"
    done = subprocess.run(
        [*pip, "--no-build-isolation", "--target", folder / "site", source],
        env=environment(env),
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    stopped = "CMake 4.4 or later (found 3.25.1" in done.stderr
    assert stopped == (done.returncode != 0), done.stderr
    assert stopped != (folder / "site/drax").exists()
    return stopped


class Pip(unittest.TestCase):
    def test_only_an_older_library_is_replaced(self) -> None:
        project = tomllib.loads((SOURCE / "bindings/python/pyproject.toml").read_text())["project"]
        major, minor, _ = map(int, project["version"].split("."))
        self.assertTrue(pip_compiles(f"{major}.{minor - 1}.9" if minor else f"{major - 1}.9.9"))
        self.assertFalse(pip_compiles(f"{major}.{minor}.0"))
        self.assertFalse(pip_compiles(f"{major}.{minor + 10}.0"))

    def test_an_unbundled_package_needs_no_tool(self) -> None:
        self.assertFalse(pip_compiles("0.1.0", build="none"))
