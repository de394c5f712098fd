"""What the tests of third-party programs share: three nodes, processes and HTTP requests."""

import contextlib
import http.client
import json
import os
import shutil
import signal
import ssl
import sys
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from etcd_harness import EtcdTestCase
from harness import Process, log_tail, put_until_done, wait_until

PATIENCE_S = 120
HTTP_ERRORS = (OSError, http.client.HTTPException)
# The programs use no proxy, look for no updates, and report to nobody.
ENVIRONMENT = {
    "no_proxy": "*",
    "NO_PROXY": "*",
    "CHECKPOINT_DISABLE": "1",
    "OPTOUT_LICENSE_REPORTING": "true",
    "DBUS_SESSION_BUS_ADDRESS": "disabled:",
}


class Response(NamedTuple):
    status: int  # 0 if there was no response
    text: str

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300

    def json(self) -> Any:
        return json.loads(self.text)


@contextlib.contextmanager
def exchange(url: str, method: str = "GET", body: Any = None, headers: dict[str, str] | None = None,
             ca_file: str | None = None) -> Iterator[http.client.HTTPResponse]:
    """One HTTP request with a JSON body. An HTTPS server must have a certificate from `ca_file`."""
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=30)
    if parts.scheme == "https":
        context = ssl.create_default_context(cafile=ca_file)
        connection = http.client.HTTPSConnection(parts.netloc, timeout=30, context=context)
    with contextlib.closing(connection):
        connection.request(method, url.partition(parts.netloc)[2],
                           None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", **(headers or {})})
        yield connection.getresponse()


def fetch(*request: Any, **options: Any) -> Response:
    """Takes the arguments of exchange(), and reads the whole response."""
    try:
        with exchange(*request, **options) as response:
            return Response(response.status, response.read().decode())
    except HTTP_ERRORS as error:
        return Response(0, str(error))


def stop(process: Process) -> None:
    process.signal(signal.SIGTERM)
    process.wait(PATIENCE_S)


def etcd_addrs(nodes: list[Any]) -> list[str]:
    return [node.etcd for node in nodes]


class ProgramTestCase(EtcdTestCase):
    """Each test has three new nodes, `drax`, and a directory, `folder`."""

    def setUp(self) -> None:
        super().setUp()
        self.drax = self.drax_start()
        self.addrs = etcd_addrs(self.drax.nodes)
        self.urls = [node.etcd_url for node in self.drax.nodes]
        self.folder: str = self.directory()
        self.processes: list[Process] = []

    def drax_start(self) -> Any:
        return self.etcd_cluster(3)

    def file_write(self, name: str, text: str) -> str:
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def start(self, *argv: str, env: dict[str, str] | None = None) -> Process:
        """Starts a program that ends with the test. Its log has both of its output streams."""
        self.assertTrue(shutil.which(argv[0]), f"{argv[0]} is missing; ./run interop installs it")
        process = Process(["sh", "-c", 'exec "$@" >&2', "sh", *argv],
                          {**ENVIRONMENT, "HOME": self.folder, **(env or {})}, cwd=self.folder)
        self.addCleanup(process.close)
        self.processes.append(process)
        return process

    def finish(self, process: Process, timeout: float = PATIENCE_S) -> str:
        """Waits until a program has ended successfully, and returns its output."""
        code = process.wait(timeout)
        process.close()
        self.assertEqual(code, 0, log_tail(process.log))
        return "\n".join(process.lines())

    def eventually(self, what: str, condition: Callable[[], Any]) -> Any:
        try:
            return wait_until(condition, PATIENCE_S, what, interval=0.2)
        except AssertionError:
            for process in self.processes:
                print(f"\n{process.log[0]}\n{log_tail(process.log[1:], 20)}", file=sys.stderr)
            raise

    def drax_leader_kill(self) -> None:
        """Kills the node that leads, and waits until the other two accept writes."""
        self.drax.leader().crash()
        for node in self.drax.nodes:
            if node.alive():
                put_until_done(node, "leader-killed", "", PATIENCE_S)
