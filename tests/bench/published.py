"""Which figures docs/PERFORMANCE.md and README.md show.

They must come from one machine and one commit, so all of their rows are measured together. That
takes about 12 minutes on two cores, and a new row has to be worth its time.
"""

from typing import NamedTuple


class Choice(NamedTuple):
    """A figure that helps to choose between Drax and another store. Lower must be better."""

    row: str
    figure: str
    title: str
    in_readme: bool = True


# The README must have the one in which Drax is furthest behind etcd.
CHOICES = [
    Choice("calls_python", "get_p50_us", "one node in Python, beside SQLite: a get", False),
    Choice("calls_python", "put_p50_us", "one node in Python, beside SQLite: a put"),
    Choice("workers", "get_us", "a web worker in Python, beside Redis: a get"),
    Choice("workers", "cached_us",
           "a web worker in Python, beside Redis: a read from `db.cache`, up to 1 s old", False),
    Choice("replicas_dqlite", "put_follower_us",
           "three nodes in Go, beside dqlite: a put at a follower"),
    Choice("replicas_dqlite", "get_follower_us",
           "three nodes in Go, beside dqlite: a get, for which only Drax asks a quorum"),
    Choice("apiserver", "took_s",
           "three servers, beside etcd: kube-apiserver creates and updates 10,000 objects"),
    Choice("apiserver", "with_cache_mb",
           "three servers, beside etcd: a server's memory after that, with the page cache"),
    Choice("sync10", "write_p50_us",
           "syncs of 10 ms, beside etcd: a write, at 300 writes a second", False),
    Choice("sync10", "renewal_p50_us", "syncs of 10 ms, beside etcd: a lease renewal"),
]
COMPARED_ROWS = list(dict.fromkeys(choice.row for choice in CHOICES))

# heading: the rows of which that section shows all figures, for Drax alone
SECTIONS = {"Fleets": ["fleet", "client"], "An embedded node": ["embedded"]}

PUBLISHED = COMPARED_ROWS + [name for names in SECTIONS.values() for name in names]
