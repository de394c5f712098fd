"""Runs etcd's own integration tests, from Debian's golang-etcd-server-dev, against three nodes.

Those tests start their own etcd. A Go overlay makes their clients connect to Drax instead: whenever
a test creates a cluster, it asks this program for the address of an empty store. etcd_suite.txt
lists the tests. DRAX_TEST_BUILT names a folder that keeps the compiled tests between runs.
"""

import os
import sys
from collections.abc import Sequence
from pathlib import Path

import go_suites
from as_etcd import MembersTestCase
from etcd_member import EtcdMember, members_start
from harness import Cluster, wait_until
from programs import etcd_addrs, fetch

GOPATH = Path("/usr/share/gocode")
SOURCES = GOPATH / "src/go.etcd.io/etcd/integration"
PACKAGES = {"integration": "integration", "clientv3": "clientv3/integration"}
QUESTION = "Which store is empty?"
# For each file: a line, the code to put before it, and declarations to append.
PATCHES = {
    "cluster.go": ("\tcfg.UseGRPC = true\n", f'\tfmt.Println("{QUESTION}")\n\tfmt.Scanln(&drax)\n',
                   "\nvar drax string\n"),
    "cluster_direct.go": ("\treturn clientv3.New(cfg)\n", "\tcfg.Endpoints = []string{drax}\n", ""),
}
ATTEMPTS = 3  # many of the tests allow only a second or less for a step


def tests_build(folder: Path) -> None:
    overlay = {}
    for name, (line, before, appended) in PATCHES.items():
        text = (SOURCES / name).read_text(encoding="utf-8")
        assert text.count(line) == 1, f"{name} has changed"
        overlay[SOURCES / name] = text.replace(line, before + line) + appended
    for name, package in PACKAGES.items():
        program = folder / f"{name}.test"
        go_suites.tests_build(program, f"go.etcd.io/etcd/{package}", overlay, GOPATH)


class EtcdSuite(MembersTestCase):
    drax: Cluster | None = None
    stores = 0
    members: Sequence[EtcdMember] = ()

    def store_start(self) -> str:
        """Replaces the cluster by a new one. Returns the address of each of the nodes in turn."""
        if self.drax:
            self.drax.close()
        self.nodes.clear()  # only the last cluster's logs are of interest
        self.drax = self.etcd_cluster(3)
        self.stores += 1
        addr = etcd_addrs(self.drax.nodes)[self.stores % 3]
        wait_until(lambda: fetch(f"http://{addr}/health").ok, 60, "the etcd API serves")
        return addr

    def members_start(self) -> str:
        """Only nodes that run as etcd change members. Returns the address of one of three."""
        for member in self.members:
            member.close()
        self.members = self.several(3)
        members_start(self.members)
        return str(self.members[0].addr)

    def failure(self, program: Path, name: str) -> str:
        """Runs one test. Returns the lines that explain its failure, or "" if it has passed."""
        start = self.members_start if name.startswith("TestMember") else self.store_start
        lines = go_suites.test_run(program, name, self.directory(), 60,
                                   lambda line: start() if QUESTION in line else None)
        return go_suites.failure(name, lines)

    def test_suite(self) -> None:
        built = Path(os.environ.get("DRAX_TEST_BUILT") or self.directory())
        tests_build(built)
        rows = Path(__file__).with_name("etcd_suite.txt").read_text(encoding="utf-8").splitlines()
        for package, name in (row.split() for row in rows if row and row[0] != "#"):
            with self.subTest(name):
                for attempt in range(1, ATTEMPTS + 1):
                    failure = self.failure(built / f"{package}.test", name)
                    if not failure:
                        break
                    print(f"{name}, attempt {attempt}:\n{failure}", file=sys.stderr)
                self.assertFalse(failure)
