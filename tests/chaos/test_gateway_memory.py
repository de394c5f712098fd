"""Under a memory limit, one user's largest loads do not end the gateway, and a second user's small
puts succeed. The node is only told the limit (support/memory_limit.c)."""

import contextlib
import functools
import os
import time
import unittest
from collections.abc import Callable

from control_group import memory_reported
from harness import put_until_done, wait_until
from keyed import KeyedTestCase, key_give
from watching import Watcher
from wire import Client, RpcError, request_pack

LIMIT_BYTES = int(os.environ.get("DRAX_GATEWAY_LIMIT_MIB", "512")) << 20
TIMEOUT_S = 60
LOAD_S = 2
CONNECTIONS = 200
DEAF_CONNECTIONS = 40
LARGE = bytes(1_500_000)
PAGES = 30  # more than the buffers of a connection hold
BUFFER_BYTES = LIMIT_BYTES // 32  # a little more than the write buffer of storage


class GatewayMemory(KeyedTestCase):
    count = 0

    def setUp(self) -> None:
        super().setUp()
        env = memory_reported(LIMIT_BYTES, "quarantine_size_mb=4")
        self.first = key_give(self.node(start=False, env=env), self.key_file).start()
        put_until_done(self.first, "app/large", LARGE, TIMEOUT_S)
        self.gateway = self.first.pid_of("gateway")
        self.heavy = self.user(write=["app"])
        self.other = self.connect(self.user(write=["other"]))

    def other_is_served(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.other.call("put", "other/k", "v")
        self.assertEqual(self.first.pid_of("gateway"), self.gateway)

    def each_connection(self, count: int, act: Callable[[Client], None], **options: int) -> None:
        clients = [self.connect(self.heavy, None, **options) for _ in range(count)]
        for client in clients:
            client.call("ping")
        for client in clients:
            act(client)

    def test_every_watch_and_poll_hears_a_large_change(self) -> None:
        start = {"from": self.first.call("put", "app/config", "")["index"] + 1}
        watchers = [Watcher(self.first.addr, **self.heavy.keys) for _ in range(CONNECTIONS)]
        polls = []
        for watcher in watchers:
            self.addCleanup(watcher.close)
            polls.append(watcher.send("watch", "app/config", wait_ms=600000, **start))
            for _ in range(4):
                watcher.watch("watch", "app/config", **start)
        value = LARGE[:200_000]
        self.first.call("put", "app/config", value)
        self.other_is_served(0.2)
        for watcher, poll in zip(watchers, polls):
            self.assertEqual(watcher.answer(poll, TIMEOUT_S)["events"][0]["value"], value)
            for _ in range(4):
                while not (events := watcher.note(TIMEOUT_S)["events"]):
                    pass
                self.assertEqual(events[0]["value"], value)
        self.other_is_served(0)

    def test_changes_that_storage_leaves_out_are_heard_from_history(self) -> None:
        # One deletion has more events than storage sends ahead of the gateway.
        count = LIMIT_BYTES // 190_000
        keys = [f"app/tree/{number:04}".ljust(4096, "k") for number in range(count)]
        for first in range(0, len(keys), 300):
            self.first.call("txn", [], [["put", [key, ""]] for key in keys[first:][:300]], [])
        start = {"from": self.first.call("put", "app/mark", "")["index"] + 1}
        with Watcher(self.first.addr, **self.heavy.keys) as watcher:
            watcher.watch("watch_tree", "app/tree", **start)
            self.first.call("delete_tree", "app/tree")
            self.assertEqual([event["key"] for event in watcher.note(TIMEOUT_S)["events"]], keys)
            self.first.call("put", "app/tree/later", "")
            self.assertEqual(watcher.note(TIMEOUT_S)["events"][0]["key"], "app/tree/later")
        self.other_is_served(0)

    def test_many_connections_send_large_requests(self) -> None:
        put = request_pack(1, "put", ["app/large", LARGE])

        def send(client: Client) -> None:
            client.socket.send(put, copy=False)

        self.each_connection(CONNECTIONS, send)
        self.other_is_served(LOAD_S)

    def test_many_connections_do_not_read_their_answers(self) -> None:
        def ask(client: Client) -> None:
            for _ in range(8):
                client.send("get", "app/large")

        def overflows() -> bool:
            """The gateway stops reading for a connection once an answer waits for it. How many
            answers were already under way depends on timing, so the test adds connections."""
            self.each_connection(DEAF_CONNECTIONS, ask, RCVHWM=1, RCVBUF=4096)
            assert self.first.process
            return any("some are dropped" in line for line in self.first.process.lines())

        self.first.call("put", "other/large", LARGE)
        wait_until(overflows, TIMEOUT_S, "a dropped answer", interval=LOAD_S)
        self.other_is_served(LOAD_S)
        self.assertEqual(self.other.call("get", "other/large")["value"], LARGE)

    def test_stalled_watches_keep_only_two_write_buffers_of_storage(self) -> None:
        """A view keeps the write buffer of its moment, so the third one displaces the first."""
        for page in range(PAGES):
            self.first.call("put", f"app/pages/{page}", LARGE)

        def begins(watcher: Watcher) -> bool:
            with contextlib.suppress(RpcError):  # it may time out while it waits for a view
                return bool(watcher.watch("watch_tree", "app/pages")["more"])
            return False

        options: dict[str, object] = {**self.heavy.keys, "RCVHWM": 1, "RCVBUF": 4096}
        watchers = [self.enterContext(Watcher(self.first.addr, **options)) for _ in range(3)]
        for watcher in watchers:
            wait_until(functools.partial(begins, watcher), TIMEOUT_S, "a view")
            for number in range(BUFFER_BYTES // len(LARGE) + 2):
                self.first.call("put", f"app/filler/{number}", LARGE)
        pairs = 0
        while "compacted" not in (note := watchers[0].note(TIMEOUT_S)):
            pairs += len(note.get("pairs", []))
            self.assertLess(pairs, PAGES - 1, "the first watch has kept its view")


if __name__ == "__main__":
    unittest.main()
