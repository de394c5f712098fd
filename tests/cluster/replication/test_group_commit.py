"""--group-commit reaches the leader of real nodes. tests/raft/test_raft_group.c has its rules."""

import time

from harness import DraxTestCase, wait_until

WAIT_S = 0.05


class GroupCommit(DraxTestCase):
    def test_a_write_waits_for_the_writes_that_it_expects(self) -> None:
        client = self.node(flags=[f"--group-commit={WAIT_S * 1000:.0f}ms"]).client()
        self.addCleanup(client.close)

        def put_seconds() -> float:
            began = time.monotonic()
            client.call("put", "k", "v")
            return time.monotonic() - began

        def three_writes_wait() -> bool:
            """A pause of this test makes the leader forget the overlap, so it may take repeats."""
            for _ in range(8):
                for msgid in [client.send("put", "k", "v") for _ in range(50)]:
                    client.answer(msgid)
            return min(put_seconds() for _ in range(3)) > 0.9 * WAIT_S

        wait_until(three_writes_wait, 60, "writes wait for a group")
