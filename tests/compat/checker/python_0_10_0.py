"""Programs that open data of release 0.10.0.

    python_0_10_0.py client ADDR   prints the greeting of the fleet that `client` belongs to
    python_0_10_0.py django        checks the entries of Django's cache"""

import sys
import warnings

import drax
from drax.django import DraxCache


def greeting_print(addr: str) -> None:
    """`peer` names no member, so only the stored addresses lead to the fleet."""
    with drax.open("client", addr=addr, peer=addr, voters=3, key="drax.key", timeout=60,
                   start_wait="60s") as node:
        sys.stdout.buffer.write(node.get("greeting") or b"")


def cache_check() -> None:
    warnings.filterwarnings("ignore", "Cache key")  # memcached would refuse some of these
    for prefix in "", "my site":
        cache = DraxCache("django", {"KEY_PREFIX": prefix, "OPTIONS": {"timeout": 60}})
        assert cache.get("session") == {"user": 7, "prefix": prefix}
        assert cache.get("flag") is True
        assert cache.get("k" * 5000) == "long"
        assert cache.incr("hits") == 42
    cache.get_client().close()


if __name__ == "__main__":
    if sys.argv[1] == "client":
        greeting_print(sys.argv[2])
    else:
        cache_check()
