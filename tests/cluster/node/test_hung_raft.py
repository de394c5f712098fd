"""A sole member's reads skip raft, but do not hide a raft actor that hangs."""

import signal

from harness import PATIENCE_S, DraxTestCase, pid_signal, wait_until
from wire import NoAnswer, RpcError


class HungRaft(DraxTestCase):
    def test_linearizable_reads_fail_until_it_goes_on(self) -> None:
        node = self.node(env={"DRAX_ACTORS": "processes"})
        client = self.client(node)
        client.call("put", "k", "v")

        def read_fails() -> bool:
            try:
                client.call("get", "k", timeout=1)
            except (NoAnswer, RpcError):
                return True
            return False

        raft = node.pid_of("raft")
        pid_signal(raft, signal.SIGSTOP)
        self.addCleanup(pid_signal, raft, signal.SIGCONT)
        wait_until(read_fails, PATIENCE_S, "a read to fail")
        self.assertEqual(node.pid_of("raft"), raft)  # and not because the watchdog has ended it
        self.assertEqual(client.call("get", "k", stale=True)["value"], b"v")
        pid_signal(raft, signal.SIGCONT)
        wait_until(lambda: not read_fails(), PATIENCE_S, "a read to succeed")
