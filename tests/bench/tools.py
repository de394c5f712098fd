"""Compiles this folder's programs when they are first needed, and runs kubeload.c."""

import contextlib
import functools
import json
import os
import shlex
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import load
from harness import BIN

Figures = dict[str, float]  # of one round on one store; `failed` counts the requests that failed

HERE = Path(__file__).resolve().parent
BUILT = Path(BIN).resolve().parent / "load"


@functools.cache
def program(name: str) -> str:
    BUILT.mkdir(exist_ok=True)
    path = str(BUILT / name)
    if name == "etcdload":
        env = {"GOCACHE": f"{BUILT}/cache", **os.environ}
        env |= {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode"}
        load.program(["go", "build", "-o", path], cwd=HERE / name, env=env)
    else:
        nghttp2 = load.program(["pkg-config", "--cflags", "--libs", "libnghttp2"])[0].decode()
        flags = ["-O2", "-D_GNU_SOURCE", *shlex.split(nghttp2), "-lm"]
        load.program(["cc", "-o", path, f"{HERE}/{name}.c", *flags])
    return path


@contextlib.contextmanager
def kubeload_running(endpoints: list[str], flags: str) -> Iterator[Callable[[], Figures]]:
    """Yields a function that waits for the end of the load and returns its figures."""
    argv = [program("kubeload"), "-e", ",".join(endpoints), *flags.split()]

    def result() -> Figures:
        text, complaint = process.communicate()
        assert text, f"kubeload {flags}: {complaint.decode().strip()}"
        return json.loads(text)

    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield result
        finally:
            process.kill()


def kubeload(endpoints: list[str], flags: str) -> Figures:
    with kubeload_running(endpoints, flags) as result:
        return result()


def merge(found: Figures, more: Figures, prefix: str = "") -> None:
    """Adds figures under names that begin with `prefix`, and adds up the failed requests."""
    failed = found.get("failed", 0) + more.get("failed", 0)
    found.update({prefix + name: value for name, value in more.items()}, failed=failed)
