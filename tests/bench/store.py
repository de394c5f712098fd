"""Servers of one store on loopback, for compare.py: started from an empty folder, measured, ended; and Drax as such a store.

Owns their processes and folders. What each store does (NotMeasured, where there is no program for it):

    load(work, …)   puts one work on it: {rate, p50_us, p99_us, errors, cpu_us, client_us}
    watch(…)        writes at a rate, and watches that hear of them: {p50_us, max_us, cpu_us, client_us}
    fill(keys)      each key once
    failover()      kill -9 of the leader to the next write, in seconds
    freeze()        the same after SIGSTOP, which leaves the leader's connections open
    restart()       kill -9 of another, and a new start to the first read, in seconds
    reads_prepare() whatever lets it read as fast as it can
    memory_mb(), peak_memory_mb(), disk_mb(), cpu_s()

The times of failover and restart are those of the whole command that writes or reads, its own start included.
"""

import os
import pathlib
import shutil
import signal
import tempfile
import time

import load
from harness import CLI, DRAXD, Cluster, environment, pid_rss, pid_signal, proc_stats
from hosts import Loopback

FILL_TIMEOUT_S = 1800
LEADER_TIMEOUT_S = 60
QUIET_WINDOW_S = 0.5
QUIET_SHARE = 0.1  # of a processor, for all servers together
QUIET_TIMEOUT_S = 60


class NotMeasured(Exception):
    """This store has no program for that."""


def quiet_wait(stores):
    """Until the servers have done what earlier work left to them; no error when they go on for ever."""
    os.sync()
    deadline = time.monotonic() + QUIET_TIMEOUT_S
    while time.monotonic() < deadline:
        before = sum(store.cpu_s() for store in stores)
        time.sleep(QUIET_WINDOW_S)
        if sum(store.cpu_s() for store in stores) - before < QUIET_SHARE * QUIET_WINDOW_S:
            return


def cli_run(endpoints, *argv):
    load.program([CLI, "--endpoints", endpoints, "--timeout", "30s", *argv], env=environment())


def node_signal(node, number):
    for pid in [node.pid, *node.actors().values()]:
        pid_signal(pid, number)


class Store:
    """What all three have: figures of their processes and of their folder. Each server is on one of `hosts`, and clients
    ask one from its own: the leader, or the server so many places `behind` it."""

    servers = 3
    behind = 0

    def __init__(self, hosts=None):
        self.hosts = hosts or Loopback()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"drax-bench-{self.name}-"))

    def cpu_s(self):
        """Processor seconds that the servers have used, without the kernel's own threads."""
        # The clock of clock_getcpuclockid(3). The ticks in /proc are too coarse for an idle server.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids())

    def memory_mb(self):
        """Resident, the mean of the servers; what processes of a server share is counted for each."""
        return sum(map(pid_rss, self.pids())) / 1e6 / self.servers

    def peak_memory_mb(self):
        """As memory_mb, but adds up the peak of each process since it started."""
        statuses = (pathlib.Path(f"/proc/{pid}/status").read_text(encoding="ascii") for pid in self.pids())
        return sum(int(text.partition("VmHWM:")[2].split()[0]) for text in statuses) * 1024 / 1e6 / self.servers

    def disk_mb(self):
        """What their folders take on the disk, the mean of the servers."""
        files = [os.path.join(top, name) for top, _, names in os.walk(self.folder) for name in names]
        return sum(os.stat(file).st_blocks * 512 for file in files if os.path.exists(file)) / 1e6 / self.servers

    def reads_prepare(self):
        pass

    def asked(self):
        """The number of the server that clients ask."""
        return (self.leader() + self.behind) % self.servers

    def load(self, work, clients=1, connections=1, keys=1, seconds=1, size=256):
        cpu_s = self.cpu_s()
        found = self.load_run(work, clients, connections, keys, seconds, size)
        cpu_s = self.cpu_s() - cpu_s
        operations = max(found.pop("operations"), 1)
        client_us = found.pop("client_cpu_s") * 1e6 / operations
        return {**found, "cpu_us": cpu_s * 1e6 / operations, "client_us": client_us}

    def watch(self, **plan):
        cpu_s = self.cpu_s()
        found = self.watch_run(**plan)
        puts = plan["rate"] * plan["seconds"]
        return {"p50_us": found["p50_us"], "max_us": found["max_us"], "cpu_us": (self.cpu_s() - cpu_s) * 1e6 / puts,
                "client_us": found["client_cpu_s"] * 1e6 / puts}


class Drax(Store):
    name = "drax"
    draxd, cli = DRAXD, CLI
    flags = ()

    def __init__(self, servers=3, hosts=None):
        super().__init__(hosts)
        self.servers = servers
        self.cluster = Cluster(servers, base=str(self.folder), each=self.hosts.place, draxd=self.draxd, flags=self.flags)
        try:
            self.start()
        except BaseException:
            self.close()
            raise

    def start(self):
        self.cluster.start()

    def close(self):
        self.cluster.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def pids(self):
        supervisors = [node.pid for node in self.cluster.nodes]
        return supervisors + [pid for pid, fields in proc_stats()
                              if int(fields[1]) in supervisors and fields[0] != "Z"]

    def leader(self):
        return self.cluster.nodes.index(self.cluster.leader())

    def target(self):
        return self.cluster.nodes[self.asked()].addr

    def bench(self, workload, timeout=load.RUN_TIMEOUT_S, **flags):
        return load.bench(self.target(), workload, timeout, self.hosts.prefix(self.asked()), self.cli, **flags)

    def fill(self, keys, size=256):
        self.bench("put", FILL_TIMEOUT_S, count=1, keys=keys, value_size=size, prefill=True)

    def load_run(self, work, clients, connections, keys, seconds, size):
        flags = {"clients": clients, "connections": connections, "keys": keys, "duration": f"{seconds}s",
                 "value_size": size}
        if work == "sget":
            flags["stale"] = True
        found = self.bench({"sget": "get", "mix": "mixed"}.get(work, work), **flags)
        return {"rate": found["throughput"], "operations": found["operations"], "errors": sum(found["errors"].values()),
                "p50_us": found["latency_ns"]["p50"] / 1000, "p99_us": found["latency_ns"]["p99"] / 1000,
                "client_cpu_s": found["client_cpu_s"]}

    def watch_run(self, rate, watchers, connections, seconds):
        found = self.bench("watch", rate=rate, watchers=watchers, connections=connections, clients=64,
                           duration=f"{seconds}s")
        return {"p50_us": found["deliveries"]["p50"] / 1000, "max_us": found["deliveries"]["max"] / 1000,
                "client_cpu_s": found["client_cpu_s"]}

    def write_after(self, number, leader):
        """Sends a signal to all processes of the leader. Returns the seconds until another node has taken a write."""
        others = ",".join(node.addr for node in self.cluster.nodes if node is not leader)
        node_signal(leader, number)
        begin = time.monotonic()
        cli_run(others, "put", "failover", "x")
        return time.monotonic() - begin

    def freeze(self):
        leader = self.cluster.leader()
        try:
            return self.write_after(signal.SIGSTOP, leader)
        finally:
            node_signal(leader, signal.SIGCONT)

    def failover(self):
        leader = self.cluster.leader()
        took_s = self.write_after(signal.SIGKILL, leader)
        leader.process.wait(10)
        leader.ended_wait(10)
        leader.start()
        self.cluster.leader()
        return took_s

    def restart(self):
        node = self.cluster.followers()[0]
        node.crash()
        begin = time.monotonic()
        node.start()
        cli_run(node.addr, "get", "bench/0000000001")
        return time.monotonic() - begin


class DraxThreads(Drax):
    name = "threads"
    flags = ("--actors", "threads")
