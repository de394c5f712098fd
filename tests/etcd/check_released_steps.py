"""A script with the steps of release 0.4.0's MIGRATING.md still moves a store to Drax and back.

The commands below are those of that page, and must not follow later changes of the manual.
Variables stand for its paths and addresses. The nodes get the settings that its bundle gave them.
"""

import os
import subprocess
from typing import Any

from etcd_harness import EtcdCluster, EtcdTestCase
from harness import BIN, environment
from real_etcd import ETCDUTL, RealEtcd

MOVE = """
draxd set-aside --home "$DATA"
etcdctl snapshot save etcd.db
test "$(drax-cli snapshot check etcd.db)" = ok
drax-cli snapshot restore etcd.db "$DATA" $ADDRESSES --skip 0
"""
SECURE = """
drax-cli user add kube-apiserver-etcd-client --admin
drax-cli key on
"""
GO_BACK = """
etcdctl snapshot save drax.db
"$ETCDUTL" snapshot restore drax.db --data-dir restored --name "$NAME" \\
    --initial-cluster "$CLUSTER" --initial-advertise-peer-urls "$PEER_URL"
"""


class ReleasedSteps(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = self.directory()
        self.drax = self.own(EtcdCluster(3, key=True, tls=True))
        self.etcd = RealEtcd(self, tls=True, secrets=self.drax.secrets)

    def typed(self, store: Any, script: str, user: str = "kube-apiserver-etcd-client") -> str:
        first = self.drax.nodes[0]
        cert, key = self.drax.secrets.certificate(user)
        variables = {
            "PATH": f"{BIN}:{os.environ['PATH']}", "ETCDUTL": ETCDUTL, "DATA": first.home,
            "ADDRESSES": f"{first.addr} {first.raft_addr}", "DRAX_ENDPOINTS": first.home,
            "ETCDCTL_ENDPOINTS": f"https://{store.etcd}", "ETCDCTL_CACERT": self.etcd.ca,
            "ETCDCTL_CERT": cert, "ETCDCTL_KEY": key, "ETCDCTL_DIAL_TIMEOUT": "30s",
            "ETCDCTL_COMMAND_TIMEOUT": "30s", "NAME": "default",
            "CLUSTER": f"default={self.etcd.peer_url}", "PEER_URL": self.etcd.peer_url}
        done = subprocess.run(["bash", "-euc", script], env=environment(variables), cwd=self.folder,
                              capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def users_only_check(self, store: Any) -> None:
        self.assertEqual(self.typed(store, "etcdctl get color"), "color\nblue\n")
        self.assertIn("permission denied", self.typed(store, "! etcdctl get color 2>&1", "nobody"))

    def test_there_and_back(self) -> None:
        first, *others = self.drax.nodes
        os.makedirs(first.home, exist_ok=True)
        self.etcd.ctl("put", "color", "blue")
        self.typed(self.etcd, MOVE)
        self.etcd.process.close()
        self.typed(first.start(), SECURE)
        for node in others:
            node.start()
        self.drax.voters_wait(3)
        for node in self.drax.nodes:
            self.users_only_check(node)

        self.typed(others[0], GO_BACK)
        self.users_only_check(
            RealEtcd(self, tls=True, secrets=self.drax.secrets, data=f"{self.folder}/restored"))
