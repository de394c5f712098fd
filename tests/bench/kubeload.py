"""Compiles and runs kubeload.c, the load generator for the etcd API that needs little CPU time."""

import atexit
import contextlib
import functools
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator

import load

Figures = dict[str, float]


@functools.cache
def program() -> str:
    folder = tempfile.mkdtemp(prefix="drax-bench-kubeload-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    source, path = pathlib.Path(__file__).with_suffix(".c"), os.path.join(folder, "kubeload")
    nghttp2 = load.program(["pkg-config", "--cflags", "--libs", "libnghttp2"])[0].decode()
    flags = ["-O2", "-D_GNU_SOURCE", *shlex.split(nghttp2), "-lm"]
    load.program(["cc", "-o", path, str(source), *flags])
    return path


@contextlib.contextmanager
def running(endpoints: list[str], flags: str) -> Iterator[Callable[[], Figures]]:
    """Yields a function that waits for the end of the load and returns its figures. Requests that
    failed are one of the figures. If the load was cut short, the function raises AssertionError."""
    argv = [program(), "-e", ",".join(endpoints), *flags.split()]

    def result() -> Figures:
        text, complaint = process.communicate()
        assert text, f"kubeload {flags}: {complaint.decode().strip()}"
        return json.loads(text)

    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield result
        finally:
            process.kill()


def run(endpoints: list[str], flags: str) -> Figures:
    with running(endpoints, flags) as result:
        return result()
