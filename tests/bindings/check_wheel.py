"""A wheel that bundles libdrax works without an installed Drax. `./run wheel test` runs this, which
is too slow for CI. The other tests of the Python binding install it from a git URL."""

import pathlib
import shutil
import sys

from harness import BIN, DraxTestCase
from stranger import SOURCE, run, variables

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


class Wheel(DraxTestCase):
    def test_pip_install_is_enough(self) -> None:
        top, node = pathlib.Path(self.directory()).resolve(), self.node()
        source = shutil.copytree(SOURCE / "bindings/python", top / "source")
        pip, offline = (sys.executable, "-m", "pip"), ("--no-index", "--no-cache-dir", "--no-deps")
        build = {"DRAX_BUILD": str(pathlib.Path(BIN).parent)}
        run(*pip, "wheel", *offline, "--no-build-isolation", "-w", top, source, env=build)
        (wheel,) = top.glob("drax-*-py3-none-manylinux_*.whl")
        run(*pip, "install", *offline, "--no-compile", "--target", top / "site", wheel)
        env = {**variables(node.addr), "LD_LIBRARY_PATH": "", "PYTHONPATH": str(top / "site")}
        loaded = run(sys.executable, "-B", "-c", PROGRAM, env=env).split()
        self.assertEqual(node.call("get", "wheel")["value"], b"1")
        libs = top / "site/drax/libs"
        self.assertEqual(
            {path for path in loaded if "drax" in pathlib.Path(path).name},
            {str(path) for path in libs.glob("*.so*")},
        )
        self.assertTrue((libs / "drax-libzmq.so.5").exists())
        self.assertTrue((libs / "libzmq5.copyright").exists())
