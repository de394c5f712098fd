"""The last data directory of a cluster is on a full disk, which can only be read."""

import os
import tempfile
import unittest

import disk
from harness import DraxTestCase, cli_run

KEYS = 300


def setUpModule() -> None:
    disk.enter()


class ReadOnly(DraxTestCase):
    def test_full_and_read_only(self) -> None:
        lent = disk.Disk()
        self.addCleanup(lent.close)
        node = self.node(base=lent.path)
        with node.client() as client:
            for number in range(KEYS):
                client.call("put", f"key/{number}", "v" * 1000)
        node.crash()
        lent.fill()
        lent.remount_read_only()
        with tempfile.TemporaryDirectory() as folder:
            saved = os.path.join(folder, "saved")
            code, out, err = cli_run("snapshot", "save", saved, "--home", node.home)
            self.assertEqual((code, err), (0, ""))
            self.assertIn(f"revision\t{KEYS}\n", out.decode())
            again = self.node("again", start=False)
            code, _, err = cli_run("snapshot", "restore", saved, again.home, again.addr)
            self.assertEqual((code, err), (0, ""))
            again.start()
            found = again.call("range", "key/", "key0", count_only=True)
            self.assertEqual(found["count"], KEYS)


if __name__ == "__main__":
    unittest.main()
