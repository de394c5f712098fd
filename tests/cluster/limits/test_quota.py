"""--quota: a cluster whose state has reached it takes deletes only, until they have freed space."""

import subprocess
import unittest

from harness import CLI, DraxTestCase, put_until_done
from wire import RpcError

QUOTA_BYTES = 16 << 20
VALUE = b"v" * 50_000
RESUMED_S = 60


class Quota(DraxTestCase):
    def test_writes_stop_at_the_quota_and_resume_after_a_delete(self) -> None:
        cluster = self.cluster(3, flags=["--quota", "16MiB"])
        node = cluster.followers()[0]
        client = self.client(node)
        with self.assertRaises(RpcError) as refused:
            for number in range(2 * QUOTA_BYTES // len(VALUE)):
                client.call("put", f"data/{number}", VALUE)
        self.assertEqual(refused.exception.code, "UNAVAILABLE")
        self.assertIn("space", refused.exception.text)
        self.assertGreater(number * len(VALUE), QUOTA_BYTES // 4)
        self.assertEqual(client.call("get", "data/0")["value"], VALUE)

        doctor = subprocess.run([CLI, "--endpoints", node.addr, "doctor"], capture_output=True,
                                text=True, check=False)
        self.assertIn("quota: ", doctor.stdout)

        client.call("delete_tree", "data")
        put_until_done(node, "again", "v", RESUMED_S)


if __name__ == "__main__":
    unittest.main()
