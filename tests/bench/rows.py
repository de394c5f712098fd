"""What is measured, and what it must come to: the rows of docs/PERFORMANCE.md with their goals.

A row is measured at once and can be asked for alone; each of its lines is one figure of it, with its goals. Figures are
those of the three stores, or of Drax with what the row is about ("drax") and without ("base").
"""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Line:
    """One figure, and what Drax's is to be: at least (`less`: at most) so many times a peer's or base's; under "", so much."""

    title: str
    figure: str
    unit: str
    must: dict
    aim: dict = field(default_factory=dict)
    less: bool = False

    def kept(self, goals, figures):
        """Whether Drax's figure keeps all goals; None without goals, or when a store that it takes was not measured."""
        if not goals or any(name and name not in figures for name in goals):
            return None
        own = figures["drax"][self.figure]
        bounds = [factor * (figures[against][self.figure] if against else 1) for against, factor in goals.items()]
        return all(own <= bound if self.less else own >= bound for bound in bounds)


@dataclass(frozen=True)
class Row:
    """`limit_s`: it is given up after that, whatever goes wrong."""

    name: str
    lines: tuple
    limit_s: int
    plan: dict = field(default_factory=dict)
    kind: str = "load"
    long: bool = False

    @property
    def alone(self):
        """It starts stores of its own."""
        return self.kind not in ("load", "watch", "failover", "freeze")

    @property
    def apart(self):
        """It has a table of its own."""
        return self.kind in ("line", "secure", "steady", "tree")

    def titles(self, plan):
        """Each line with its title."""
        return [(line, line.title.format(**plan)) for line in self.lines]


def rate(title, must=None, aim=None):
    return (Line(title, "rate", "/s", must or {}, aim or {}),)


def p50(title, must, aim):
    return (Line(title, "p50_us", "us", {"etcd": must}, {"etcd": aim}, less=True),)


def load(work, clients, connections):
    return {"work": work, "clients": clients, "connections": connections}


def watch(connections):
    return {"rate": 500, "watchers": 100, "connections": connections}


def line(rtt_ms, mbit):
    """Never behind etcd, whatever lies between the hosts, as far as two runs can tell."""
    works = {"put": "put", "far_put": "put at a follower", "get": "linearizable get",
             "far_get": "linearizable get at a follower", "large": "put of 16 kB"}
    return Row(f"line{rtt_ms}" if mbit == GIGABIT else f"line{mbit}m",
               tuple(Line(f"{{rtt_ms}} ms, {{mbit:,}} Mbit/s: {title}", f"{name}_rate", "/s", {"etcd": 0.97})
                     for name, title in works.items()),
               1800, {"rtt_ms": rtt_ms, "mbit": mbit}, "line", True)


GIGABIT = 1000
SECURE_WORKS = [(work, clients, connections) for work in ("put", "get") for clients, connections in ((64, 16), (256, 32))]
ROWS = [
    Row("put1", p50("put, 1 client, p50", 0.6, 0.4), 600, load("put", 1, 1)),
    Row("put64", rate("put, 64 clients", {"etcd": 4}, {"etcd": 6}), 600, load("put", 64, 16)),
    Row("put256", rate("put, 256 clients", {"etcd": 4.5}, {"etcd": 8}), 600, load("put", 256, 32)),
    Row("put1000", rate("put, 1,000 clients", {"etcd": 5.5}, {"etcd": 8}), 600, load("put", 1000, 64)),
    Row("get1", p50("linearizable get, 1 client, p50", 0.7, 0.4), 600, load("get", 1, 1)),
    Row("get64", rate("linearizable get, 64 clients", {"etcd": 5}, {"etcd": 8}), 600, load("get", 64, 16)),
    Row("get256", rate("linearizable get, 256 clients", {"etcd": 7}, {"etcd": 10}), 600, load("get", 256, 32)),
    Row("sget256", rate("stale get, 256 clients", {"zookeeper": 4}, {"zookeeper": 6}), 600, load("sget", 256, 32)),
    Row("mix256", rate("90% gets, 10% puts, 256 clients"), 600, load("mix", 256, 32)),
    Row("watch", (Line("watch, 500 puts/s, 100 watchers: p50 latency", "p50_us", "us", {"etcd": 0.4}, {"etcd": 0.25}, True),
                  Line("watch, 500 puts/s, 100 watchers: server CPU per put", "cpu_us", "us", {"etcd": 0.4}, {"etcd": 0.3}, True)),
        600, watch(10), "watch"),
    Row("watch1", (Line("watch, 100 watchers on one connection: p50 latency", "p50_us", "us", {}, less=True),
                   Line("watch, 100 watchers on one connection: server CPU per put", "cpu_us", "us", {}, less=True)),
        600, watch(1), "watch"),
    Row("fanout", (Line("one put a second to {watchers:,} watchers: slowest delivery", "max_us", "us",
                        {"etcd": 0.5}, {"etcd": 0.2}, True),),
        600, {"rate": 1, "watchers": 10000, "connections": 10}, "watch"),
    Row("failover", (Line("kill -9 of the leader to the next write", "took_s", "s", {"": 0.1}, {}, True),),
        600, {}, "failover"),
    Row("freeze", (Line("SIGSTOP of the leader to the next write", "took_s", "s", {"etcd": 0.8}, {"": 0.3}, True),),
        600, {}, "freeze"),
    Row("api", (Line("etcd API: put, 1 client, p50", "put1_p50_us", "us", {"etcd": 1}, {"etcd": 0.7}, True),
                Line("etcd API: put, 256 clients", "put256_rate", "/s", {"etcd": 1.5}, {"etcd": 3}),
                Line("etcd API: server CPU per put, 256 clients", "put256_cpu_us", "us", {"etcd": 0.5}, {"etcd": 0.25}, True),
                Line("etcd API: linearizable get, 256 clients", "get256_rate", "/s", {"etcd": 1.5}, {"etcd": 3})),
        900, {"works": [("put", 1, 1), ("put", 256, 32), ("get", 256, 32)]}, "api"),
    Row("put1m", rate("put of 1 MB, 1 client"), 800, load("put", 1, 1), "large"),
    Row("get1m", rate("get of 1 MB, 1 client", {"etcd": 4}, {"etcd": 6}), 800, load("get", 1, 1), "large"),
    Row("get1m_many", rate("get of 1 MB, 1 client, {keys} values"), 800,
        load("get", 1, 1) | {"keys": 200}, "large"),
    Row("watches", rate("put, 256 clients, with 10,000 idle watches", {"base": 0.9}), 800,
        {"what": "watches", "count": 10000}, "idle"),
    Row("clients", rate("put, 256 clients, with 10,000 idle clients", {"base": 0.9}), 800,
        {"what": "clients", "count": 10000}, "idle"),
    Row("five", rate("put, 256 clients, five nodes instead of three", {"base": 0.7}, {"base": 0.8}), 800, {"count": 5}, "servers"),
    Row("tree", (Line("slowest put of one client during a `delete_tree` of {keys:,} keys", "longest_us", "us",
                      {"": 20000}, {"": 5000}, True),), 800, {"keys": 100000}, "tree"),
    Row("steady", (Line("{rate:,} puts/s for {seconds:,} s: p99.9 latency divided by p50", "tail", "times", {"": 10}, {"": 5}, True),),
        2400, {"rate": 5000, "seconds": 1800}, "steady", True),
    Row("secure", tuple(Line(f"encrypted {work}, {clients} clients", f"{work}{clients}_rate", "/s", {"base": 0.7, "etcd": 3})
                        for work, clients, _ in SECURE_WORKS), 1800, {"works": SECURE_WORKS}, "secure", True),
    *(line(rtt_ms, GIGABIT) for rtt_ms in (1, 10, 50, 150)), *(line(10, mbit) for mbit in (100, 10)),
    Row("catch_up", (Line("a new server catches up with {keys:,} values of {size:,} bytes, under load", "took_s", "s",
                          {"etcd": 1}, {"etcd": 0.5}, True),),
        3600, {"keys": 250000, "size": 4000, "rate": 1000}, "catch_up", True),
    Row("kubernetes", (Line("kube-apiserver creates and updates {objects:,} objects: time", "took_s", "s",
                            {"etcd": 0.95}, {"etcd": 0.7}, True),
                       Line("kube-apiserver: CPU time of the three servers", "cpu_s", "s", {"etcd": 0.8}, {"etcd": 0.4}, True),
                       Line("kube-apiserver: peak memory per server", "peak_mb", "MB", {"etcd": 0.5}, {"etcd": 0.25}, True)),
        5400, {"objects": 20000, "size": 4000}, "kubernetes", True),
    Row("million", (Line("time from restart to first read, {keys:,} keys", "took_s", "s", {"": 0.3}, {"": 0.1}, True),
                    Line("disk space per server after {keys:,} puts", "disk_mb", "MB", {"": 375}, {"": 300}, True),
                    Line("memory per server with {keys:,} keys", "memory_mb", "MB", {"": 120}, {"": 80}, True)),
        1800, {"keys": 1000000}, "million", True),
    Row("keys", rate("put, 256 clients, {keys:,} keys instead of 100,000", {"base": 0.9}, {"base": 1}),
        3600, {"keys": 10000000}, "keys", True),
]
