"""A modest etcd client, which must not notice what other clients do to the nodes."""

import itertools
import threading
import time
import unittest

import grpc

from etcd_harness import EtcdNode, EtcdUser
from grpc_client import GrpcClient, prefix
from harness import wait_until

DIRECTORY = "/small-puts"
INTERVAL_S = 0.02  # between two puts through the same node
WATCH_S = 7 * 24 * 3600


class Bystander:
    """Through each node, it sends small puts, and it watches all of them.

    A put is retried up to `retries` times, each time at the next node."""

    def __init__(self, test: unittest.TestCase, nodes: list[EtcdNode],
                 cert_of: EtcdUser | None = None, retries: int = 0,
                 interval_s: float = INTERVAL_S) -> None:
        self.test = test
        self.interval_s = interval_s
        self.failures: list[str] = []
        self.retried: list[grpc.RpcError] = []  # each of these attempts may have been applied
        self.seconds: list[float] = []  # of each put
        self.written: list[int] = []  # the revisions of the puts
        self.seen: dict[str, list[int]] = {}  # the revisions of the events, by node
        self.stopping = threading.Event()
        clients = {node.name: GrpcClient(test, node, cert_of) for node in nodes}
        for name, client in clients.items():
            self.watch_start(name, client)
        ring = 2 * list(clients.items())
        self.writers = [threading.Thread(target=self.write, args=[ring[at:at + 1 + retries]])
                        for at in range(len(nodes))]
        test.addCleanup(self.stopping.set)
        for writer in self.writers:
            writer.start()

    def fail(self, what: str, error: grpc.RpcError) -> None:
        self.failures.append(f"{what}: {error.code().name} {error.details()}")

    def put(self, key: bytes, route: list[tuple[str, GrpcClient]]) -> None:
        (name, client), *others = route
        try:
            self.written.append(client.put(key, bytes(256)))
        except grpc.RpcError as error:
            if others and error.code() == grpc.StatusCode.UNAVAILABLE:
                self.retried.append(error)
                self.put(key, others)
            else:
                self.fail(f"a put through {name}", error)

    def write(self, route: list[tuple[str, GrpcClient]]) -> None:
        for number in itertools.count():
            began = time.monotonic()
            self.put(f"{DIRECTORY}/{number % 1000}".encode(), route)
            self.seconds.append(time.monotonic() - began)
            if self.stopping.wait(self.interval_s):
                return

    def watch_start(self, name: str, client: GrpcClient) -> None:
        stream = client.stream(timeout_s=WATCH_S)
        seen = self.seen[name] = [stream.create(**prefix(f"{DIRECTORY}/".encode())).header.revision]

        def watch() -> None:
            try:
                for response in stream.call:
                    seen.extend(event.kv.mod_revision for event in response.events)
                    if response.canceled:
                        self.failures.append(f"the watch on {name}: {response}")
            except grpc.RpcError as error:
                self.fail(f"the watch on {name}", error)
        threading.Thread(target=watch, daemon=True).start()

    def revision(self) -> int:
        """A recent revision. The watches no longer need any older one."""
        return min(seen[-1] for seen in self.seen.values())

    def stop(self) -> None:
        """Stops writing, and prints the latency of the puts."""
        self.stopping.set()
        for writer in self.writers:
            writer.join()
        ms = sorted(round(seconds * 1000) for seconds in self.seconds)
        print(f"small puts: {len(ms)}, {len(self.retried)} retried, p50 {ms[len(ms) // 2]} ms, "
              f"p99 {ms[len(ms) * 99 // 100]} ms, maximum {ms[-1]} ms")

    def check(self) -> None:
        """After stop(): no call has failed, and each watch has seen every put once."""
        wait_until(lambda: self.failures or self.revision() >= max(self.written), 60, "all events")
        self.test.assertEqual(self.failures[:10], [], f"{len(self.failures)} small calls failed")
        events = {name: seen[1:] for name, seen in self.seen.items()}
        unconfirmed = set().union(*events.values()) - set(self.written)
        self.test.assertLessEqual(len(unconfirmed), len(self.retried), "events without a put")
        expected = sorted([*self.written, *unconfirmed])
        for name, seen in events.items():  # the last unconfirmed events may still be on their way
            self.test.assertTrue(seen == expected[:len(seen)], f"the events on {name} differ")
