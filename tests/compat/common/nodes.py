"""Nodes with authentication enabled, and their clients. All paths are relative to TOP."""

import atexit
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

import msgpack
import zmq

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(sys.argv[1]).resolve()
SOURCE = pathlib.Path(os.environ["DRAX_SOURCE"]).resolve() if "DRAX_SOURCE" in os.environ else None
TOP = pathlib.Path(tempfile.mkdtemp(prefix="drax-compat-"))
PORTS = {"node1": 27310, "node2": 27320, "node3": 27330, "killed": 27340}
YEARS_10 = 10 * 365 * 86400 * 1000
ENV = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("DRAX_", "NOTIFY_", "WATCHDOG_"))
}
ENV.update(DRAX_HISTORY="", DRAX_ENDPOINTS="127.0.0.1:27340")
# With the witness files of an earlier run, the data directories would count as rolled back.
ENV.update(dict.fromkeys(("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME"), str(TOP)))
CONTEXT = zmq.Context()
RUNNING: list["Node"] = []
MUTEX = socket.socket(socket.AF_UNIX)
os.chdir(TOP)


class NotTried(Exception):
    pass


def end() -> None:
    for node in list(RUNNING):
        node.kill()
    shutil.rmtree(TOP, ignore_errors=True)


atexit.register(end)
signal.signal(signal.SIGTERM, lambda *_: sys.exit("FAILS: ended by SIGTERM"))


def wait(what: str, reached: Callable[[], Any], seconds: int = 90) -> Any:
    limit = time.monotonic() + seconds
    while time.monotonic() < limit:
        if found := reached():
            return found
        time.sleep(0.1)
    raise NotTried(f"{what} did not come in {seconds} s")


def turn_take() -> bool:
    """The homes have fixed ports, so checks on one machine take turns."""
    try:
        MUTEX.bind("\0drax-check-v2")
    except OSError:
        return False
    return True


def run(program: str, *words: object, stdin: bytes = b"", **env: str) -> tuple[int, bytes, str]:
    """(exit code, output, errors)"""
    done = subprocess.run(
        [BUILD / "bin" / program, *map(str, words)],
        input=stdin,
        env={**ENV, **env},
        capture_output=True,
        timeout=120,
        check=False,
    )
    return done.returncode, done.stdout, done.stderr.decode(errors="replace")


def port_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


class Node:
    def __init__(self, home: str, port: int, *flags: str) -> None:
        for each in port, port + 1, port + 2:
            wait(f"a free port {each}", lambda: port_free(each))
        self.home, self.port, self.addr = home, port, f"127.0.0.1:{port}"
        with open(f"{home}.log", "ab") as log:
            self.process = subprocess.Popen(
                [
                    BUILD / "bin/draxd",
                    "--home",
                    home,
                    "--addr",
                    self.addr,
                    "--key",
                    "drax.key",
                    *flags,
                ],
                stderr=log,
                env=ENV,
                start_new_session=True,
            )
        RUNNING.append(self)

    def socket(self, who: str) -> zmq.Socket[bytes]:
        """`who`: the name of credentials, or "local" for the socket in the home."""
        client = CONTEXT.socket(zmq.REQ)
        client.linger = 0
        if who == "local":
            client.connect(f"ipc://{self.home}/run/admin.ipc")
            return client
        lines = dict(
            re.findall(r'(?m)^([\w-]+) = "(.*)"$', pathlib.Path(f"{who}.drax").read_text())
        )
        client.curve_publickey, client.curve_secretkey = (
            lines["public-key"].encode(),
            lines["secret-key"].encode(),
        )
        client.curve_serverkey = lines["server-key"].encode()
        client.connect(f"tcp://{self.addr}")
        return client

    def call(self, who: str, method: str, *params: Any, seconds: int = 15) -> list[Any]:
        """[error code or None, result or the error's text]"""
        with self.socket(who) as client:
            client.send(msgpack.packb([0, 1, method, list(params)]))
            if not client.poll(seconds * 1000):
                return ["NO ANSWER", None]
            _, _, error, result = msgpack.unpackb(client.recv(), strict_map_key=False)
            return error[:2] if error else [None, result]

    def read(self, who: str, method: str, *params: Any) -> list[Any]:
        """As `call`, with all pages of a history: where a page ends is not promised."""
        error, result = self.call(who, method, *params)
        while not error and method.startswith("history") and result["next"] <= result["revision"]:
            page = self.do(who, method, params[0], {"from": result["next"]})
            result.update(next=page["next"], events=result["events"] + page["events"])
        return [error, result]

    def do(self, who: str, method: str, *params: Any) -> Any:
        error, result = self.call(who, method, *params)
        if error:
            raise NotTried(f"{self.home}: {method} as {who}: {error}: {result}")
        return result

    def cli(self, who: str, *words: str) -> tuple[int, bytes, str]:
        """`who` may also be "key", the key file."""
        where = {"local": f"./{self.home}", "key": f"./drax.key,{self.addr}"}.get(
            who, f"./{who}.drax,{self.addr}"
        )
        return run("drax-cli", "--endpoints", where, "--timeout", "30s", *words)

    def serves(self) -> bool:
        if self.process.poll() is not None:
            last = (
                pathlib.Path(f"{self.home}.log")
                .read_text(errors="replace")
                .strip()
                .splitlines()[-1:]
            )
            raise NotTried(f"{self.home}: draxd ended with {self.process.returncode}: {last}")
        return self.call("local", "exists", "greeting", seconds=1)[0] is None

    def stop(self) -> int:
        self.process.terminate()
        code = self.process.wait(60)
        RUNNING.remove(self)
        return code

    def kill(self) -> None:
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.process.wait()
        RUNNING.remove(self)
