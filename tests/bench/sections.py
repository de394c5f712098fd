"""Which rows are published, and what a reader must know about their method.

All of them are measured again for a release, so a new row has to be worth its time.
"""

from typing import NamedTuple


class Section(NamedTuple):
    heading: str
    rows: list[str]
    text: str  # may name parts of the plan of the first row
    level: int = 2  # of the heading
    grid: bool = False  # whether its table is a report.grid


SECTIONS = [
    Section("A large Kubernetes cluster", ["pods"], """
        A load generator in C writes Pods of 8 kB in the way that kube-apiserver does. Then 5,000
        node Leases and some other objects keep changing for {churn_s:g} s, while a client in Python
        compacts the history and lists the Pods. Leases are updated at a fixed rate, so their
        latency includes the backlog of a store that cannot keep up with that rate while it
        compacts."""),
    Section("Under kube-apiserver", ["apiserver"], """
        32 clients of kube-apiserver 1.34 create ConfigMaps of 4 kB, and then replace each one."""),
    Section("Requests through the etcd API", ["requests", "one_node", "as_etcd"], """
        Both stores get their requests from a load generator in C, which needs less CPU time than
        etcd's Go client. The Kubernetes writes are transactions with values of 4 kB that go to all
        three servers and have a watcher. The rows do not show that
        [group commit](reference/DRAXD.md#group-commit) can delay a watch on a follower by
        10 ms."""),
    Section("Lists", ["list"], """
        etcd's Go client lists Pods of 8 kB five times. The time is the median of these lists, and
        the CPU time is their mean. Neither store is restarted after the writes. Unlike in `pods`,
        there are no writes and no compaction during these lists."""),
    Section("Failed calls with a sick member", ["sick_follower", "sick_leader"], """
        Every sync of one server hangs. For {run_s:g} s, etcd's Go client spreads {rate} puts a
        second over all three servers. It repeats none, and a put without a response in 5 s counts
        as failed, although it may be applied. Drax's failures end when the member
        [steps aside](reference/CLUSTER.md#a-member-that-cannot-serve), so the ratio depends on how
        long the disk hangs."""),
    Section("Slow disks and distance", ["sync10", "volume", "stall", "distant", "regions"], """
        Both stores get their requests from etcd's Go client. The hardware is simulated. A volume is
        ext4 on a block device that delays every transfer, as in a cloud. A distance is the
        round-trip time between the servers, and clients have no delay. Loads at a fixed rate go to
        all servers, except that only the leader has clients while a follower's disk hangs."""),
    Section("Watches and snapshots", ["watchers", "replay", "snapshot"], """
        Both stores get their requests from etcd's Go client. The watchers all watch one key, and
        share 30 connections to the three servers."""),
    Section("Bytes written", ["written", "small_values", "written_idle"], """
        Both stores get the same requests through the etcd API. The figures include the background
        work that follows. Drax writes more for batches of small values, because LevelDB's
        compactions rewrite values of up to 1 KiB. For a lease, Drax writes
        [timestamps](internals/consensus.md#cluster-time) to its Raft log, so that a restart
        does not reset the TTL. It writes them more often as the expiry approaches. The last row is
        extrapolated from a few disk blocks early in the lease, so its ratio is rough."""),
    Section("The native protocol",
            ["put1", "put64", "put256", "get1", "get64", "get256", "failover", "freeze"], """
        **These rows compare different clients:** Drax's native client in C, and etcd's Go client,
        which needs several times as much CPU time. A program that uses the etcd API does not get
        these figures. The store has {keys:,} keys. The time to the next write includes the start of
        a command-line client, and up to 100 ms between the attempts of etcd's client. Failover is
        fastest when the leader's process dies, because the other nodes then see its connections
        close. If its machine goes silent, as after a power failure or in a network partition,
        failover takes 0.8 to 1.2 s with the default election timeout, and about twice as long if
        the first round of voting fails."""),
    Section("An idle server", ["idle"], """
        Each store runs as a single server that offers the etcd API."""),
    Section("An embedded node", ["embedded"], """
        A C program embeds one node without ports, starts it in an empty directory, and stores
        values of 256 bytes with 256 puts in flight. Memory is the peak resident size of the whole
        process, including its libraries, and the other figures are read after the last flush.
        The limit is that of a control group. The node's disk space is the sum of three parts: its
        data, its Raft log with the history for watches and the prepared segments, and the reserve,
        a file without data that it releases when the disk is full.""", grid=True),
    Section("Calls in C and Python, beside SQLite",
            ["calls_c", "calls_cluster", "calls_readers", "calls_million", "calls_python"], """
        Unless a row says otherwise, a program embeds one node with {count:,} values of 256 random
        bytes, which it has flushed and read once. One thread then makes one call at a time, for
        random keys. These gets are [direct](reference/EMBEDDED-NODES.md#direct-gets), but among a
        million keys, most gets miss the node's cache and read its files from the page cache. Three
        nodes share one process, and the caller uses the leader. The eight readers and the writer
        are threads that never pause, each with its own client or connection. SQLite is never
        replicated. It has a table `WITHOUT ROWID`, prepared statements and its default cache, and
        runs in WAL mode with `synchronous=FULL`, so both stores sync every put.""", level=3),
    Section("Calls in Go, beside dqlite", ["calls_go"], """
        The method is the same, and each store has one node. dqlite is called through
        `database/sql` and a Unix socket, with prepared statements. Its reads ask no other node, so
        they are compared with stale gets.""", level=3),
    Section("Three embedded nodes", ["replicas_c"], """
        Three processes of a C program each embed a node, and together store 1,000 values of 256
        bytes. One process makes the calls, in one thread unless a row says otherwise. Gets are
        linearizable. A lock's holder is on the third node."""),
    Section("Python's threads", ["replicas_python"], """
        The same in Python, at the leader. The column `base` has the C program.""", level=3),
    Section("Go with its own listener", ["replicas_listener"], """
        The same in Go. With `drax.New`, all traffic between the nodes passes through the program's
        own listener and dialer. The column `base` has `node.Start`, whose node opens its own ports,
        so the ratio is what `drax.New` costs.""", level=3),
    Section("Three nodes, beside dqlite", ["replicas_dqlite"], """
        The same in Go, with `node.Start`. **Only Drax's get asks a quorum.** dqlite's leader
        answers every read alone, so one figure serves for both kinds of get. dqlite's threads share
        one connection, because concurrent writes would fail as busy. Both stores sync every
        write.""", level=3),
    Section("Three nodes, beside NATS", ["replicas_nats"], """
        Each copy of the program is a client of its own NATS server, whose key/value bucket has
        three replicas. **This version of NATS does not sync a write** before it acknowledges it,
        and its leader answers a get without asking a quorum.""", level=3),
    Section("Counters and locks", ["counters"], """
        Three processes of a C program each embed a node. The column `base` has the same number of
        threads making puts, so the ratio is the cost of the call beside that of a put."""),
    Section("Python's workers, beside Redis", ["workers", "workers_incr"], """
        Each worker is a process that opens one store with `shared=True`, as under gunicorn. The
        node runs in a process that makes no calls, and has 1,000 values of 256 bytes. Redis is
        called with redis-py and hiredis through a Unix socket, and has `appendfsync always`, so
        both stores sync every write. Neither is replicated. Redis's list is an `MGET`, and a read
        from `db.cache` is compared with its get."""),
    Section("Fleets", ["fleet", "spares"], """
        {instances} instances of a Python application embed a node with `voters 3`, a cluster secret
        and one host name, and together make {rate} puts a second. A deploy replaces {count}
        instances, one at a time, and sends no calls to an instance that is about to stop. Then
        {count} voters are killed, half of them leaders, and a new instance starts after each kill.
        A round's time is the worst of these tries. The last row uses `draxd --actors threads` with
        `voters 3`, and its column `base` has three members."""),
]
PUBLISHED = [name for section in SECTIONS for name in section.rows]

# The figures of the README, with their titles there. Measure their rows together, because they must
# come from one machine and one commit. The last is the one in which Drax is furthest behind etcd.
HEADLINES = {
    ("replicas_dqlite", "put_follower_us"): "embedded in Go: a put at a follower, p50",
    ("replicas_dqlite", "get_follower_us"): "... a get, for which only Drax asks a quorum",
    ("apiserver", "took_s"): "kube-apiserver creates and updates 10,000 objects",
    ("apiserver", "with_cache_mb"): "... memory of a server, with the page cache",
    ("requests", "put64_rate"): "etcd API: puts of 64 clients",
    ("requests", "put1_p50_us"): "etcd API: a single put, p50",
    ("sync10", "renewal_p50_us"): "a lease renewal, with simulated syncs of 10 ms, p50",
}
