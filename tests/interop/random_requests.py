"""Seeded random requests of the etcd v3 API, both valid and invalid.

The requests depend only on the seed and on what etcd has answered so far.
"""

import random
from typing import Any

from api_client import Message

# etcd's sort is stable only for up to 12 pairs, so these keys have one order even if values tie.
FEW_KEYS = [b"\0", b"/", b"/a", b"a", b"a\0", b"a/", b"a/b", b"a/b/c", b"a0", b"b", b"\xff",
            b"\xff\xff"]
# A range of these keys needs several pages of the native protocol.
MANY_KEYS = [b"many/%04d" % number for number in range(1536)]
BULK_KEYS = 1024  # Drax deletes more keys than this in the background
LARGE_VALUE_BYTES = 1500
TXN_OPERATIONS_MAX = 128
TXN_LEVELS = 4
UNKNOWN_LEASE = 987654321987
COMPARE_FIELDS = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision",
                  "VALUE": "value", "LEASE": "lease"}
REVISION_FILTERS = ["min_mod_revision", "max_mod_revision", "min_create_revision",
                    "max_create_revision"]


class Requests:
    def __init__(self, seed: int, keys: list[bytes]) -> None:
        self.random = random.Random(seed)
        self.keys = keys
        self.revision = 1  # the caller keeps these three up to date
        self.compacted = 0
        self.leases: list[str] = []

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, *choices: Any) -> Any:
        return self.random.choice(choices)

    def flags(self, **probabilities: float) -> Message:
        return {name: True for name, chance in probabilities.items() if self.chance(chance)}

    # ---- fields ----

    def key(self) -> bytes:
        return b"" if self.chance(0.005) else self.random.choice(self.keys)

    def value(self) -> bytes:
        if self.keys is MANY_KEYS:
            return self.random.randbytes(LARGE_VALUE_BYTES)
        return self.pick(b"", b"\0", b"1", b"1", b"10", b"2", b"\xff", self.random.randbytes(20))

    def interval(self, single: float) -> Message:
        """One key with the probability `single`. Otherwise a range, which may be empty."""
        key, end = sorted([self.key(), self.key()], reverse=self.chance(0.05))
        if self.chance(single):
            return {"key": self.key()}
        stem = key.rstrip(b"\xff")
        prefix_end = stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\0"
        return {"key": key, "range_end": self.pick(end, end, end + b"\0", prefix_end, b"\0")}

    def some_revision(self) -> int:
        """Mostly a recent revision, but also one beside the compacted or the current revision."""
        if self.chance(0.2):
            return max(1, self.pick(self.compacted, self.revision) + self.pick(-1, 0, 1))
        oldest = max(1, self.compacted, self.revision - self.pick(5, 20, 200))
        return self.random.randint(oldest, self.revision)

    def lease(self) -> str | int:
        """Mostly a recent lease, which may have been revoked."""
        if not self.leases or self.chance(0.05):
            return UNKNOWN_LEASE
        return self.random.choice(self.leases[-3:])

    # ---- requests ----

    def put(self) -> Message:
        request = self.flags(prev_kv=0.4, ignore_value=0.06, ignore_lease=0.06)
        request["key"] = self.key()
        if "ignore_value" not in request or self.chance(0.1):
            request["value"] = self.value()
        if self.chance(0.1 if "ignore_lease" in request else 0.25):
            request["lease"] = self.lease()
        return request

    def range(self) -> Message:
        request = self.interval(single=0.2)
        request |= self.flags(keys_only=0.2, count_only=0.1, serializable=0.15)
        if self.chance(0.4):
            request["limit"] = self.pick(-1, 1, 1, 2, self.random.randint(1, len(self.keys)))
        if self.chance(0.35):
            request["revision"] = -1 if self.chance(0.03) else self.some_revision()
        if self.chance(0.5):
            ties = ["VERSION", "CREATE", "MOD"] if self.keys is FEW_KEYS else []
            request["sort_target"] = self.pick("KEY", "VALUE", *ties)
            request["sort_order"] = self.pick("NONE", "ASCEND", "DESCEND", "DESCEND")
        filters = [name for name in REVISION_FILTERS if self.chance(0.1)]
        return request | {name: self.some_revision() for name in filters}

    def delete_range(self) -> Message:
        return self.interval(single=0.7) | self.flags(prev_kv=0.5)

    def compare(self) -> Message:
        target = self.pick(*COMPARE_FIELDS)
        results = ["EQUAL", "NOT_EQUAL", "GREATER", "LESS"]
        operand: Any = self.pick(0, 0, -1, self.some_revision(), self.some_revision())
        if target == "VERSION":
            operand = self.random.randint(-1, 3)
        elif target == "VALUE":
            operand = self.value()
        elif target == "LEASE":
            operand = self.pick(0, self.lease())
            results = results[:2] if operand else results  # lease ids have no common order
        request = self.interval(single=0.6) | {"target": target, "result": self.pick(*results)}
        return request if self.chance(0.05) else request | {COMPARE_FIELDS[target]: operand}

    def operation(self, level: int) -> Message:
        if self.chance(0.003):
            return {}
        if level < TXN_LEVELS and self.chance(0.2):
            return {"request_txn": self.txn(level + 1)}
        kind = self.pick("put", "put", "range", "range", "delete_range")
        return {f"request_{kind}": getattr(self, kind)()}

    def txn(self, level: int = 1) -> Message:
        if self.chance(0.02):  # the outer transactions use up some of the limit
            count = TXN_OPERATIONS_MAX + self.random.randint(3 - 3 * level, 1)
            return {"success": [{"request_range": {"key": self.keys[0]}}] * count}
        most = 4 if level == 1 else 2
        return {
            "compare": [self.compare() for _ in range(self.pick(0, 1, 1, 1, 2, 3))],
            "success": [self.operation(level) for _ in range(self.random.randint(0, most))],
            "failure": [self.operation(level) for _ in range(self.random.randint(0, most))],
        }

    def overlapping_txn(self, level: int = 1) -> Message:
        """Only writes, mostly in nested transactions, for the rules about duplicate keys."""
        def write() -> Message:
            if level < TXN_LEVELS and self.chance(0.8 / level ** 2):
                return {"request_txn": self.overlapping_txn(level + 1)}
            if self.chance(0.5):
                key = self.random.choice(self.keys)  # values of MANY_KEYS must not tie in a sort
                return {"request_put": {"key": key, "value": key}}
            return {"request_delete_range": self.interval(single=0.4)}

        return {"success": [write() for _ in range(self.random.randint(1, 3))],
                "failure": [write() for _ in range(self.random.randint(0, 1))]}

    def bulk_put(self, keys: list[bytes], **options: Any) -> Message:
        puts = [{"key": key, "value": self.value(), **options} for key in keys]
        return {"success": [{"request_put": put} for put in puts]}

    def most_keys(self) -> Message:
        """A range of more than BULK_KEYS of MANY_KEYS."""
        margin = (len(MANY_KEYS) - BULK_KEYS) // 2
        first, end = self.random.randrange(margin), -self.random.randrange(1, margin)
        return {"key": MANY_KEYS[first], "range_end": MANY_KEYS[end]}

    def some_keys(self) -> Message:
        """A range of 300 of MANY_KEYS."""
        first = self.random.randrange(len(MANY_KEYS) - 300)
        return {"key": MANY_KEYS[first], "range_end": MANY_KEYS[first + 300]}

    def compaction(self) -> Message:
        # Without `physical`, etcd discards old revisions at some later time.
        return {"revision": self.some_revision(), "physical": True}

    def lease_grant(self) -> Message:
        """No lease expires during a run, because the stores would expire it at different steps."""
        chosen = {"ID": self.pick(2**62 + 1, 2**63 - 1, -5)} if self.chance(0.4) else {}
        ttl = 9_000_000_001 if self.chance(0.05) else self.pick(3600, 7200, 86400)
        return chosen | {"TTL": ttl}

    def time_to_live(self) -> Message:
        return self.flags(keys=0.7) | {"ID": self.lease()}

    def watch(self) -> Message:
        request = self.interval(single=0.3) | self.flags(prev_kv=0.5)
        if self.chance(0.05):
            request["range_end"] = request["key"]
        if self.chance(0.2):
            request["start_revision"] = max(1, self.compacted - self.pick(0, 1))
        elif self.chance(0.5):
            request["start_revision"] = self.some_revision() + self.pick(0, 0, 0, 5)
        if self.chance(0.3):
            request["filters"] = [self.pick("NOPUT", "NODELETE")]
        if self.chance(0.2):
            request["watch_id"] = self.random.randint(1, 8)
        return request
