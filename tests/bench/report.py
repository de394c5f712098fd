"""Figures of rows as text: a line while it runs, and docs/PERFORMANCE.md."""

import datetime
import os
import platform

from plot import times_better
from reasons import reason
from rows import ROWS

PEERS = ("etcd", "zookeeper")
NAMES = ("drax", "threads", "base", *PEERS)

HEAD = """\
# Performance

Drax beside etcd and ZooKeeper: the same work on the same machine, in turns. Compare the ratios: the
figures themselves belong to that machine.

"""

FAR = """\
Three hosts with lines between them, 64 clients beside the server that they ask: Drax to etcd. The
line has so long a round trip and carries so much. Drax has its defaults, etcd the times that its
documentation recommends for each line: a heartbeat each round trip, ten of them to an election."""

METHOD = """
## Method

<!-- not run: it takes long -->
```sh
./run bench --rows all --write
```

This installs Debian's etcd and ZooKeeper without starting them, builds their load generators
(`tests/bench/go`), and renews the page. `./run bench` alone leaves out the rows that take long.

- Three servers of each store on loopback, default settings, every write synced to disk. ZooKeeper
  has a heap of 512 MB, or of 2 GB with a million keys or 200 values of 1 MB.
- Values have 256 bytes where nothing else is said. 64 clients share 16 connections, 256 have 32,
  1,000 have 64, for every store. Each waits for its answer before it asks again.
- There are 20 values of 1 MB, and a gateway has room for copies of all. Of 200 it has not.
- Drax and etcd are asked at their leader, ZooKeeper at all its servers. Its linearizable get is a
  sync and a get.
- A round begins when the servers have done what earlier work left to them, after up to a minute,
  and a second of the same work. Figures are medians of the rounds;
  [performance.json](performance.json) has the least and the most.
- Disk and memory with a million keys are those of servers that have rested for 6 s.
- The `delete_tree` comes when its keys have been flushed. The steady puts are one round.
- etcd is started again before gets of 256 bytes: after writes it reads at a fraction of its rate.

## What a figure leaves out

- **One machine.** There is no network between the servers but in "Far and narrow", where a program
  stands for it (`tests/cluster/hosts.c`), and the load generators share their processors. A store
  whose client is cheap has more left for itself.
- **Server CPU** is that of the processes, without the kernel's own threads.
- **A delivery** to a watcher counts from when its put was to begin (Drax) or began (etcd). etcd's
  writer has a connection of its own.
- **Times to the next write or first read** are those of a whole command, its start included.
- **Memory** is what is resident; what a server's processes share counts for each of them.
"""


def machine():
    with open("/proc/cpuinfo", encoding="utf-8") as cpuinfo:
        model = next((line.split(":")[1].strip() for line in cpuinfo if line.startswith("model name")), platform.machine())
    return f"{os.cpu_count()} CPUs ({model}), {platform.system()} {platform.release().partition('-')[0]}"


def setting(arguments):
    """What a row's figures depend on beside its plan."""
    return {"date": str(datetime.date.today()), "machine": machine(), "rounds": arguments.rounds,
            "seconds": arguments.seconds, "keys": arguments.keys}


def number(value, unit):
    if unit == "us" and value >= 1000:
        value, unit = value / 1000, "ms"
    if unit == "/s" and value >= 10000:
        value, unit = value / 1000, "k/s"
    digits = 0 if value >= 100 else 1 if value >= 10 else 2
    return f"{value:.{digits}f}{'' if unit in ('/s', 'k/s') else ' '}{unit}"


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
    return "aim" if must and aim else "must" if must else "**no**"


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
    cells = []
    for line, title, figures in lines_found(found):
        if "base" not in figures:
            better = [f"{times_better(line, figures, peer):.1f}x" if line.figure in figures.get(peer, {}) else "-"
                      for peer in PEERS]
            cells.append([title, *(cell(line, figures, name) for name in ("drax", *PEERS)), *better])
    return table(["work", "drax", *PEERS, *(f"better than {peer}" for peer in PEERS)], cells)


def threads_table(found):
    return table(["work", "threads", "to three processes"],
                 [[title, cell(line, figures, "threads"),
                   f"{figures['threads'][line.figure] / figures['drax'][line.figure]:.2f}x"]
                  for line, title, figures in lines_found(found) if line.figure in figures.get("threads", {})])


def goals_table(found):
    """Each figure that has an aim, and where it falls short, why."""
    cells = []
    for row in ROWS:
        kept = found.get(row.name)
        for line, title in row.titles(kept["plan"]) if kept else ():
            figures = kept["figures"]
            if line.kept(line.aim, figures) is None:
                continue
            (against,) = line.aim
            own = figures[line.of][line.figure] / (figures[against][line.figure] if against else 1)
            shown = [f"{value:.3g}x" if against else number(value, line.unit)
                     for value in (own, line.must[against], line.aim[against])]
            shown[0] += f" {against}" * (against in PEERS) + ", threads" * (line.of == "threads")
            cells.append([title, *shown, verdict(line, figures),
                          "" if line.kept(line.aim, figures) else reason(row.name, line.figure)])
    return table(["goal", "is", "must", "aim", "reached", "what stands in the way"], cells)


def costs_table(found):
    """How late the last of a hundred operations comes, and what each costs the servers."""
    cells = []
    for row in ROWS:
        figures = found.get(row.name, {}).get("figures", {})
        if "p99_us" in figures.get("drax", {}) and "base" not in figures:
            cells.append([row.titles(row.plan)[0][1].removesuffix(", p50"),
                          *(number(figures[name][cost], "us") if cost in figures.get(name, {}) else "-"
                            for cost in ("p99_us", "cpu_us", "client_us") for name in ("drax", *PEERS))])
    return table(["work", *(f"{what}, {name}" for what in ("p99", "servers", "client") for name in ("drax", *PEERS))], cells)


def hosts_table(found):
    """A line for each line between hosts: both rates for each work, and their ratio."""
    works, cells = [], []
    for row in ROWS:
        kept = found.get(row.name)
        if kept and row.kind == "line":
            titles = row.titles(kept["plan"])
            works = [title.partition(": ")[2] for _, title in titles]
            cells.append([titles[0][1].partition(": ")[0], *(beside(line, kept["figures"]) for line, _ in titles)])
    return table(["between two hosts", *works], cells)


def beside(line, figures):
    if "etcd" not in figures:
        return cell(line, figures, "drax")
    return f"{cell(line, figures, 'drax')} to {cell(line, figures, 'etcd')}: {times_better(line, figures, 'etcd'):.1f}x"


def secure_table(kept):
    figures, row = kept["figures"], next(row for row in ROWS if row.kind == "secure")
    return table(["", "Drax", "without keys", "etcd with TLS", "to without", "to etcd"],
                 [[title, *(cell(line, figures, name) for name in ("drax", "base", "etcd")),
                   *(f"{figures['drax'][line.figure] / figures[name][line.figure]:.2f}x" if name in figures else "-"
                     for name in ("base", "etcd"))] for line, title in row.titles(kept["plan"])])


def base_table(found):
    """Drax with more to carry, and without it."""
    return table(["work", "drax", "without that", "ratio"],
                 [[title, cell(line, figures, "drax"), cell(line, figures, "base"),
                   f"{figures['drax'][line.figure] / figures['base'][line.figure]:.2f}x"]
                  for line, title, figures in lines_found(found) if "base" in figures])


def grown_text(kept):
    """What Drax is with many keys and with few."""
    drax, base = kept["figures"]["drax"], kept["figures"]["base"]
    return (f"With {kept['plan']['keys']:,} keys a server has {drax['memory_mb']:.0f} MB of memory and "
            f"{drax['disk_mb']:.0f} MB on disk;\nwith 100,000, after as much of that work, "
            f"{base['memory_mb']:.0f} MB and {base['disk_mb']:.0f} MB.")


def span(values):
    """As "3", or "1 to 4"."""
    least, most = min(values), max(values)
    return f"{least:g}" if least == most else f"{least:g} to {most:g}"


def rounds(rows):
    counts = span([kept["rounds"] for kept in rows])
    return counts + (" round" if counts == "1" else " rounds")


def settings(found):
    """One sentence for each machine and day."""
    kinds = {}
    for kept in found.values():
        kinds.setdefault((kept["machine"], kept["date"], kept["keys"]), []).append(kept)
    return [f"Measured {date} on {machine}, in {rounds(rows)} of {span([kept['seconds'] for kept in rows])} s,\n"
            f"with {keys:,} keys where nothing else is said."
            for (machine, date, keys), rows in kinds.items()]


def markdown(found):
    """The document from {row: {setting, plan, figures}}."""
    lines = [*settings(found), "", "![how many times better Drax is than the peers](performance.svg)", "",
             *peers_table(found), "",
             "## One process", "", "With `draxd --actors threads`:", "", *threads_table(found), "",
             "## One operation", "", "The slowest of a hundred (p99), and the CPU time of the servers and of the client for one:", "",
             *costs_table(found), "", "## With more to carry", "", *base_table(found)]
    if "keys" in found:
        lines += ["", grown_text(found["keys"])]
    if "secure" in found:
        lines += ["", "## With keys", "", "Clients are a user with one grant; gets are linearizable.",
                  "etcd has TLS on all its ports, and no users.",
                  "", *secure_table(found["secure"])]
    if any(row.kind == "line" for row in ROWS if row.name in found):
        lines += ["", "## Far and narrow", "", FAR, "", *hosts_table(found)]
    lines += ["", "## Goals", "", "The causes are the likely ones; those of puts, gets and watches were profiled.", "",
              *goals_table(found)]
    return HEAD + "\n".join(lines) + "\n" + METHOD
