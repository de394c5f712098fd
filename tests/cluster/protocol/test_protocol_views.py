"""The option `view`: all pages of a list or a range have one revision, beside writers.

DRAX_VIEW_MIB sets the size of the large directory (24): 1024 before a release."""

import os
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import PATIENCE_S, DraxTestCase, Node, pid_rss, wait_until
from wire import Client, RpcError

LARGE_MIB = int(os.environ.get("DRAX_VIEW_MIB", "24"))
VALUE = bytes(8192)
PER_MIB = (1 << 20) // len(VALUE)
STORAGE_MOST_BYTES = 512 << 20  # the limit under which tests/chaos/expensive.py runs a whole node
VIEWS = 16  # that a node has
Page = dict[str, Any]


def name(number: int) -> str:
    return f"d/{number:07}"


def fill(client: Client, mib: int) -> int:
    """Returns the number of keys."""
    for first in range(0, mib * PER_MIB, PER_MIB):
        puts = [["put", [name(number), VALUE]] for number in range(first, first + PER_MIB)]
        client.call("txn", [], puts, [])
    return mib * PER_MIB


def pages(client: Client, **options: Any) -> Iterator[Page]:
    page = client.call("list", "d", view=0, **options)
    yield page
    while page["more"]:
        after = page["pairs"][-1]["key"]
        page = client.call("list", "d", view=page["view"], after=after, **options)
        yield page


def pages_if_served(client: Client) -> list[Page]:
    """Empty if the node was too slow."""
    try:
        return [*pages(client)]
    except RpcError as error:
        assert error.code == "UNAVAILABLE", error
        return []


class Writer(threading.Thread):
    """Rewrites keys all over the directory with each transaction."""

    def __init__(self, node: Node, keys: int) -> None:
        super().__init__(daemon=True)
        self.node, self.keys = node, keys
        self.writes = 0
        self.ending = threading.Event()

    def run(self) -> None:
        with self.node.client() as client:
            while not self.ending.is_set():
                numbers = [*range(self.writes % 7, self.keys, self.keys // 32), self.keys - 1]
                puts = [["put", [name(number), os.urandom(len(VALUE))]] for number in numbers]
                client.call("txn", [], puts, [])
                self.writes += 1

    def close(self) -> None:
        self.ending.set()
        self.join()


class Views(DraxTestCase):
    def test_a_large_directory_beside_a_writer(self) -> None:
        node = self.node()
        client, storage = self.client(node), node.pid_of("storage")
        keys = fill(client, LARGE_MIB)
        writer = self.own(Writer(node, keys))
        writer.start()
        revisions, names, highest = set(), [], 0
        for page in pages(client):
            revisions.add(page["revision"])
            names += [pair["key"] for pair in page["pairs"]]
            self.assertLessEqual(max(pair["index"] for pair in page["pairs"]), page["revision"])
            highest = max(highest, pid_rss(storage))
            writes = writer.writes
            wait_until(lambda: writer.writes > writes, PATIENCE_S, "a write", interval=0.001)
        print(f"{LARGE_MIB} MiB beside {writer.writes} writes: storage had {highest >> 20} MiB")
        self.assertEqual(len(revisions), 1)
        self.assertEqual(names, [name(number) for number in range(keys)])
        if "libasan" not in Path(f"/proc/{storage}/maps").read_text():  # it keeps freed memory
            self.assertLess(highest, STORAGE_MOST_BYTES)

    def test_options_and_the_end_of_a_view(self) -> None:
        node = self.node()
        client = self.client(node)
        keys = fill(client, 3)
        for small in {"limit": 5}, {"keys_only": True}:
            self.assertNotIn("view", client.call("list", "d", view=0, **small))
        self.assertNotIn("view", client.call("range", "d/", "d0", view=0, whole=True))
        self.fails("INVALID_ARGUMENT", client.call, "txn", [], [["list", ["d", {"view": 0}]]], [])

        lease = client.call("lease_grant", 600_000)["lease"]
        client.call("put", name(keys - 1), VALUE, lease=lease)
        lives = pages(client, lives=True)
        next(lives)
        first = client.call("range", "d/", "d0", view=0, reverse=True)
        self.assertEqual((first["count"], first["more"]), (keys, True))
        client.call("lease_revoke", lease)
        client.call("delete_tree", "d")
        self.assertGreater([*lives][-1]["pairs"][-1]["ttl_ms"], 500_000)

        rest = "range", "d/", first["pairs"][-1]["key"]
        self.fails("INVALID_ARGUMENT", client.call, *rest, view=first["view"], revision=1)
        last = client.call(*rest, view=first["view"], reverse=True, limit=2)
        left = keys - len(first["pairs"])
        self.assertEqual([pair["key"] for pair in last["pairs"]], [name(left - 1), name(left - 2)])
        self.assertEqual((last["count"], last["revision"]), (left, first["revision"]))
        self.assertNotIn("view", last)
        self.fails("COMPACTED", client.call, *rest, view=first["view"])

    def test_a_list_passes_many_deleted_keys_in_several_turns(self) -> None:
        client = self.client(self.node())
        keys = fill(client, 2)
        for first in range(0, 200_000, 1000):
            puts = [["put", [f"d/-/{number:06}", ""]] for number in range(first, first + 1000)]
            client.call("txn", [], puts, [])
        client.call("delete_tree", "d/-")
        listed = wait_until(lambda: pages_if_served(client), PATIENCE_S, "a list")
        self.assertEqual(sum(len(page["pairs"]) for page in listed), keys)

    def test_a_follower_gives_a_view_of_all_that_was_written(self) -> None:
        cluster = self.cluster(3)
        leader = cluster.leader()
        writer, reader = self.client(leader), self.client(cluster.followers()[0])
        fill(writer, 2)
        for _ in range(5):
            index = writer.call("put", "d/last", "")["index"]
            self.assertEqual([*pages(reader)][-1]["pairs"][-1]["index"], index)
        view = reader.call("list", "d", view=0)["view"]
        self.fails("COMPACTED", writer.call, "list", "d", view=view)

    def test_a_view_is_freed_when_its_connection_closes(self) -> None:
        node = self.node()
        staying = self.client(node)
        fill(staying, 3)
        slow = pages(staying)
        next(slow)

        def is_freed() -> bool:
            with node.client() as leaving:
                view = leaving.call("list", "d", view=0)["view"]
            time.sleep(5)  # a request for the view would keep it open
            try:
                staying.call("list", "d", view=view, limit=1)
            except RpcError as error:
                return error.code == "COMPACTED"
            return False

        wait_until(is_freed, PATIENCE_S, "the end of an abandoned view")
        self.assertFalse([*slow][-1]["more"])

    def test_stalled_lists_give_way_to_a_new_one(self) -> None:
        client = self.client(self.node())
        fill(client, 2)
        stalled = [client.call("list", "d", view=0)["view"] for _ in range(VIEWS)]
        wait_until(lambda: pages_if_served(client), PATIENCE_S, "a list")
        self.fails("COMPACTED", client.call, "list", "d", view=stalled[0])
