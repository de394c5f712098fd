"""Runs all of Kubernetes' own tests of its etcd storage (k8s.io/apiserver/pkg/storage/etcd3).

Those tests start their own etcd. A Go overlay changes only their helper, which asks this program
for a new single-node cluster instead. DRAX_TEST_KUBERNETES names the folder that
go_sources.sh has filled.
"""

import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import go_suites
from etcd_harness import EtcdTestCase
from harness import wait_until
from programs import fetch

PACKAGE = "k8s.io/apiserver/pkg/storage/etcd3"
START, STOP = "Start a store", "Stop the store at"
# Regular expressions that match once in the helper, and their replacements.
PATCHES = {
    r"\te, err := embed\.StartEtcd\(.*?\n\t}\(\)\n": "",
    r"e\.Server\.Cluster\(\)\.ClientURLs\(\)": "draxStart(t)",
    r'"tcp", ":0"': '"tcp", "127.0.0.1:0"',
    r"\Z": f"""
var draxLock sync.Mutex

func draxStart(t testing.TB) []string {{
    draxLock.Lock()
    defer draxLock.Unlock()
    var url string
    fmt.Println("{START}")
    if _, err := fmt.Scanln(&url); err != nil {{
        t.Fatal(err)
    }}
    t.Cleanup(func() {{ fmt.Println("{STOP}", url) }})
    return []string{{url}}
}}
""",
}


def tests_build(folder: Path) -> Path:
    gopath = folder / "root/usr/share/gocode"
    helper = gopath / "src" / PACKAGE / "testserver/test_server.go"
    text = helper.read_text(encoding="utf-8")
    for pattern, replacement in PATCHES.items():
        text, count = re.subn(pattern, replacement, text, flags=re.DOTALL)
        assert count == 1, f"{helper} has changed: {count} matches of {pattern}"
    program = folder / "built/etcd3.test"
    go_suites.tests_build(program, PACKAGE, {helper: text}, gopath, str(folder / "go/bin/go"))
    return program


class KubernetesStorage(EtcdTestCase):
    def answer(self, line: str) -> str | None:
        if START in line:
            node = self.etcd_node()
            wait_until(lambda: fetch(f"{node.etcd_url}/health").ok, 60, "the etcd API serves")
            return node.etcd_url
        for node in self.nodes:
            if line.endswith(f"{STOP} {node.etcd_url}\n"):
                node.close()
        return None

    def test_suite(self) -> None:
        folder = Path(os.environ["DRAX_TEST_KUBERNETES"])
        program = tests_build(folder)
        names = subprocess.check_output([program, "-test.list=^Test"], text=True).split()
        counts: Counter[str] = Counter()
        for name in names:
            self.nodes.clear()  # only the logs of the last test's nodes are of interest
            lines = go_suites.test_run(program, name, self.directory(), 180, self.answer)
            failure = go_suites.failure(name, lines)
            counts.update(passed=not failure, with_nodes=bool(self.nodes), nodes=len(self.nodes))
            with self.subTest(name):
                self.assertFalse(failure)
        version = (folder / "version").read_text(encoding="utf-8").strip()
        print(f"k8s.io/apiserver {version}: {counts['passed']} of {len(names)} tests passed; "
              f"{counts['with_nodes']} of them used {counts['nodes']} nodes", file=sys.stderr)
        self.assertTrue(counts["nodes"], "no test has asked for a store")
