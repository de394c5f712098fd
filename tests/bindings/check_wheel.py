"""A wheel that bundles libdrax works without an installed Drax. `./run wheel test` runs this, which
is too slow for CI. The other tests of the Python binding install it from a git URL."""

import pathlib
import re
import shutil
import signal
import subprocess

import bundled
from harness import DraxTestCase
from replicas import Replicas
from stranger import SOURCE, Word, run, top
from web_counter import SERVERS, Counter

PROGRAM = """
import zmq  # loads the system's libzmq first
import drax

with drax.connect(timeout=100) as db, db.lock("lock", ttl=3600) as lock:
    db.put("wheel", "1", fence=lock)
with drax.local(timeout=100) as db, db.watch("k") as watch:
    db.put("k", "2")
    assert watch.get().value == b"2"
print(*{line.split()[-1] for line in open("/proc/self/maps") if ".so" in line})
"""


def python() -> tuple[Word, ...]:
    """An interpreter that finds no other program or library of Drax than those of the wheel."""
    return "env", "-C", top(), f"PATH={bundled.programs()}", "python", "-I"


def libs() -> pathlib.Path:
    (found,) = bundled.programs().parent.resolve().glob("lib/*/site-packages/drax/libs")
    return found


class Wheel(DraxTestCase):
    def test_three_copies_administer_themselves(self) -> None:
        example = shutil.copy(SOURCE / "bindings/python/examples/replica.py", top())
        replicas = Replicas(self, (*python(), example), python(), {"LD_LIBRARY_PATH": ""})
        replicas.replacement_check(replicas.failover_check())
        replicas.lone_start_check("blue")
        replicas.restore_check("white")

    def test_web_workers_share_a_counter(self) -> None:
        for server in SERVERS:
            with self.subTest(server):
                Counter(self, server, python(), {"LD_LIBRARY_PATH": ""}).check(rounds=20)

    def test_it_does_not_depend_on_the_compiler(self) -> None:
        python()
        own = [*libs().glob("drax-libdrax*"), libs() / "drax-cli"]
        run(SOURCE / "packaging/portable.sh", *own)

    def test_drax_cli_needs_no_installed_drax(self) -> None:
        node = self.node()
        cli, env = bundled.programs() / "drax-cli", {"DRAX_ENDPOINTS": node.addr}
        run("env", "-i", cli, "--endpoints", node.addr, "put", "k", "two words")
        self.assertEqual(node.call("get", "k")["value"], b"two words")
        absent = subprocess.run([cli, "exists", "absent"], env=env, capture_output=True, timeout=60)
        self.assertEqual(absent.returncode, 1)
        ignored = run(cli, "lock", "job", "grep", "SigIgn", "/proc/self/status", env=env).split()[1]
        self.assertFalse(int(ignored, 16) & 1 << signal.SIGXFSZ - 1, "Python ignores this signal")
        (crypto,) = re.findall(r"libcrypto\S* => (\S+)", run("ldd", libs() / "drax-cli"))
        self.assertNotIn("drax", pathlib.Path(crypto).name)

    def test_pip_install_is_enough(self) -> None:
        node = self.node()
        env = {"DRAX_ENDPOINTS": node.addr, "LD_LIBRARY_PATH": ""}
        loaded = run(*python(), "-c", PROGRAM, env=env).split()
        self.assertEqual(node.call("get", "wheel")["value"], b"1")
        needed = re.findall(r"=> (\S+/drax-lib\S+)", run("ldd", *libs().glob("drax-libdrax*")))
        self.assertEqual(
            {path for path in loaded if "drax" in pathlib.Path(path).name},
            {*needed, *map(str, libs().glob("drax-libdrax*"))},
        )
        self.assertTrue((libs() / "drax-libzmq.so.5").exists())
        self.assertTrue((libs() / "libzmq5.copyright").exists())
