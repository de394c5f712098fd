"""Lets a test wait on the clock of the cluster, so that it passes on a machine of any speed."""

import uuid

from harness import PATIENCE_S, Node, wait_until
from wire import Client


def cluster_time_wait(through: Client | Node, ms: int) -> None:
    """Returns when everything has expired that had at most `ms` left to live at the call.

    Keys and leases expire in the order of their deadlines, so this waits for a key that is due
    after them. That key adds two revisions."""
    key = f"~expiry/{uuid.uuid4()}"
    through.call("put", key, "", ttl_ms=ms + 1)
    wait_until(lambda: not through.call("exists", key)["exists"], PATIENCE_S, "an expiry")
