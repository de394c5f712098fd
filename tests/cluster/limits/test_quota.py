"""--quota: a cluster whose state has reached it takes deletes only, until they have freed space."""

import unittest

from harness import DraxTestCase, cli_run, put_until_done, wait_until
from wire import RpcError

QUOTA_BYTES = 16 << 20
VALUE = b"v" * 50_000
RESUMED_S = 60


class Quota(DraxTestCase):
    def test_writes_stop_at_the_quota_and_resume_after_a_delete(self) -> None:
        cluster = self.cluster(3, flags=["--quota", "16MiB"])
        node = cluster.followers()[0]
        client = self.client(node)
        numbers = iter(range(2 * QUOTA_BYTES // len(VALUE)))

        def reported() -> bool:
            """The size may fall below the quota again, when LevelDB removes a file that it has
            just rewritten. So this fills the state again before each look."""
            with self.assertRaises(RpcError) as refused:
                for number in numbers:
                    client.call("put", f"data/{number}", VALUE)
            self.assertEqual(refused.exception.code, "UNAVAILABLE")
            self.assertIn("space", refused.exception.text)
            self.assertGreater(number * len(VALUE), QUOTA_BYTES // 4)
            return b"quota: " in cli_run("doctor", endpoints=node.addr)[1]

        wait_until(reported, RESUMED_S, "that doctor names the quota")
        self.assertEqual(client.call("get", "data/0")["value"], VALUE)

        client.call("delete_tree", "data")
        put_until_done(node, "again", "v", RESUMED_S)


if __name__ == "__main__":
    unittest.main()
