"""kube-apiserver logs in with a client certificate, and Patroni with a password. Both have only the
rights that docs/reference/ETCD.md names."""

import os
import shutil
from typing import Any

from apiserver import EVENTS, MAPS, ApiServerTestCase
from etcd_harness import EtcdError, call, login
from harness import wait_until
from postgres import PatroniTestCase
from programs import fetch


class KubernetesWithCertificate(ApiServerTestCase):
    def drax_start(self) -> Any:
        return self.etcd_cluster(3, key=True, tls=True)

    def test_writes_watches_leases_and_compaction(self) -> None:
        user = self.drax.user_add("kubernetes", write=["/registry", "compact_rev_key"],
                                  compact=True)
        self.server_start(f"--etcd-cafile={self.drax.secrets.ca}", f"--etcd-certfile={user.cert}",
                          f"--etcd-keyfile={user.key}", "--etcd-compaction-interval=5s",
                          "--event-ttl=3s")
        version = self.api(MAPS).json()["metadata"]["resourceVersion"]
        self.assertEqual(self.api(MAPS, "POST", {"metadata": {"name": "a"}}).status, 201)
        watch = f"{MAPS}?watch=1&timeoutSeconds=1&resourceVersion={version}"
        self.eventually("a watch reports the write", lambda: "ADDED" in self.api(watch).text)

        event = {"metadata": {"name": "v"}, "involvedObject": {"namespace": "default"}}
        self.assertTrue(self.api(EVENTS, "POST", event).ok)
        self.eventually("the event expires", lambda: self.api(f"{EVENTS}/v").status == 404)
        old = f"{MAPS}?resourceVersion={version}&resourceVersionMatch=Exact"
        self.eventually("the old list is compacted", lambda: self.api(old).status == 410)
        self.assertNotRegex("\n".join(self.server.lines()), "permission denied|user name is empty")
        for node in self.drax.nodes:
            self.assertNotIn("TLS handshake failed", "\n".join(node.log))

        self.drax_leader_kill()
        self.eventually("a write succeeds", lambda: self.api(
            MAPS, "POST", {"metadata": {"name": "b"}}).status in (201, 409))


class PatroniWithPassword(PatroniTestCase):
    def drax_start(self) -> Any:
        """The TTL is shorter than Patroni's loop, so that use does not keep its tokens valid."""
        return self.etcd_cluster(3, key=True, tls=True, flags=["--etcd-token-ttl", "1"])

    def tokens_expire(self) -> None:
        """Waits until every token that exists now, and is not in use, has expired."""
        token = login(self.drax.nodes[0], self.user)

        def expired() -> bool:
            try:
                call(self.drax.nodes[0], "maintenance/status", token)
            except EtcdError as error:
                return bool(error.code == 16)
            return False
        wait_until(expired, 120, "the expiry of a token", 5)  # each check extends it

    def test_the_primary_outlives_its_tokens(self) -> None:
        self.user = self.drax.user_add("patroni", write=["/service"])
        # The user postgres cannot read the cluster's folder of secrets.
        ca = shutil.copy(self.drax.secrets.ca, os.path.join(self.folder, "ca.crt"))
        settings = {"protocol": "https", "cacert": ca, "username": "patroni",
                    "password": self.user.password}
        primary = self.member_start(0, **settings)
        self.role_wait(0, "primary")
        self.member_start(1, **settings)
        self.role_wait(1, "replica")
        for _ in range(2):
            self.tokens_expire()

        self.sql_wait(0, "create table t as select 7", "SELECT 1")
        self.sql_wait(1, "table t", "7")
        change = {"maximum_lag_on_failover": 12345678}
        primary_url, replica_url = (f"http://127.0.0.1:{port}/config" for port in self.rest_ports)
        self.tokens_expire()
        self.assertTrue(fetch(replica_url, "PATCH", change).ok)
        self.eventually("the change arrives", lambda: "12345678" in fetch(primary_url).text)
        self.eventually("the primary logs in again",
                        lambda: "Invalid auth token" in "\n".join(primary.lines()))
        self.assertNotRegex("\n".join(primary.lines()), "(?i)demot|refresh_lease")
