"""Two Vault servers keep their secrets and their high-availability lock in Drax."""

import json
from typing import Any

from harness import Process, ports_find
from programs import ProgramTestCase, Response, fetch

ACTIVE, STANDBY, NOT_INITIALIZED, SEALED = 200, 429, 501, 503  # statuses of sys/health


class Vault(ProgramTestCase):
    token = ""

    def api(self, index: int, path: str, method: str = "GET", body: Any = None) -> Response:
        url = f"http://127.0.0.1:{self.ports[index]}/v1/{path}"
        return fetch(url, method, body, {"X-Vault-Token": self.token})

    def state_wait(self, index: int, status: int) -> None:
        self.eventually(f"Vault {index} has the status {status}",
                        lambda: self.api(index, "sys/health").status == status)

    def server_start(self, index: int) -> Process:
        addr, cluster_addr = (f"127.0.0.1:{self.ports[index] + offset}" for offset in (0, 1))
        configuration = {
            "storage": {"etcd": {"address": ",".join(self.urls), "ha_enabled": "true"}},
            "listener": {"tcp": {"address": addr, "cluster_address": cluster_addr,
                                 "tls_disable": True}},
            "api_addr": f"http://{addr}",
            "cluster_addr": f"https://{cluster_addr}",
            "disable_mlock": True,
        }
        path = self.file_write(f"vault{index}.json", json.dumps(configuration))
        return self.start("vault", "server", f"-config={path}")

    def test_standby_takes_over(self) -> None:
        self.ports = ports_find(2, adjacent=2)
        first = self.server_start(0)
        self.state_wait(0, NOT_INITIALIZED)
        secrets = self.api(0, "sys/init", "PUT", {"secret_shares": 1, "secret_threshold": 1}).json()
        self.token = secrets["root_token"]
        self.api(0, "sys/unseal", "PUT", {"key": secrets["keys"][0]})
        self.state_wait(0, ACTIVE)
        self.server_start(1)
        self.state_wait(1, SEALED)
        self.api(1, "sys/unseal", "PUT", {"key": secrets["keys"][0]})
        self.state_wait(1, STANDBY)

        self.assertTrue(self.api(0, "sys/mounts/kv", "POST", {"type": "kv"}).ok)
        for name in ("a", "b", "folder/c"):
            self.assertTrue(self.api(0, f"kv/{name}", "PUT", {"name": name}).ok)
        self.assertTrue(self.api(0, "kv/b", "DELETE").ok)
        self.assertEqual(self.api(0, "kv?list=true").json()["data"]["keys"], ["a", "folder/"])

        self.drax_leader_kill()
        self.eventually("a write succeeds", lambda: self.api(0, "kv/d", "PUT", {"name": "d"}).ok)
        self.state_wait(1, STANDBY)

        first.close()
        self.state_wait(1, ACTIVE)
        for name in ("folder/c", "d"):
            self.assertEqual(self.api(1, f"kv/{name}").json()["data"], {"name": name})
