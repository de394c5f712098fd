"""What a reader of the figures must know about how they were measured.

The benchmark prints the texts of its rows under its table, and docs/PERFORMANCE.md has those of
the published rows. Links are relative to docs/.
"""

from typing import NamedTuple


class Method(NamedTuple):
    rows: str  # their names, with spaces between them
    text: str  # may name parts of the plan that all these rows have


GENERAL = """
    Unless a row says otherwise, each store runs three servers on loopback with default settings,
    and syncs every write to disk. Only etcd's quota is raised, to 8 GiB. The stores take turns, and
    each round has new servers. Values have 256 bytes, clients send their requests to the leader,
    and each client waits for its response before it sends the next request. Memory and disk space
    are those of one server."""

NATIVE = "put1 put64 put256 put1000 get1 get64 get256 sget256 mix256 failover freeze"
REPLICAS = "replicas_c replicas_python replicas_listener replicas_dqlite replicas_nats counters"

METHODS = [
    Method("calls_c calls_cluster calls_readers calls_million calls_python calls_go", """
        A program embeds one node with 1,000 random values, which it has flushed and read once. One
        thread then makes one call at a time, for random keys. Its gets are
        [direct](reference/EMBEDDED-NODES.md#direct-gets)."""),
    Method("calls_c calls_cluster calls_readers calls_million calls_python", """
        SQLite is not replicated. It has a table `WITHOUT ROWID`, prepared statements and its
        default cache, and runs in WAL mode with `synchronous=FULL`, so it syncs every put."""),
    Method("calls_cluster", "Three nodes share one process, and the caller uses the leader."),
    Method("calls_readers", """
        The eight readers and the writer are threads that never pause, each with its own client or
        connection."""),
    Method("calls_million", """
        Among a million keys, most gets miss the node's cache and read its files from the page
        cache."""),
    Method("calls_go", """
        dqlite has one node too, and is reached through a Unix socket. Its reads ask no other node,
        so they are compared with stale gets."""),
    Method("workers workers_incr", """
        A web worker is a process that opens one store with `shared=True`, as under gunicorn. The
        node runs in a process that makes no calls, and has 1,000 values. Redis is called with
        redis-py and hiredis through a Unix socket, and has `appendfsync always`. Neither store is
        replicated. A read from `db.cache` is compared with Redis's get, and a list with
        `MGET`."""),
    Method(REPLICAS, """
        Three processes of one program each embed a node, and together store 1,000 values. One
        process makes the calls, in one thread unless a row says otherwise. Drax's gets are
        linearizable, so they ask a quorum."""),
    Method("calls_go replicas_dqlite", """
        dqlite is called through `database/sql`, with prepared statements. Its leader answers every
        read alone. Its threads share one connection, because concurrent writes would fail as
        busy."""),
    Method("replicas_c", "A lock's holder is on the third node."),
    Method("replicas_python", "The calls are made at the leader. `base` is the program in C."),
    Method("replicas_listener", """
        With `drax.New`, all traffic between the nodes passes through the program's own listener and
        dialer. `base` has `node.Start`, as the other rows in Go do, whose node opens its own ports.
        So the ratio is what `drax.New` costs."""),
    Method("replicas_nats", """
        Each copy of the program is a client of its own NATS server, whose key/value bucket has
        three replicas. NATS 2.9 does not sync a write before it acknowledges it, and its leader
        answers a get without asking a quorum."""),
    Method("counters", """
        The program is in C. `base` has the same number of threads making puts, so the ratio is the
        cost of the call beside that of a put."""),
    Method("apiserver", """
        32 clients of kube-apiserver 1.34 create ConfigMaps of 4 kB, and then replace each one.
        Memory with the page cache counts all cached files of both stores."""),
    Method("pods", """
        A load generator in C writes Pods of 8 kB in the way that kube-apiserver does. Then 5,000
        node Leases and some other objects keep changing for {churn_s:g} s, while a client in Python
        compacts the history and lists the Pods. Leases are updated at a fixed rate, so their
        latency includes the backlog of a store that cannot keep up with that rate while it
        compacts."""),
    Method("requests one_node as_etcd one_cpu", """
        Both stores get their requests from a load generator in C, which needs less CPU time than
        etcd's Go client."""),
    Method("requests", """
        The Kubernetes writes are transactions with values of 4 kB that go to all three servers and
        have a watcher. The row does not show that [group commit](reference/DRAXD.md#group-commit)
        can delay a watch on a follower by 10 ms."""),
    Method("list", """
        etcd's Go client lists Pods of 8 kB five times. The time is the median of these lists, and
        the CPU time is their mean. Neither store is restarted after the writes. Unlike in `pods`,
        there are no writes and no compaction during these lists."""),
    Method("sick_follower sick_leader", """
        Every sync of one server hangs. For {run_s:g} s, etcd's Go client spreads {rate} puts a
        second over all three servers. It repeats none, and a put without a response in 5 s counts
        as failed, although it may be applied. Drax's failures end when the member
        [steps aside](reference/CLUSTER.md#a-member-that-cannot-serve), so the ratio depends on how
        long the disk hangs."""),
    Method("sync10 volume stall distant regions", """
        Slow disks are simulated, and both stores get their requests from etcd's Go client. A load
        at a fixed rate goes to all servers."""),
    Method("volume distant", """
        A volume is ext4 on a block device that delays every transfer, as in a cloud."""),
    Method("distant regions", """
        A distance is the simulated round-trip time between the servers. Clients have no delay."""),
    Method("stall", "While a follower's disk hangs, only the leader has clients."),
    Method("watchers replay snapshot", "Both stores get their requests from etcd's Go client."),
    Method("watchers", """
        The watchers all watch one key, and share 30 connections to the three servers."""),
    Method("written small_values written_idle pods", """
        Bytes written are the total of the servers. They are counted at the block device, so they
        include the file system's own writes. A young log adds about 150 MB per server, once,
        because Drax fills new segments with zeros until it can reuse old ones. Only `pods` includes
        such zeros."""),
    Method("written small_values written_idle", """
        Each store's log first grows by 200 MB of transactions that change nothing. Both stores then
        get the same requests through the etcd API, and the figures include the background work that
        follows."""),
    Method("small_values", """
        Drax writes more for batches of small values, because LevelDB's compactions rewrite values
        of up to 1 KiB."""),
    Method("written_idle", """
        For a lease, Drax writes [timestamps](internals/consensus.md#cluster-time) to its Raft log,
        so that a restart does not reset the TTL. It writes them more often as the expiry
        approaches. The figure is extrapolated from a few disk blocks early in the lease, so its
        ratio is rough."""),
    Method(NATIVE, """
        The native rows compare different clients: Drax's native client in C, and etcd's Go client,
        which needs several times as much CPU time. A program that uses the etcd API does not get
        these figures. The store has {keys:,} keys."""),
    Method("requests one_node as_etcd one_cpu api get1 get64 get256 sget256", """
        etcd is restarted before a load of only small gets, because it reads slowly after
        writes."""),
    Method("failover freeze", """
        The time to the next write includes the start of a command-line client, and up to 100 ms
        between the attempts of etcd's client. Failover is fastest when the leader's process dies,
        because the other nodes then see its connections close. If its machine goes silent, as after
        a power failure or in a network partition, failover takes 0.8 to 1.2 s with the default
        election timeout, and about twice as long if the first round of voting fails."""),
    Method("idle", "Each store runs as a single server that offers the etcd API."),
    Method("embedded embedded_large", """
        A C program embeds one node without ports, starts it in an empty directory, and stores
        values of 256 bytes with 256 puts in flight. Memory is the peak resident size of the whole
        process, including its libraries, and the other figures are read after the last flush. The
        node's disk space is the sum of three parts: its data, its Raft log with the history for
        watches and the prepared segments, and the reserve, a file without data that it releases
        when the disk is full."""),
    Method("embedded_large", "The limit is that of a control group."),
    Method("fleet renewal", """
        {instances} instances of a Python application embed a node with `voters 3`, a cluster secret
        and one host name, and together make {rate} puts a second. A round's time is the worst of
        {count} tries."""),
    Method("fleet", """
        A deploy replaces one instance at a time, and sends no calls to an instance that is about to
        stop. Then voters are killed, half of them leaders, and a new instance starts after each
        kill."""),
    Method("client", """
        The [client instances](FLEETS.md#large-fleets) are those of a fleet of {instances} idle
        programs in C."""),
    Method("spares", "It runs `draxd --actors threads` with `voters 3`. `base` has three members."),
    Method("thousand", """
        The scale-in saturates two cores, and members that get no time lose their leader. So the
        voters and the measured spare have a higher priority."""),
]

# What a reader needs for any table of the benchmark's output, but not for the published figures.
LEGEND = """
    A figure is the median of its rounds, with their range in parentheses. A ratio is Drax's figure
    divided by the other one, and has asterisks where Drax does worse. The column `drax` has one
    process per actor, and `threads` has `--actors threads`. CPU time is the total of the servers'
    processes, without the kernel's threads. Memory without the page cache favors Drax: etcd maps
    its database, so its figure includes the pages it has touched, although the kernel can reclaim
    them, while Drax's cached files do not count."""
