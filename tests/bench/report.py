"""Figures of rows as text: a line while it runs, and docs/PERFORMANCE.md."""

import textwrap

import stamp
from plot import peers_found, times_better
from rows import ROWS

PEERS = ("etcd", "zookeeper")
NAMES = ("drax", "threads", "base", *PEERS)

HEAD = """\
# Performance

This page compares Drax with etcd, which runs the same workloads on the same machine. Look at the
ratios, because the absolute figures will differ on your hardware. If a row has several rounds, its
figure is their median, and their range is in parentheses.

The text under each table names the versions that were measured. etcd 3.5.30 is the newest version
that Debian packages. Newer releases of etcd (3.6 and 3.7) exist, and were not measured.

"""

THREADS = """\
By default a node runs its three actors as separate processes. With `draxd --actors threads` they
are threads of one process."""

COSTS = """\
This table shows the 99th percentile of the latency (p99), and the CPU time that one operation costs
the servers and the client."""

PAUSES = """\
These rows show how long background work, such as flushes and compactions, holds up a request."""

BASE = """\
Each row compares Drax under an extra load with a baseline. The baseline is three nodes with 100,000
keys and no idle clients or watches."""

SECURE = """\
Drax encrypts all connections, and its clients authenticate as a user with one grant. etcd uses TLS
on all its ports, but has no users. Gets are linearizable."""

FAR = """\
The three servers are connected by simulated network links with the given round-trip time and
bandwidth. 64 clients run on the same host as the server that they send their requests to. Each cell
shows the throughput of Drax, the throughput of etcd, and their ratio.

Drax uses its default settings. etcd uses the timeouts that its documentation recommends for each
link: a heartbeat interval of one round trip, and an election timeout of ten heartbeats."""

METHOD = """\
Unless a table says otherwise, each store runs three servers on loopback with default settings, and
syncs every write to disk. The stores take turns, round by round. Values have 256 bytes, clients
send their requests to the leader, and each client waits for its response before it sends the next
request. etcd is restarted before the gets, because it reads slowly after writes. The programs in
`tests/bench/` describe each workload in detail, and the files `performance*.json` beside this page
have every figure.

<!-- not run: it takes long -->
```sh
./run bench --beside etcd,threads --rows put256,get256   # 6 minutes; --help lists the rows
./run bench kubernetes     # 25 minutes; needs the kube-apiserver that ./run interop installs
./run bench storage        # 8 minutes; --scale 10 measures ten times the data
./run bench tenfold
./run bench soak           # two hours
```

These commands unpack the etcd of Debian unstable into `build/`, without installing it. With
`--write`, they also update this page."""

# Notes on the rows of rows.py. Each is shown if the page has that kind of row, or that peer.
NOTES = {
    "zookeeper": """\
- Clients of ZooKeeper use all servers, and a linearizable get is a `sync` followed by a `get`. Its
  heap has 512 MB, or 2 GB for a million keys or 200 values of 1 MB.""",
    "api": """\
- The rows for the etcd API use etcd's Go client 3.4 for both stores. In the other rows, Drax gets
  its requests through its native protocol.""",
    "large": """\
- The rows with values of 1 MB use 20 different values, except for the row that uses 200.""",
    "catch_up": """\
- The new server joins while the store takes 1,000 puts a second, and has caught up when it serves a
  linearizable read. etcd's quota is raised to 8 GiB for this row.""",
    "failover": """\
- The time to the next write includes the start of a command-line client.""",
    "kubernetes": """\
- 32 clients of one kube-apiserver 1.34 create ConfigMaps of 4 kB, and then replace each one.""",
    "million": """\
- Disk and memory use with a million keys are measured after the servers have been idle for 6 s.""",
    "tree": """\
- The `delete_tree` is sent after its keys have been flushed to LevelDB.""",
}

LIMITS = """\
- **Everything runs on one machine.** There is no real network between the servers. The slower your
  network is, the more it limits both stores, and the smaller the difference between them becomes.
- **The speed of this virtual machine varies by half** from day to day, so do not compare the
  figures of different runs.
- **The load generators share the CPUs with the servers**, which favors a store whose client needs
  little CPU.
- **Drax gains from batching.** With few clients, most of its CPU time goes into
  [passing messages between its processes](internals/architecture.md#the-cost-of-a-request).
- **CPU time and memory** are those of the servers' processes, without the kernel's threads and its
  page cache. But etcd maps its database, so its figure includes the pages of that file which it has
  touched. The kernel can reclaim those pages."""


def setting(arguments, peers):
    """What a row's figures depend on beside its plan."""
    return {**stamp.now(peers), "rounds": arguments.rounds, "seconds": arguments.seconds, "keys": arguments.keys}


def scale_of(value, unit):
    """The divisor and the unit with which such a value is shown."""
    if unit == "us" and value >= 1000:
        return 1000, "ms"
    if unit == "/s" and value >= 10000:
        return 1000, "k/s"
    return 1, unit


def digits(value):
    return f"{value:.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def number(value, unit):
    divisor, unit = scale_of(value, unit)
    return f"{digits(value / divisor)}{'' if unit in ('/s', 'k/s') else ' '}{unit}"


def ranged(line, figures, name):
    """The median, and the range of the rounds in the same unit."""
    spread = figures.get(name, {}).get(line.figure + "_spread")
    if not spread:
        return cell(line, figures, name)
    divisor, _ = scale_of(figures[name][line.figure], line.unit)
    return f"{cell(line, figures, name)} ({' to '.join(digits(value / divisor) for value in spread)})"


def cell(line, figures, name):
    if name not in figures or line.figure not in figures[name]:
        return "-"
    return number(figures[name][line.figure], line.unit)


def verdict(line, figures):
    if not line.must and "drax" in figures:
        return "-"
    must, aim = line.kept(line.must, figures), line.kept(line.aim, figures)
    if must is None:
        return "not measured"
    return "target" if must and aim else "required" if must else "**no**"


def summary(row, figures):
    """One line on a row that has been measured."""
    parts = []
    for line, title in row.titles(row.plan):
        found = ", ".join(f"{name} {cell(line, figures, name)}" for name in NAMES if name in figures)
        parts.append(f"{title if len(row.lines) > 1 else row.name}: {found}: {verdict(line, figures)}")
    return "; ".join(parts)


def table(heads, rows):
    return ["| " + " | ".join(heads) + " |", "|" + "---|" * len(heads), *("| " + " | ".join(cells) + " |" for cells in rows)]


def lines_found(found):
    """(line, its title, figures) of all that was measured on one host, in the order of ROWS."""
    for row in ROWS:
        kept = found.get(row.name)
        if kept and not row.apart:
            for line, title in row.titles(kept["plan"]):
                yield line, title, kept["figures"]


def peers_table(found):
    """Drax, the peers, and how many times better Drax is than each."""
    cells, peers = [], peers_found(found)
    for line, title, figures in lines_found(found):
        if "base" not in figures:
            better = [f"{times_better(line, figures, peer):.1f}x" if line.figure in figures.get(peer, {}) else "-"
                      for peer in peers]
            cells.append([title, *(ranged(line, figures, name) for name in ("drax", *peers)), *better])
    return table(["work", "drax", *peers, *(f"better than {peer}" for peer in peers)], cells)


def slower_list(found, more=()):
    """The figures in which a peer is ahead, taken from the data so that none can be forgotten."""
    def behind(line, figures, peer):
        own, other = (figures.get(name, {}).get(line.figure) for name in ("drax", peer))
        return None not in (own, other) and (own > other if line.less else own < other)

    items = [textwrap.fill(f"- {title}: {cell(line, figures, 'drax')}, against {cell(line, figures, peer)} for {peer}",
                           width=100, subsequent_indent="  ")
             for line, title, figures in (*more, *lines_found(found)) for peer in PEERS if behind(line, figures, peer)]
    return ["## Where Drax is slower", "", *items, ""] if items else []


def threads_table(found):
    return table(["work", "threads", "ratio to three processes"],
                 [[title, cell(line, figures, "threads"),
                   f"{figures['threads'][line.figure] / figures['drax'][line.figure]:.2f}x"]
                  for line, title, figures in lines_found(found) if line.figure in figures.get("threads", {})])


def goals_table(found):
    """Each figure that has a goal. It is printed after a run, and is no part of the page."""
    def shown(value, against, unit):
        return f"{value:.3g}x {against}" if against else number(value, unit)

    cells = []
    for row in ROWS:
        kept = found.get(row.name)
        for line, title in row.titles(kept["plan"]) if kept else ():
            figures = kept["figures"]
            if line.kept(line.must, figures) is None:
                continue
            own = figures["drax"][line.figure]
            measured = {against: own / (figures[against][line.figure] if against else 1) for against in line.must}
            cells.append([title, *(", ".join(shown(value, against, line.unit) for against, value in column.items())
                                   for column in (measured, line.must, line.aim)), verdict(line, figures)])
    return table(["work", "measured", "required", "target", "goal met"], cells)


def costs_table(found):
    """How late the last of a hundred operations comes, and what each costs the servers."""
    cells, names = [], ["drax", *peers_found(found)]
    for row in ROWS:
        figures = found.get(row.name, {}).get("figures", {})
        if "p99_us" in figures.get("drax", {}) and "base" not in figures:
            cells.append([row.titles(row.plan)[0][1].removesuffix(", p50"),
                          *(number(figures[name][cost], "us") if cost in figures.get(name, {}) else "-"
                            for cost in ("p99_us", "cpu_us", "client_us") for name in names)])
    return table(["work", *(f"{what}, {name}" for what in ("p99", "server CPU", "client CPU") for name in names)], cells)


def hosts_table(found):
    """A line for each line between hosts: both rates for each work, and their ratio."""
    works, cells = [], []
    for row in ROWS:
        kept = found.get(row.name)
        if kept and row.kind == "line":
            titles = row.titles(kept["plan"])
            works = [title.partition(": ")[2] for _, title in titles]
            cells.append([titles[0][1].partition(": ")[0], *(beside(line, kept["figures"]) for line, _ in titles)])
    return table(["network link", *works], cells)


def beside(line, figures):
    if "etcd" not in figures:
        return cell(line, figures, "drax")
    return f"{cell(line, figures, 'drax')} vs {cell(line, figures, 'etcd')}: {times_better(line, figures, 'etcd'):.1f}x"


def secure_table(found):
    if "secure" not in found:
        return []
    kept = found["secure"]
    figures, row = kept["figures"], next(row for row in ROWS if row.kind == "secure")
    return table(["work", "drax", "drax unencrypted", "etcd with TLS", "ratio to unencrypted", "ratio to etcd"],
                 [[title, *(cell(line, figures, name) for name in ("drax", "base", "etcd")),
                   *(f"{figures['drax'][line.figure] / figures[name][line.figure]:.2f}x" if name in figures else "-"
                     for name in ("base", "etcd"))] for line, title in row.titles(kept["plan"])])


def base_table(found):
    """Drax with more to carry, and without it."""
    return table(["work", "drax", "baseline", "ratio"],
                 [[title, cell(line, figures, "drax"), cell(line, figures, "base"),
                   f"{figures['drax'][line.figure] / figures['base'][line.figure]:.2f}x"]
                  for line, title, figures in lines_found(found) if "base" in figures])


def alone_table(found):
    """The tail latencies that are measured for Drax only."""
    return table(["work", "drax"],
                 [[title, cell(line, found[row.name]["figures"], "drax")]
                  for row in ROWS if row.name in found and row.kind in ("steady", "tree")
                  for line, title in row.titles(found[row.name]["plan"])])


def grown_text(kept):
    """What Drax is with many keys and with few."""
    drax, base = kept["figures"]["drax"], kept["figures"]["base"]
    return (f"With {kept['plan']['keys']:,} keys, a server uses {drax['memory_mb']:.0f} MB of memory and "
            f"{drax['disk_mb']:.0f} MB of disk space.\nWith 100,000 keys, after the same workload, it uses "
            f"{base['memory_mb']:.0f} MB and {base['disk_mb']:.0f} MB.")


def span(values):
    """As "3", or "1 to 4"."""
    least, most = min(values), max(values)
    return f"{least:,g}" if least == most else f"{least:,g} to {most:,g}"


def rounds(rows):
    counts = span([kept["rounds"] for kept in rows])
    return counts + (" round" if counts == "1" else " rounds")


def section(title, text, table_of, found, peers=False):
    """A heading, a text, the table that table_of() makes, and how its rows were measured; nothing if it has no rows."""
    shown = {name: kept for name, kept in found.items() if table_of({name: kept})[2:]}
    return [f"## {title}", "", text, "", *table_of(shown), "", stamp.caption(shown, peers), ""] if shown else []


def overview(found):
    """What stands above the table of all stores."""
    shown = {row.kind for row in ROWS if row.name in found} | set(peers_found(found))
    rows = found.values()
    text = (f"These rows were measured in {rounds(rows)}, or in 11 if the leader is killed or stopped. Unless a row "
            f"gives its own size, the store has {span([kept['keys'] for kept in rows])} keys and a round takes "
            f"{span([kept['seconds'] for kept in rows])} s.")
    return "\n".join([textwrap.fill(text, 100), "", *(note for name, note in NOTES.items() if name in shown), "",
                      "![How many times better Drax is than the other stores](performance.svg)"])


def markdown(found, first=(), first_lines=(), last=()):
    """The document from {row: {setting, plan, figures}}. `first` and `last` are the sections of other benchmarks, and
    `first_lines` the figures of `first`, as lines_found() gives them."""
    lines = [*first,
             *section("Throughput, latency and failover", overview(found), peers_table, found, True),
             *slower_list(found, first_lines),
             *section("One process", THREADS, threads_table, found),
             *section("Tail latency and CPU time", COSTS, costs_table, found, True),
             *section("Pauses", PAUSES, alone_table, found),
             *section("Scaling", BASE, base_table, found),
             *([grown_text(found["keys"]), ""] if "keys" in found else []),
             *section("Encryption and authentication", SECURE, secure_table, found, True),
             *section("Slow networks", FAR, hosts_table, found, True),
             *last, "## Method", "", METHOD, "", "## Limits of these measurements", "", LIMITS]
    return HEAD + "\n".join(lines) + "\n"
