"""Nodes under a small memory limit: heavy writes end no actor, and a limit that is too small is
refused at startup."""

import collections
import os
import subprocess
import unittest
from collections.abc import Callable

from arena import in_parallel
from control_group import memory_reported
from harness import DraxTestCase, Node, environment, put_until_done, wait_until
from wire import RpcError

MIB = 1 << 20
# The address sanitizer adds shadow memory and red zones, and delays the reuse of freed memory.
LIMIT_BYTES = 128 * MIB * (4 if os.environ.get("DRAX_SANITIZED") == "1" else 1)
WRITTEN_BYTES = 20 * MIB  # through each node, of each size of value
PIPELINE = 4
KEY_BYTES = 4096
LONG_KEYS = 40_000
CAUGHT_UP_S = 60
COUNTED_S = 60


def writer(value_bytes: int, keys: int) -> Callable[[Node], None]:
    """Writes new keys through a node, `keys` in each txn, as fast as the node takes them."""
    value = os.urandom(value_bytes)

    def write(node: Node) -> None:
        pending: collections.deque[int] = collections.deque()
        with node.client() as client:
            for batch in range(WRITTEN_BYTES // (value_bytes * keys)):
                prefix = f"{node.name}/{value_bytes}/{batch}"
                puts = [["put", [f"{prefix}/{key}", value]] for key in range(keys)]
                pending.append(client.send("txn", [], puts, []))
                if len(pending) > PIPELINE:
                    try:
                        client.answer(pending.popleft())
                    except RpcError as error:
                        assert error.code in ("UNAVAILABLE", "TIMEOUT"), error
    return write


def key_count(node: Node) -> int | None:
    """Counts the long keys. Returns None if that takes longer than one request may, as it does on a
    slow machine. The node keeps what it has counted, so the next request continues from there."""
    with node.client() as client:
        try:
            return int(client.call("range", "k", "l", count_only=True)["count"])
        except RpcError as error:
            assert error.code == "UNAVAILABLE", error
            return None


class SmallMemory(DraxTestCase):
    def test_heavy_writes_and_a_snapshot_end_no_actor(self) -> None:
        def flags(number: int) -> dict[str, list[str]]:
            return {"flags": ["--actors", "threads"] if number == 1 else []}
        cluster = self.cluster(3, env=memory_reported(LIMIT_BYTES), each=flags)
        *writing, lagging = cluster.nodes
        lagging.stop()
        cluster.leader(among=writing)
        for value_bytes, keys in ((1000, 500), (30_000, 30), (1_500_000, 1)):
            in_parallel(writer(value_bytes, keys), writing)
        lagging.start()
        in_parallel(writer(10_000, 50), writing)
        put_until_done(writing[0], "last", "v", CAUGHT_UP_S)
        revision = writing[0].status()["revision"]
        wait_until(lambda: lagging.status()["revision"] >= revision, CAUGHT_UP_S, "the snapshot")
        self.assertTrue(any("sending a snapshot" in line for node in writing for line in node.log))
        for node in cluster.nodes:
            self.assertEqual([line for line in node.log if "MiB of memory" in line], [])

    def test_long_keys_may_take_more_space_than_the_limit(self) -> None:
        node = self.node(env=memory_reported(LIMIT_BYTES))
        keys = [str(number).rjust(KEY_BYTES, "k") for number in range(LONG_KEYS)]
        with node.client() as client:
            for first in range(0, LONG_KEYS, 250):
                client.call("txn", [], [["put", [key, ""]] for key in keys[first:first + 250]], [])
        self.assertEqual(wait_until(lambda: key_count(node), COUNTED_S, "the count"), LONG_KEYS)
        self.assertEqual([line for line in node.log if "MiB of memory" in line], [])

    def test_a_limit_that_is_too_small_is_refused_in_one_sentence(self) -> None:
        for limit, flags, needed in ((64, [], 96), (512, ["--max-request", "16MiB"], 560)):
            node = self.node(start=False, flags=flags)
            env = environment(memory_reported(limit * MIB))
            ended = subprocess.run(node.argv(), env=env, timeout=30,
                                   capture_output=True, text=True, check=False)
            self.assertEqual(ended.returncode, 78)
            self.assertRegex(ended.stderr, rf"\Adraxd: .* {limit} MiB is too small.* {needed} MiB"
                                           r".*--max-request \d+\.\n\Z")


if __name__ == "__main__":
    unittest.main()
