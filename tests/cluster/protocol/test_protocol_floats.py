"""Whole floats in place of integers, as JavaScript's encoders write numbers beyond 32 bits."""

import math

import msgpack
import zmq
from harness import Node, ServerTestCase


class Floats(ServerTestCase):
    server: Node

    def test_leases_and_locks(self) -> None:
        call = self.c.call
        lease = call("lease_grant", 60000.0)["lease"]
        value = msgpack.packb(1.0)  # only looks like a float
        call("put", "leased", value, lease=float(lease))
        self.assertEqual(call("get", "leased")["value"], value)
        call("lease_revoke", float(lease))
        self.fails("KEY_NOT_FOUND", call, "get", "leased")
        token = float(call("lock", "job", ttl_ms=60000)["token"])
        call("put", "result", "v", fence=["job", token])
        self.fails("LOCK_LOST", call, "unlock", "job", token + 1)
        call("unlock", "job", token)

    def test_revisions(self) -> None:
        call = self.c.call
        call("revision_raise", float(2**40))
        index = call("put", "k", "old", client="me", seq=1.0)["index"]
        self.assertEqual(call("put", "k", "old", client="me", seq=1)["index"], index)
        unchanged = ["k", "index", "=", float(index)]
        self.assertTrue(call("txn", [unchanged], [["put", ["k", "new"]]], [])["succeeded"])
        events = call("watch", "k", wait_ms=0.0, **{"from": float(index + 1)})["events"]
        self.assertEqual([event["value"] for event in events], [b"new"])

    def test_only_whole_numbers_in_range(self) -> None:
        self.fails("LEASE_NOT_FOUND", self.c.call, "lease_get", float(2**53 - 1))
        for number in 1.5, 2**51 + 0.5, -1.0, float(2**53), 1e300, math.inf, math.nan:
            self.fails("INVALID_ARGUMENT", self.c.call, "lease_get", number)
        self.fails("INVALID_ARGUMENT", self.c.call, "put", "k", 1.0)

    def test_an_encoder_that_has_only_floats_of_32_bits(self) -> None:
        with zmq.Context() as context, context.socket(zmq.REQ) as socket:
            socket.rcvtimeo, socket.linger = 30000, 0
            socket.connect(f"tcp://{self.server.addr}")
            socket.send(msgpack.packb([0.0, 7.0, "lease_grant", [6e4]], use_single_float=True))
            _, msgid, error, result = msgpack.unpackb(socket.recv())
        self.assertEqual((msgid, error, result["ttl_ms"]), (7, None, 60000))
