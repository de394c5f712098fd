"""A member that cannot serve sends its clients away, says why, and returns. test_probe.c has the
timers, and tests/interop/test_sick_member.py has real disks and kube-apiserver."""

import contextlib
import json
import signal
import socket
from http.client import RemoteDisconnected
from typing import Any
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

from etcd_harness import PROCESSES, EtcdTestCase, b64, call, http_connection
from grpc_client import HAS_LEADER, GrpcClient, error_of
from harness import PATIENCE_S, cli_run, pid_signal, ports_find, wait_until


def get(node: Any, path: str) -> str:
    with contextlib.closing(http_connection(node)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return f"{response.status} {response.read().decode()}"


def protocol_chosen(node: Any) -> Any:
    context = node.tls_context()
    context.set_alpn_protocols(["h2", "http/1.1"])
    host, port = node.etcd.split(":")
    with context.wrap_socket(socket.create_connection((host, port)), server_hostname=host) as tls:
        return tls.selected_alpn_protocol()


class Aside(EtcdTestCase):
    def test_a_member_with_hanging_storage_steps_aside_until_the_others_die(self) -> None:
        cluster = self.etcd_cluster(3, tls=True, key=True, env=PROCESSES)
        user = cluster.user_add("app", admin=True)
        leader, (sick, other) = cluster.leader(), cluster.followers()
        client = GrpcClient(self, sick, user)
        client.put(b"k")
        watch = client.stream(metadata=HAS_LEADER)
        watch.create(key=b"k")
        storage = sick.kill("storage", signal.SIGSTOP)
        leader.call("put", "later", "v")

        # Go's client resumes a watch after this error, but not after "no leader".
        self.assertEqual(error_of(watch.next), "UNAVAILABLE etcdserver: server stopped")
        self.assertEqual(protocol_chosen(sick), "http/1.1")
        self.assertRegex(get(sick, "/livez"), "^200")
        for path in "/readyz", "/health":
            self.assertRegex(get(sick, path), "^503 .*does not serve, because")
        with self.assertRaises(RemoteDisconnected):
            call(sick, "kv/put", cert_of=user, key=b64("k"))
        self.assertIn("does not serve", str(self.fails("UNAVAILABLE", sick.call, "get", "k")))
        refusal = self.fails("UNAVAILABLE", self.client(sick, **user.keys).call, "member_remove", 1)
        self.assertIn("does not serve", str(refusal))

        leader.crash()
        other.crash()
        wait_until(lambda: not sick.status()["leader"], PATIENCE_S, "the loss of the leader")
        pid_signal(storage, signal.SIGCONT)
        wait_until(lambda: protocol_chosen(sick) == "h2", PATIENCE_S, "its return", 0.2)
        self.assertEqual(GrpcClient(self, sick, user).keys(key=b"k", serializable=True), [b"k"])

    def test_a_removed_member_ends_its_streams_and_stays_closed(self) -> None:
        cluster = self.etcd_cluster(2)
        leader, gone = cluster.leader(), cluster.followers()[0]
        call(gone, "kv/put", key=b64("k"))
        connection = http_connection(gone)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64("k")}}))
        watch = connection.getresponse()
        leader.call("member_remove", gone.status()["node"])
        self.assertIn(b"server stopped", watch.read())
        for path in "kv/range", "kv/deleterange", "kv/txn", "lease/grant", "lease/keepalive":
            with self.subTest(path), self.assertRaises(RemoteDisconnected):
                call(gone, path, key=b64("k"), TTL=60, ID=1)

        web = f"127.0.0.1:{ports_find(1)[0]}"
        gone.flags += ["--http", web]
        gone.stop()
        gone.start(wait=False)
        gone.process.line_wait(lambda line: "stepping aside" in line, PATIENCE_S)
        self.assertIn("UNAVAILABLE", error_of(GrpcClient(self, gone).call, "Status"))
        self.assertEqual(gone.status()["availability"], "not_member")
        self.assertTrue(gone.call("exists", "k", stale=True)["exists"])
        self.assertRegex(cli_run("doctor", endpoints=gone.addr)[1], b"aside: .*it was removed")

        def says_why() -> bool:
            with self.assertRaises(HTTPError) as caught:
                build_opener(ProxyHandler({})).open(f"http://{web}/readyz")
            return b"it was removed" in caught.exception.read()

        wait_until(says_why, PATIENCE_S, "the reason in /readyz")
        self.assertIn("\ndrax_server_stepped_aside 1\n", get(gone, "/metrics"))
