"""Installs Drax with `cmake --install`, and runs a compiler that finds it."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from harness import BIN

SOURCE = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(BIN).parent
SANITIZERS = os.environ.get(
    "DRAX_CFLAGS", ""
)  # the flags that this build's libraries require


class Installed(unittest.TestCase):
    """`top` is a directory that lasts as long as the class, and `variables` is its environment."""

    top: pathlib.Path
    variables: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.top = pathlib.Path(tempfile.mkdtemp(prefix="drax-pages-"))
        cls.addClassCleanup(shutil.rmtree, cls.top)
        subprocess.run(
            ["cmake", "--install", str(BUILD), "--prefix", str(cls.top / "usr")],
            check=True,
            capture_output=True,
            timeout=120,
        )
        lib = next(cls.top.rglob("libdrax.so")).parent
        compiler = cls.top / "usr/bin/cc"
        compiler.write_text(
            f'#!/bin/sh\nexec /usr/bin/cc -Wall -Wextra -Werror {SANITIZERS} "$@"\n',
            encoding="ascii",
        )
        compiler.chmod(0o755)
        cls.variables = {
            "PATH": f"{cls.top}/usr/bin:/usr/bin:/bin",
            "LD_LIBRARY_PATH": str(lib),
            "PKG_CONFIG_PATH": str(lib / "pkgconfig"),
        }
