"""The largest requests that PROTOCOL.md allows, all at once. An overloaded node answers every
client, and its processes survive. Afterwards it serves the same requests one by one."""

import itertools
import secrets
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any

from harness import ACTORS, DraxTestCase, Node
from wire import Client, RpcError, request_pack

REQUEST = 16 << 20  # --max-request at the most
KEY = 4096
OPERATIONS = 1024  # compares of a transaction, and operations in each list
KEYS = 100000  # that a transaction may visit
TOGETHER_S = 20
ANSWER_S = 60  # the node gives up after 4.5 s, but a busy machine may tell it late
SERVED_S = 900


class User:
    """Retries a request if the node had no time or space for it, as the protocol requires."""

    def __init__(self, client: Client, ending: threading.Event) -> None:
        self.client, self.ending = client, ending
        self.name, self.seqs = secrets.token_bytes(16), itertools.count(1)

    def once(self) -> dict[str, object]:
        return {"client": self.name, "seq": next(self.seqs)}

    def call(self, method: str, *params: object) -> dict[str, Any]:
        """Returns an empty answer if it was stopped before the node responded."""
        deadline = time.monotonic() + SERVED_S
        while not self.ending.is_set():
            try:
                return self.client.call(method, *params, timeout=ANSWER_S)
            except RpcError as error:
                if error.code not in ("TIMEOUT", "UNAVAILABLE") or time.monotonic() > deadline:
                    raise
        return {}


Work = Callable[[User], None]


def key(folder: str, number: int) -> bytes:
    return f"{folder}/{number:06}/".encode().ljust(KEY, b"k")


def largest_put(number: int) -> Work:
    def put(user: User) -> None:
        name, some, once = key("large", number), bytes(1 << 16), user.once()
        rest = len(request_pack(1 << 31, "put", [name, some, once])) - len(some)
        user.call("put", name, bytes(REQUEST - rest), once)

    return put


def largest_get(user: User) -> None:
    found = user.call("get", key("large", 0))
    assert not found or len(found["value"]) > REQUEST - 2 * KEY


def many_put(user: User) -> None:
    for first in range(0, KEYS, OPERATIONS):
        numbers = range(first, min(first + OPERATIONS, KEYS))
        user.call("txn", [], [["put", [key("many", i), b""]] for i in numbers], [], user.once())


def txn_write(user: User) -> None:
    compares = [[key("txn", i), "version", "!=", 1 << 50] for i in range(OPERATIONS)]
    value = bytes(REQUEST // OPERATIONS - 2 * (KEY + 32))
    puts = [["put", [key("txn", i), value]] for i in range(OPERATIONS)]
    done = user.call("txn", compares, puts, [], user.once())
    assert not done or done["succeeded"]


def txn_read(user: User) -> None:
    gets = [["get", [key("many", i)]] for i in range(OPERATIONS - 1)]
    count = ["range", ["many/", "many0", {"count_only": True}]]
    done = user.call("txn", [], [*gets, count], [], user.once())
    assert not done or done["results"][-1]["count"] == KEYS


def small(user: User) -> None:
    user.call("put", "small", "value", user.once())
    found = user.call("get", "small")
    assert not found or found["value"] == b"value"


class Load(threading.Thread):
    """Repeats one action, on its own connection."""

    def __init__(self, node: Node, work: Work, ending: threading.Event) -> None:
        super().__init__(daemon=True)
        self.node, self.work, self.ending = node, work, ending
        self.problem: Exception | None = None

    def run(self) -> None:
        try:
            with self.node.client() as client:
                user = User(client, self.ending)
                while not self.ending.is_set():
                    self.work(user)
        except Exception as problem:  # the test's own thread raises it
            self.problem = problem
            self.ending.set()


class Maxima(DraxTestCase):
    def test_together(self) -> None:
        node = self.node(flags=["--max-request", str(REQUEST)])
        before = node.actors()
        self.assertEqual(set(before), set(ACTORS))
        user = User(self.client(node), threading.Event())
        puts = [largest_put(number) for number in range(4)]
        works = [*puts, *[largest_get] * 4, txn_write, txn_read, small]
        many_put(user)
        puts[0](user)
        ending = threading.Event()
        loads = [Load(node, work, ending) for work in works]
        for load in loads:
            load.start()
        ending.wait(TOGETHER_S)
        ending.set()
        for load in loads:
            load.join()
            if load.problem:
                raise load.problem
        for work in works:
            work(user)
        self.assertEqual(node.actors(), before)


if __name__ == "__main__":
    unittest.main()
