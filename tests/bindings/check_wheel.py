"""A wheel that bundles libdrax works without an installed Drax. `./run wheel test` runs this, which
is too slow for CI. The other tests of the Python binding install it from a git URL."""

import functools
import pathlib
import shutil
import sys

from harness import BIN, DraxTestCase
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


@functools.cache
def python() -> tuple[Word, ...]:
    """The interpreter of a new virtual environment, which has the wheel and the system's cffi. It
    finds no other program or library of Drax."""
    source = shutil.copytree(SOURCE / "bindings/python", top() / "source")
    offline = "--no-index", "--no-cache-dir", "--no-deps"
    build = "wheel", *offline, "--no-build-isolation", "-w", top(), source
    run(sys.executable, "-m", "pip", *build, env={"DRAX_BUILD": str(pathlib.Path(BIN).parent)})
    (wheel,) = top().glob("drax-*-py3-none-manylinux_*.whl")
    run(sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", top() / "venv")
    programs = top() / "venv/bin"
    run(programs / "python", "-I", "-m", "pip", "install", *offline, "--ignore-installed", wheel)
    return "env", "-C", top(), f"PATH={programs}", "python", "-I"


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
        run(SOURCE / "packaging/portable.sh", *top().glob("venv/**/drax/libs/drax-libdrax*"))

    def test_pip_install_is_enough(self) -> None:
        node = self.node()
        env = {"DRAX_ENDPOINTS": node.addr, "LD_LIBRARY_PATH": ""}
        loaded = run(*python(), "-c", PROGRAM, env=env).split()
        self.assertEqual(node.call("get", "wheel")["value"], b"1")
        (libs,) = top().resolve().glob("venv/lib/*/site-packages/drax/libs")
        self.assertEqual(
            {path for path in loaded if "drax" in pathlib.Path(path).name},
            {str(path) for path in libs.glob("*.so*")},
        )
        self.assertTrue((libs / "drax-libzmq.so.5").exists())
        self.assertTrue((libs / "libzmq5.copyright").exists())
