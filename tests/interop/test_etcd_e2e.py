"""Runs etcd's end-to-end tests of the v3 API, from Debian's golang-etcd-server-dev, with draxd as
the program `etcd`. They use fixed ports, so the process enters a network namespace.

All of them run, except those that LEFT_OUT names with a difference. Two lines of their helpers are
changed. One waits for log lines of etcd's internals, and the other forgets that etcdctl pads a
cluster id to 16 digits. DRAX_TEST_E2E chooses tests by a regular expression.
"""

import os
import re
import shutil
import subprocess
from fnmatch import filter as matching
from pathlib import Path

import go_suites
import kernel
from etcd_harness import Secrets
from harness import DRAXD, DraxTestCase, Process

GOPATH = Path("/usr/share/gocode")
PACKAGE = "go.etcd.io/etcd/tests/e2e"
SOURCES = GOPATH / "src" / PACKAGE
PATCHES = {
    "etcd_process.go": ('"enabled capabilities for version", "published"',
                        '"ready to serve client requests"'),
    "ctl_v3_member_test.go": ("removed from cluster %s", "removed from cluster %16s"),
}
LEFT_OUT = (
    "TestCtlV3*MemberUpdate*",  # MemberUpdate accepts only the current URL.
    "TestCtlV3*ClientAutoTLS",  # --auto-tls is refused.
    "TestCtlV3Auth*JWT*",  # JWT is refused.
    "TestCtlV3GetRevokedCRL",  # Revocation lists are refused.
    "TestCtlV3Migrate",  # There is no v2 API.
    "TestV3Curl_MaxStreams_ReachLimit*",  # --max-concurrent-streams is ignored.
    "TestCtlV3Alarm",  # A quota is at least 16 MiB, and its alarm ends by itself.
    "TestCtlV3AuthDefrag",  # Defragment does nothing, so every user may call it.
    "TestCtlV3GetFormat",  # The cluster id is random, and not a hash of the flags.
    "TestV3Curl*MissiongLeaderKeyNoTLS",  # A JSON error has another field order and escaping.
    "TestV3Metrics*",  # Drax lacks the metric etcd_mvcc_put_total.
)


def own_version() -> str:
    """The release of these tests, which those of cipher suites expect among the metrics."""
    text = (SOURCES / "../../version/version.go").read_text(encoding="utf-8")
    return str(re.findall(r'\bVersion += "(.*)"', text)[0])


class EndToEnd(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        kernel.require("network-namespaces", kernel.network_enter)
        self.program = Path(os.environ.get("DRAX_TEST_BUILT") or self.directory(), "e2e.test")
        overlay = {}
        for name, (old, new) in PATCHES.items():
            text = (SOURCES / name).read_text(encoding="utf-8")
            self.assertEqual(text.count(old), 1)
            overlay[SOURCES / name] = text.replace(old, new)
        go_suites.tests_build(self.program, PACKAGE, overlay, GOPATH)
        self.top = Path(self.directory())  # laid out like etcd's repository
        for folder in "bin", "tests/e2e":
            (self.top / folder).mkdir(parents=True)
        (self.top / "bin/etcd").symlink_to(DRAXD)
        (self.top / "bin/etcdctl").symlink_to("/usr/bin/etcdctl")
        shutil.copytree(SOURCES / "../../integration/fixtures", self.top / "integration/fixtures")
        self.secrets = Secrets()  # for several members with TLS
        self.addCleanup(self.secrets.close)

    def failure(self, name: str) -> str:
        """The test's process namespace ends the servers that a failure leaves behind."""
        folder = self.directory()
        process = Process(
            ["unshare", "--pid", "--kill-child", "sh", "-c", '"$@" >&2', "sh", str(self.program),
             "-test.v", f"-test.run=^{name}$", "-test.timeout=120s"],
            {"TMPDIR": folder, "XDG_STATE_HOME": folder, "no_proxy": "*",
             **({"DRAX_ETCD_VERSION": own_version()} if "CipherSuites" in name else {}),
             "DRAX_KEY": self.secrets.key_file}, cwd=self.top / "tests/e2e")
        self.addCleanup(process.close)
        process.wait(150)
        process.close()
        shutil.rmtree(folder)
        return go_suites.failure(name, [f"{line}\n" for line in process.lines()])

    def test_suite(self) -> None:
        listed = subprocess.check_output([self.program, "-test.list=^Test(Ctl)?V3"], text=True)
        names = set(listed.split())
        for pattern in LEFT_OUT:
            found = matching(listed.split(), pattern)
            self.assertTrue(found, f"no test is named {pattern}")
            names -= set(found)
        print(f"\n{len(names)} of {len(listed.split())} tests apply")
        for name in filter(re.compile(os.environ.get("DRAX_TEST_E2E", "")).search, sorted(names)):
            with self.subTest(name):
                self.assertFalse(self.failure(name))
