"""Runs etcd's own integration tests, from Debian's golang-etcd-server-dev, against three nodes.

Those tests start their own etcd. A Go overlay makes their clients connect to Drax instead: whenever
a test creates a cluster, it asks this program for the address of an empty store. etcd_suite.txt
lists the tests. DRAX_TEST_BUILT names a folder that keeps the compiled tests between runs.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

from etcd_harness import EtcdTestCase
from harness import Cluster, environment, wait_until
from programs import etcd_addrs, fetch

GOPATH = "/usr/share/gocode"
SOURCES = Path(GOPATH, "src/go.etcd.io/etcd/integration")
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
    replacements = {}
    for name, (line, before, appended) in PATCHES.items():
        text = (SOURCES / name).read_text(encoding="utf-8")
        assert text.count(line) == 1, f"{name} has changed"
        (folder / name).write_text(text.replace(line, before + line) + appended, encoding="utf-8")
        replacements[str(SOURCES / name)] = str(folder / name)
    (folder / "overlay.json").write_text(json.dumps({"Replace": replacements}), encoding="utf-8")
    for name, package in PACKAGES.items():
        subprocess.run(["go", "test", "-vet=off", "-overlay", "overlay.json", "-c", "-o",
                        f"{name}.test", f"go.etcd.io/etcd/{package}"], check=True, cwd=folder,
                       env=environment({"GO111MODULE": "off", "GOPATH": GOPATH, "GOFLAGS": ""}))


class EtcdSuite(EtcdTestCase):
    drax: Cluster | None = None
    stores = 0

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

    def failure(self, program: Path, name: str) -> str:
        """Runs one test. Returns the lines that explain its failure, or "" if it has passed."""
        folder, lines = self.directory(), []
        argv = [str(program), "-test.v", f"-test.run=^{name}$", "-test.timeout=60s"]
        env = environment({"TMPDIR": folder, "no_proxy": "*"})
        with subprocess.Popen(argv, cwd=folder, env=env, text=True, errors="replace",
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT) as process:
            assert process.stdin and process.stdout
            for line in process.stdout:
                lines.append(line)
                if QUESTION in line:
                    print(self.store_start(), file=process.stdin, flush=True)
        if any(line.startswith(f"--- PASS: {name} ") for line in lines):
            return ""
        reasons = [line for line in lines if "_test.go:" in line or line.startswith("panic")]
        return "".join(reasons[:5] or lines[-5:]) or "no output"

    def test_suite(self) -> None:
        built = Path(os.environ.get("DRAX_TEST_BUILT") or self.directory())
        built.mkdir(parents=True, exist_ok=True)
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
