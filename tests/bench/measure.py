"""The rows of rows.py, measured: every kind of row gives {store: {figure: median of the rounds}}, and with each figure
also its least and its most, as "FIGURE_spread".

Stores are measured in turns, each when the servers have done what earlier work left to them.

- Before each round, the servers get up to a minute to become idle, and a second to warm up.
- Clients of Drax and etcd ask the leader. rows.py gives the number of connections that they share.
- etcd is restarted before the gets, because after writes it reads at a fraction of its normal rate.
- The latency of a watch event counts from the time at which the put was scheduled (Drax) or
  actually sent (etcd). etcd's writer has its own connection.
"""

import contextlib
import pathlib
import statistics
import sys
import time

from catch_up import RoomyEtcd, catch_up
from etcd_api import DraxEtcdApi
from harness import Process
from hosts import Hosts
from kubernetes_load import kubernetes_load
from peers import Etcd, ZooKeeper, ZooKeeperLarge
from secure import DraxKeyed, EtcdTls
from store import Drax, NotMeasured, quiet_wait
from tails import beside_deletion, steady

IDLE = pathlib.Path(__file__).with_name("idle.py")
IDLE_PROCESSES = 4  # a process has too few descriptors for all
IDLE_TIMEOUT_S = 120
WARM_S = 1
REST_S = 6  # a last flush comes by the clock, and then room is given back
FAILOVERS = 11  # election timeouts are random, so a median needs more rounds
RESTARTS = 3
SMALL_KEYS = 100000
LARGE_BYTES, LARGE_KEYS = 1000000, 20
LINE_KEYS = 1000
LINE_WORKS = [("put", 0, "put", 256), ("far_put", 1, "put", 256), ("get", 0, "get", 256), ("far_get", 1, "get", 256),
              ("large", 0, "put", 16000)]
PUT = {"work": "put", "clients": 256, "connections": 32}


def medians(runs):
    figures = {}
    for figure in runs[0]:
        values = [run[figure] for run in runs]
        figures[figure] = statistics.median(values)
        figures[figure + "_spread"] = [min(values), max(values)]
    return figures


@contextlib.contextmanager
def forgiven(name, figures):
    """A peer that fails is left out of the row and its figures; Drax is not."""
    try:
        yield
    except NotMeasured:
        figures.pop(name, None)
    except AssertionError as problem:
        if name in ("drax", "base", "threads"):
            raise
        print(f"{name} is left out: {problem}", file=sys.stderr)
        figures.pop(name, None)


class Measure:
    """Owns the stores that several rows share, which are started when the first of them needs them."""

    def __init__(self, kinds, peers, rounds, seconds, keys):
        self.kinds, self.peers = kinds, peers
        self.count, self.seconds, self.keys = rounds, seconds, keys
        self.stack = contextlib.ExitStack()
        self.shared = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.shared_close()

    def shared_close(self):
        self.shared = {}
        self.stack.close()

    def row(self, row):
        return getattr(self, "row_" + row.kind)(**row.plan)

    def opened(self, stack, kind, **options):
        store = kind(**options) if issubclass(kind, Drax) else kind(self.peers, **options)
        stack.callback(store.close)
        return store

    def rounds(self, stores, work, count=None):
        """work(store) gives figures of one round."""
        runs = {name: [] for name in stores}
        for _ in range(count or self.count):
            for name in list(runs):
                quiet_wait(stores.values())
                with forgiven(name, runs):
                    runs[name].append(work(stores[name]))
        return {name: medians(found) for name, found in runs.items()}

    def loaded(self, store, keys, **plan):
        """One round, after a while of the same work that does not count."""
        store.load(keys=keys, seconds=WARM_S, **plan)
        return store.load(keys=keys, seconds=self.seconds, **plan)

    # ---- stores side by side ----

    def side_by_side(self):
        if not self.shared:
            opened = [self.opened(self.stack, kind) for kind in self.kinds]
            for store in opened:
                store.fill(self.keys)
            self.shared = {store.name: store for store in opened}
        return self.shared

    def row_load(self, **plan):
        for store in self.side_by_side().values():
            if plan["work"] in ("get", "sget"):
                store.reads_prepare()
        return self.rounds(self.side_by_side(), lambda store: self.loaded(store, self.keys, **plan))

    def row_large(self, keys=LARGE_KEYS, **plan):
        """On stores of its own: the values stay."""
        with contextlib.ExitStack() as stack:
            roomy = {ZooKeeper: ZooKeeperLarge} if keys > LARGE_KEYS else {}
            stores = {kind.name: self.opened(stack, roomy.get(kind, kind)) for kind in self.kinds}
            for store in stores.values():
                store.fill(keys, LARGE_BYTES)
            return self.rounds(stores, lambda store: self.loaded(store, keys, size=LARGE_BYTES, **plan))

    def row_watch(self, **plan):
        return self.rounds(self.side_by_side(), lambda store: store.watch(seconds=self.seconds, **plan))

    def row_failover(self):
        return self.rounds(self.side_by_side(), lambda store: {"took_s": store.failover()}, FAILOVERS)

    def row_freeze(self):
        return self.rounds(self.side_by_side(), lambda store: {"took_s": store.freeze()}, FAILOVERS)

    def works(self, stores, works):
        """Several loads on the same stores. A figure's name begins with its work and clients, as in put64_rate."""
        figures = {name: {} for name in stores}
        for store in stores.values():
            store.fill(self.keys)
        for work, clients, connections in works:
            for store in stores.values() if work == "get" else ():
                store.reads_prepare()
            runs = self.rounds(stores, lambda store: self.loaded(
                store, self.keys, work=work, clients=clients, connections=connections))
            figures = {name: own | {f"{work}{clients}_{figure}": value for figure, value in runs[name].items()}
                       for name, own in figures.items() if name in runs}
        return figures

    def api_kinds(self):
        return [DraxEtcdApi] + [Etcd] * (Etcd in self.kinds)

    def row_api(self, works):
        assert self.peers, "it needs etcd's load generator"
        with contextlib.ExitStack() as stack:
            stores = [stack.enter_context(contextlib.closing(kind(self.peers))) for kind in self.api_kinds()]
            return self.works({store.name: store for store in stores}, works)

    # ---- what takes long to set up ----

    def row_catch_up(self, keys, size, rate):
        kinds = [Drax] + [RoomyEtcd] * (Etcd in self.kinds)
        with contextlib.ExitStack() as stack:
            stores = {kind.name: self.opened(stack, kind) for kind in kinds}
            for store in stores.values():
                store.fill(keys, size)
            return self.rounds(stores, lambda store: catch_up(store, rate))

    def row_kubernetes(self, objects, size):
        """Each round has new stores, and only one runs at a time."""
        runs = {kind: [] for kind in self.api_kinds()}
        for _ in range(self.count):
            for kind, found in runs.items():
                with contextlib.closing(kind(self.peers or "")) as store:
                    found.append(kubernetes_load(store, objects, size))
        return {kind.name: medians(found) for kind, found in runs.items()}

    def row_million(self, keys):
        """Each store alone on the machine."""
        figures = {}
        for kind in self.kinds:
            with forgiven(kind.name, figures), contextlib.ExitStack() as stack:
                store = self.opened(stack, ZooKeeperLarge if kind is ZooKeeper else kind)
                store.fill(keys)
                time.sleep(REST_S)
                quiet_wait([store])
                sizes = {"disk_mb": store.disk_mb(), "memory_mb": store.memory_mb()}
                restarts = self.rounds({store.name: store}, lambda store: {"took_s": store.restart()}, RESTARTS)
                figures[store.name] = {**sizes, **restarts.get(store.name, {})}
        return figures

    def row_keys(self, keys):
        with contextlib.ExitStack() as stack:
            stores = {"base": self.opened(stack, self.kinds[0]), "drax": self.opened(stack, self.kinds[0])}
            counts = {stores["base"]: SMALL_KEYS, stores["drax"]: keys}
            for store, count in counts.items():
                store.fill(count)
            figures = self.rounds(stores, lambda store: self.loaded(store, counts[store], **PUT))
            quiet_wait(stores.values())
            for name, store in stores.items():
                figures[name].update({"disk_mb": store.disk_mb(), "memory_mb": store.memory_mb()})
            return figures

    # ---- tails ----

    def row_steady(self, rate, seconds):
        with contextlib.closing(self.kinds[0]()) as store:
            store.fill(self.keys)
            return self.rounds({"drax": store}, lambda store: steady(store, self.keys, rate, seconds), 1)

    def row_tree(self, keys):
        with contextlib.closing(self.kinds[0]()) as store:
            return self.rounds({"drax": store}, lambda store: beside_deletion(store, keys))

    # ---- hosts with lines between them ----

    def row_line(self, rtt_ms, mbit):
        """Each store alone, asked at its leader and at another server; in a network of its own (network_enter)."""
        figures = {}
        for kind in self.kinds:
            with forgiven(kind.name, figures), contextlib.ExitStack() as stack:
                hosts = Hosts(3, rtt_ms / 1000, mbit)
                stack.callback(hosts.close)
                store = self.opened(stack, kind, hosts=hosts)
                store.fill(LINE_KEYS)
                figures[kind.name] = {}
                for name, behind, work, size in LINE_WORKS:
                    store.behind = behind
                    runs = self.rounds({kind.name: store}, lambda store: self.loaded(
                        store, LINE_KEYS, work=work, clients=64, connections=16, size=size))
                    figures[kind.name].update({f"{name}_{figure}": value for figure, value in runs[kind.name].items()
                                               if figure.startswith("rate")})
        return figures

    # ---- Drax with something more, and without ----

    def row_idle(self, what, count):
        with contextlib.ExitStack() as stack:
            store = self.opened(stack, self.kinds[0])
            store.fill(self.keys)
            runs = {"base": [], "drax": []}
            for _ in range(self.count):
                quiet_wait([store])
                runs["base"].append(self.loaded(store, self.keys, **PUT))
                with idle(what, store.target(), count):
                    quiet_wait([store])
                    runs["drax"].append(self.loaded(store, self.keys, **PUT))
            return {name: medians(found) for name, found in runs.items()}

    def row_secure(self, works):
        kinds = {"base": Drax, "drax": DraxKeyed} | ({"etcd": EtcdTls} if Etcd in self.kinds else {})
        with contextlib.ExitStack() as stack:
            return self.works({name: self.opened(stack, kind) for name, kind in kinds.items()}, works)

    def row_servers(self, count):
        with contextlib.ExitStack() as stack:
            stores = {"base": self.opened(stack, self.kinds[0]), "drax": self.opened(stack, self.kinds[0], servers=count)}
            for store in stores.values():
                store.fill(self.keys)
            return self.rounds(stores, lambda store: self.loaded(store, self.keys, **PUT))


@contextlib.contextmanager
def idle(what, addr, count):
    """So many clients or watches at one node, as long as the body runs."""
    with contextlib.ExitStack() as stack:
        processes = []
        for _ in range(IDLE_PROCESSES):
            processes.append(Process([sys.executable, "-B", str(IDLE), what, addr, str(count // IDLE_PROCESSES)]))
            stack.callback(processes[-1].close)
        for process in processes:
            process.line_wait(lambda line: line == "ready", IDLE_TIMEOUT_S)
        yield
