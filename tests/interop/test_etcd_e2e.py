"""Runs all end-to-end tests of etcd 3.5.30, with draxd as the program `etcd`.

etcd_e2e.txt lists the tests that must fail or skip themselves. Every other test must pass.

DRAX_TEST_E2E_SOURCES  the folder that go_sources.sh has filled; its logs/ gets each test's output
DRAX_TEST_E2E_STORE    drax (default), or etcd for the real etcd 3.5.30
DRAX_TEST_E2E          a regular expression that chooses tests
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import go_suites
import kernel
from etcd_harness import Secrets
from harness import DRAXD, DraxTestCase, Process

VERSION = "3.5.30"
STORE = os.environ.get("DRAX_TEST_E2E_STORE", "drax")
LIST = Path(__file__).with_name("etcd_e2e.txt")
PACKAGE = "go.etcd.io/etcd/tests/e2e"
CERTIFICATE = ('EnvVars: map[string]string{"ETCD_CERT_FILE": e2e.FixturesDir + "/server.crt", '
               '"ETCD_KEY_FILE": e2e.FixturesDir + "/server.key.insecure"},')
# Changes to the tests, for both stores: files, a regular expression, and its replacement.
PATCHES = (
    # Debian turns most of the tests off.
    ("*.go", r'\tt\.Skip\("Debian-(disabled|local): .*\n', ""),
    # etcdctl pads a cluster id to 16 digits.
    ("ctl_v3_member_test.go", "removed from cluster %s", "removed from cluster %16s"),
    # The address of a learner that never starts must be on loopback too.
    ("ctl_v3_member_test.go", r"//10\.0\.0\.12:", "//127.0.0.12:"),
    # Drax refuses these two settings, which are not what their tests are about.
    ("*.go", r'\t+\w+\.BasePeerScheme = "unix".*\n', ""),
    ("watch_test.go", "IsClientAutoTLS: +true,", rf"\g<0> {CERTIFICATE}"),
    ("hashkv_test.go", "IsClientAutoTLS: +true,", rf"\g<0> {CERTIFICATE}"),
)
ATTEMPTS = 3  # many of the tests allow only a few seconds for a step
TIMEOUT_S = 90  # some tests wait without a limit for a line of etcd's log
LONGER_S = {"TestAuthority": 400}  # 20 clusters, for 11 s each
AT_ONCE = 4  # the tests mostly wait
# The tests use fixed ports, and a failed test leaves its servers running.
ISOLATED = ["unshare", "--net", "--pid", "--kill-child",
            "sh", "-c", 'ip link set lo up && "$@" >&2', "sh"]


def tests_build(folder: Path) -> Path:
    version = (folder / "version").read_text(encoding="utf-8").strip()
    assert version.startswith(f"{VERSION}-"), f"{LIST.name} is for etcd {VERSION}, not {version}"
    gopath = folder / "root/usr/share/gocode"
    overlay: dict[Path, str] = {}
    for files, pattern, replacement in PATCHES:
        texts = {source: overlay.get(source) or source.read_text(encoding="utf-8")
                 for source in (gopath / "src" / PACKAGE).glob(files)}
        changed = {source: re.sub(pattern, replacement, text)
                   for source, text in texts.items() if re.search(pattern, text)}
        assert changed, f"{files} has changed: nothing matches {pattern}"
        overlay.update(changed)
    program = folder / "built/e2e.test"
    go_suites.tests_build(program, PACKAGE, overlay, gopath, str(folder / "go/bin/go"))
    return program


def expected_results(names: list[str]) -> dict[str, str]:
    """The result that each of the tests must have with STORE."""
    expected = {}
    for row in LIST.read_text(encoding="utf-8").splitlines():
        if row and not row.startswith("#"):
            drax, etcd, name = row.split()
            assert name in names, f"{LIST.name}: no test is named {name}"
            assert name not in expected, f"{LIST.name}: {name} is listed twice"
            expected[name] = {"drax": drax, "etcd": etcd}[STORE]
    return {name: expected.get(name, "PASS") for name in names}


class EndToEnd(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        kernel.require("network-namespaces", lambda: kernel.command(*ISOLATED, "true"))
        folder = Path(os.environ["DRAX_TEST_E2E_SOURCES"])
        self.program = tests_build(folder)
        self.logs = folder / "logs" / STORE
        self.logs.mkdir(parents=True, exist_ok=True)
        self.top = Path(self.directory())  # laid out like etcd's repository
        for name in "bin", "tests/e2e":
            (self.top / name).mkdir(parents=True)
        real = folder / "root/usr/bin"
        (self.top / "bin/etcd").symlink_to({"drax": Path(DRAXD), "etcd": real / "etcd"}[STORE])
        for name in "etcdctl", "etcdutl":
            (self.top / "bin" / name).symlink_to(real / name)
        sources = folder / "root/usr/share/gocode/src" / PACKAGE
        shutil.copytree(sources.with_name("fixtures"), self.top / "tests/fixtures")
        secrets = Secrets()
        self.addCleanup(secrets.close)
        self.key_file = secrets.key_file  # for several members with TLS or logins

    def attempt(self, name: str) -> str:
        """Runs one test. Returns PASS, FAIL or SKIP."""
        timeout_s = LONGER_S.get(name, TIMEOUT_S)
        with tempfile.TemporaryDirectory(prefix="drax-test-") as folder:
            process = Process(
                [*ISOLATED, str(self.program), "-test.v", f"-test.run=^{name}$",
                 f"-test.timeout={timeout_s}s"],
                {"TMPDIR": folder, "XDG_STATE_HOME": folder, "no_proxy": "*",
                 "DRAX_KEY": self.key_file}, cwd=self.top / "tests/e2e")
            try:
                process.wait(timeout_s + 30)
            finally:
                process.close()
        output = "\n".join(process.lines())
        (self.logs / f"{name}.log").write_text(output, encoding="utf-8")
        found = re.search(rf"^--- (PASS|SKIP): {name} ", output, re.MULTILINE)
        return found[1] if found else "FAIL"

    def test_suite(self) -> None:
        names = subprocess.check_output([self.program, "-test.list=^Test"], text=True).split()
        expected = expected_results(names)
        names = list(filter(re.compile(os.environ.get("DRAX_TEST_E2E", "")).search, names))
        self.assertTrue(names, "DRAX_TEST_E2E matches no test")
        with ThreadPoolExecutor(AT_ONCE) as pool:
            results = dict(zip(names, pool.map(self.attempt, names)))
        for name in names:  # an unexpected failure is repeated while no other test runs
            for attempt in range(1, ATTEMPTS):
                if results[name] == "FAIL" and expected[name] != "FAIL":
                    print(f"{name} has failed in attempt {attempt}", file=sys.stderr)
                    results[name] = self.attempt(name)
            with self.subTest(name):
                self.assertEqual(results[name], expected[name],
                                 f"see {LIST.name} and {self.logs / name}.log")
        counts = Counter(results.values())
        print(f"etcd {VERSION}'s end-to-end tests with {STORE}: {counts['PASS']} passed, "
              f"{counts['FAIL']} failed, {counts['SKIP']} skipped", file=sys.stderr)
