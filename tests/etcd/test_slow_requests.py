"""The log names the user, the address and the key of a slow request, for both protocols."""

import signal
import threading
from collections.abc import Callable

from etcd_harness import PROCESSES, EtcdNode, EtcdTestCase, login
from harness import pid_signal, wait_until
from user_client import UserClient

STALL_S = 1.1  # longer than the pause between two lines


def slow_line(node: EtcdNode, method: str, request: Callable[[], object]) -> str:
    """Makes the request while storage stands still, and returns the line that is logged for it."""

    def lines() -> list[str]:
        storage = node.kill("storage", signal.SIGSTOP)
        thaw = threading.Timer(STALL_S, pid_signal, (storage, signal.SIGCONT))
        thaw.start()
        request()
        thaw.join()
        node.status()  # gives the line time to arrive
        return [line for line in node.log if f"slow request: method={method} " in line]

    return wait_until(lines, 60, "the line")[0]


class SlowRequests(EtcdTestCase):
    def test_both_protocols(self) -> None:
        node = self.etcd_node(key=True, env=PROCESSES)
        user = node.user_add("alice", write=["app"])
        etcd = UserClient(self, node, login(node, user))
        native = self.client(node, **user.keys)
        who = r"took_ms=\d+ result=OK user=alice address=127\.0\.0\.1 unlogged=\d+"
        put = {"request_put": {"key": b"app/\n\xff"}}
        self.assertRegex(slow_line(node, "txn", lambda: etcd.call("Txn", success=[put])),
                         rf"api=etcd {who} key=app/\\x0a\\xff$")
        self.assertRegex(slow_line(node, "put", lambda: native.call("put", "app/" * 99 + "k", "")),
                         rf"api=native {who} key=(app/){{24}}\.\.\.$")
