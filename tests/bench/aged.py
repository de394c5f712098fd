"""After a month of flushes, a node restarts under 128 MiB in at most twice the time of a young one.

    cmake --build build --target bench_aged

It needs root. DRAX_FLUSHES sets the number of flushes. The state is aged in /dev/shm, because the
syncs would take hours on a disk, but the node runs on the disk.
"""

import os
import shutil
import statistics
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from control_group import memory_limited
from harness import Node

# A node that gets 500 writes a second flushes every 3 s, unless the values are large.
FLUSHES = int(os.environ.get("DRAX_FLUSHES", 30 * 24 * 3600 // 3))
LIMIT_BYTES = 128 << 20
KEYS = 20  # few, so that nothing else hides the cost of age
ROUNDS = 9


class Aged(unittest.TestCase):
    def restart_seconds(self, node: Node, state: Path, saved: Path) -> float:
        """Each start renews the manifest, so the saved state is put back first."""
        shutil.rmtree(state)
        shutil.copytree(saved, state)
        begin = time.monotonic()
        node.start()
        node.call("get", f"key/{KEYS - 1}")
        took = time.monotonic() - begin
        self.assertEqual(node.stop()[0], 0)
        return took

    def test_restart(self) -> None:
        node = Node(prefix=memory_limited(self, LIMIT_BYTES))
        self.addCleanup(node.close)
        node.start()
        for number in range(KEYS):
            node.call("put", f"key/{number}", b"value")
        time.sleep(5)  # for the first flush
        node.stop()
        (state,) = Path(node.home, "state").glob("0*")
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        times: dict[str, list[float]] = {"young": [], "aged": []}
        for name in times:
            shutil.copytree(state, scratch / name)
        subprocess.run([os.environ["DRAX_AGE_STATE"], scratch / "aged", str(FLUSHES)], check=True)

        for _ in range(ROUNDS):
            for name, seconds in times.items():
                seconds.append(self.restart_seconds(node, state, scratch / name))
        medians = {name: statistics.median(seconds) for name, seconds in times.items()}
        for name, median in medians.items():
            size = sum(file.stat().st_size for file in (scratch / name).iterdir())
            print(f"{name}: {size:,} bytes of state, first read after {median * 1000:.0f} ms")
        # A node that could not open its state would have recreated it from the write-ahead log.
        self.assertEqual([line for line in node.log if "damage" in line or "corrupt" in line], [])
        self.assertLessEqual(medians["aged"], 2 * medians["young"])
