"""The supervisor replaces a drax-etcd that hangs. That takes 15 s, which is why it is not in
test_process.py."""

import signal

from etcd_harness import EtcdTestCase, b64, call
from harness import pid_signal
from test_process import restart_wait


class Hang(EtcdTestCase):
    def test_it_is_replaced(self) -> None:
        node = self.etcd_node()
        pid_signal(node.etcd_pid(), signal.SIGSTOP)
        node.process.line_wait(lambda line: "has taken no turn" in line, 120)
        restart_wait(node, 1)
        call(node, "kv/put", key=b64("k"), value=b64("v"))
