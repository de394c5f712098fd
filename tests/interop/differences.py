"""The differences between etcd and Drax that the differential test allows.

Each function here is one difference, and ETCD.md lists them all. Everything else in two
responses must be equal.
"""

from collections.abc import Iterator
from typing import Any

from api_client import Message


def messages(value: Any) -> Iterator[Message]:
    """A message and all the messages inside it."""
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for inner in value:
            yield from messages(inner)


# ---- responses: these functions change a message from either store, in place ----


def ids_and_terms(message: Message) -> None:
    """Each store has its own cluster id, member ids and term. api_client.py handles lease ids."""
    for field in ("cluster_id", "member_id", "raft_term"):
        if field in message:
            message[field] = message[field] > 0


def remaining_ttl(message: Message) -> None:
    """The time that a lease has left depends on the clock."""
    if "grantedTTL" in message:
        message["TTL"] = message["grantedTTL"] - 3000 < message["TTL"] <= message["grantedTTL"]


def order_of_leases(message: Message) -> None:
    """etcd lists leases, and the keys of a lease, in no particular order."""
    if "keys" in message:
        message["keys"].sort()
    if "leases" in message:
        message["leases"].sort(key=str)


def error_field(message: Message) -> None:
    """In JSON, Drax and etcd 3.4 repeat `message` as `error`. Debian's etcd 3.5 does not."""
    if "error" in message and message["error"] == message.get("message"):
        del message["error"]


def response_normalize(response: Message) -> Message:
    for message in messages(response):
        for difference in (ids_and_terms, remaining_ttl, order_of_leases, error_field):
            difference(message)
    return response


def deletions_at_compaction(events: list[Message], compacted: int) -> list[Message]:
    """etcd 3.4 loses the deletions at the compacted revision itself."""
    return [e for e in events if e["kv"]["mod_revision"] != compacted or "type" not in e]


def key_changed_twice(etcd: list[Message], drax: list[Message]) -> None:
    """A txn may put a key and then delete it, with a range that has no end or in a later nested
    txn. The previous pair of that deletion is the one that was put in Drax, and the one from
    before the txn in etcd."""
    for etcd_event, drax_event in zip(etcd, drax):
        if drax_event.get("prev_kv", {}).get("mod_revision") == drax_event["kv"]["mod_revision"]:
            del drax_event["prev_kv"]
            etcd_event.pop("prev_kv", None)


# ---- requests: these functions change the request that etcd gets, in place ----


def limit_without_sort_order(message: Message) -> None:
    """With a sort target but no order, etcd applies the limit first and sorts only what is left."""
    if message.get("sort_order") == "NONE":
        message["sort_order"] = "ASCEND"


def negative_revision_in_a_txn(message: Message) -> None:
    """A negative revision means the current one, but in a txn etcd can report it as compacted."""
    if message.get("request_range", {}).get("revision", 0) < 0:
        del message["request_range"]["revision"]


def request_adapt(request: Message) -> Message:
    for message in messages(request):
        limit_without_sort_order(message)
        negative_revision_in_a_txn(message)
    return request


# ---- errors ----


def trimmed(drax: Message) -> bool:
    """Drax discards history beyond --history-size, although nobody has compacted it."""
    return "compact_revision" in drax or drax.get("message", "").endswith("has been compacted")


def another_error_of_the_same_txn(request: Message, etcd: Message, drax: Message) -> bool:
    """If the operations of a txn have several faults, the stores may report different ones."""
    errors = [error.get("message", "").removeprefix("etcdserver: ") for error in (etcd, drax)]
    inside = list(messages([request.get("success"), request.get("failure")]))
    if errors == ["key not found", "requested lease not found"]:
        return any("ignore_value" in put and "lease" in put for put in inside)
    return (errors[0] in ("key not found", "requested lease not found")
            and errors[1].startswith("mvcc: required revision")
            and any("revision" in operation for operation in inside))
