"""Moves a large snapshot from etcd to Drax and back under a memory limit, and prints the times.

    ./run interop large_snapshot

DRAX_SNAPSHOT_MIB sets the size, and DRAX_SNAPSHOT_LIMIT_MIB the limit. It needs root, and disk
space of five times the size. The limit is that of a control group, so it also counts mapped pages
and the page cache. Each command reads its input from the disk, and not from that cache.
"""

import hashlib
import os
import random
import shutil
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from control_group import memory_limited
from etcd_harness import ETCDCTL_ENV, EtcdTestCase, etcdctl_argv
from grpc_client import GrpcClient
from harness import CLI
from real_etcd import ETCDUTL, RealEtcd

SIZE = int(os.environ.get("DRAX_SNAPSHOT_MIB", "2048")) << 20
LIMIT = int(os.environ.get("DRAX_SNAPSHOT_LIMIT_MIB", "512")) << 20
LEASES = 1000


def fill(client: GrpcClient) -> None:
    """Writes keys in random order, with values of the sizes of Kubernetes' objects. A tenth of the
    puts replace a key, and a tenth have a lease."""
    generator = random.Random(1)
    leases = [client.grant(1_000_000) for _ in range(LEASES)]
    keys: list[bytes] = []
    while client.call("Status").dbSize < SIZE:
        for _ in range(20):
            batch = {b"/registry/pods/%032x" % generator.getrandbits(128) for _ in range(90)}
            keys += sorted(batch)
            client.call("Txn", success=[{"request_put": {
                "key": key, "value": generator.randbytes(generator.randrange(100, 6000)),
                "lease": generator.choice(leases) if generator.random() < 0.1 else 0}}
                for key in sorted(batch | set(generator.sample(keys, 10)))])


def ranges() -> Iterator[dict[str, bytes]]:
    """Small ranges, because etcd visits all the remaining keys for a range with a limit."""
    bounds = [b"\0", *(b"/registry/pods/%02x" % number for number in range(1, 256)), b"\0"]
    return ({"key": key, "range_end": end} for key, end in zip(bounds, bounds[1:]))


def summary(client: GrpcClient) -> tuple[int, int, int, str]:
    """The revision, the numbers of pairs and leases, and a hash of all fields of the pairs."""
    digest, count = hashlib.sha256(), 0
    for fields in ranges():
        found = client.call("Range", **fields)
        count += len(found.kvs)
        for pair in found.kvs:
            digest.update(pair.SerializeToString())
    return found.header.revision, count, len(client.call("LeaseLeases").leases), digest.hexdigest()


def uncache(*paths: str) -> None:
    for path in paths:
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class LargeSnapshot(EtcdTestCase):
    def limited(self) -> list[str]:
        return memory_limited(self, LIMIT)

    def timed(self, title: str, *argv: Any) -> None:
        begin = time.monotonic()
        with subprocess.Popen(argv, env=ETCDCTL_ENV, stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.STDOUT) as process:
            output, _ = process.communicate(timeout=3600)
        self.assertEqual(process.returncode, 0, f"{title}: {output}")
        print(f"| {title} | {time.monotonic() - begin:.1f} |", flush=True)

    def etcd_restore(self, title: str, file: str) -> str:
        data = f"{self.directory()}/etcd"
        uncache(file)
        self.timed(title, *self.limited(), ETCDUTL, "snapshot", "restore", file, "--data-dir", data)
        return data

    def test_there_and_back(self) -> None:
        folder = self.directory()
        there, back = f"{folder}/there.db", f"{folder}/back.db"
        etcd: Any = RealEtcd(self)
        fill(GrpcClient(self, etcd))
        wanted = summary(GrpcClient(self, etcd))
        print(f"\n{wanted[1]} pairs, under a limit of {LIMIT >> 20} MiB\n\n| step | s |\n|---|---|")
        self.timed("`etcdctl snapshot save` from etcd, without a limit",
                   "etcdctl", f"--endpoints={etcd.url}", "snapshot", "save", there)
        etcd.process.close()
        shutil.rmtree(etcd.data)
        size = f"{os.path.getsize(there) >> 20} MiB"
        shutil.rmtree(self.etcd_restore(f"`etcdutl snapshot restore` of etcd's {size}", there))

        node = self.etcd_node(start=False, prefix=self.limited())
        uncache(there)
        self.timed(f"`drax-cli snapshot restore` of etcd's {size}", *self.limited(), CLI,
                   "snapshot", "restore", there, node.home, node.addr, node.raft_addr, "--skip=0")
        os.remove(there)
        node.start()
        processes = node.actors(), node.etcd_pid()
        self.timed("`drax-cli snapshot save --for-etcd`", *self.limited(), CLI,
                   "--endpoints", node.addr, "snapshot", "save", "--for-etcd", back)
        os.remove(back)
        self.timed("`etcdctl snapshot save` from Drax", *etcdctl_argv(node)[:2],
                   "snapshot", "save", back)
        self.assertEqual(summary(GrpcClient(self, node)), wanted)
        self.assertEqual((node.actors(), node.etcd_pid()), processes)
        node.close()

        size = f"{os.path.getsize(back) >> 20} MiB"
        etcd = RealEtcd(self, data=self.etcd_restore(f"`etcdutl snapshot restore` of Drax's {size}",
                                                     back))
        self.assertEqual(summary(GrpcClient(self, etcd)), wanted)
