"""TLS on the etcd port, with real sockets and clients. tests/unit/etcd has the details."""

import json
import os
import shutil
import socket
import ssl
import subprocess

import keyed
from control_group import memory_reported
from etcd_harness import (
    EtcdError,
    EtcdNode,
    EtcdTestCase,
    EtcdUser,
    Secrets,
    b64,
    call,
    etcdctl,
    login,
    memory_peak,
    unb64,
)
from grpc_client import GrpcClient
from harness import wait_until

MIB = 1 << 20
TIMEOUT_S = 60
HUGE_HELLO = b"\x16\x03\x01\x00\x04\x01\x02\x00\x00"  # claims to have 128 KiB
LIMITED = memory_reported(512 * MIB, "quarantine_size_mb=1")


class Tls(EtcdTestCase):
    def connect(self, node: EtcdNode, request: bytes) -> socket.socket:
        host, port = node.etcd.split(":")
        client = socket.create_connection((host, int(port)), TIMEOUT_S)
        self.addCleanup(client.close)
        client.sendall(request)
        return client

    def test_without_authentication_the_ca_keeps_strangers_out(self) -> None:
        node = self.etcd_node(tls=True)
        with self.assertRaisesRegex(ssl.SSLError, "certificate required"):
            call(node, "kv/put", key=b64("k"))
        self.assertIn("client=127.0.0.1", node.log_wait("presented no certificate"))
        response = self.connect(node, b"GET /health HTTP/1.1\r\n\r\n").makefile("rb").read()
        self.assertIn(b"must begin with https://", response)
        node.log_wait("the client sent plain text")

        anyone, large = EtcdUser(node.secrets, "anyone"), os.urandom(MIB)
        self.assertEqual(etcdctl(node, "get", "k", cert_of=anyone), "")
        GrpcClient(self, node, anyone).put(b"k", large)
        pairs = call(node, "kv/range", cert_of=anyone, key=b64("k"))["kvs"]
        self.assertEqual(unb64(pairs[0]["value"]), large)

    def test_a_certificate_is_required_until_key_on(self) -> None:
        node = self.etcd_node(tls=True)
        node.stop()
        node.key_enable()
        node.flags += ["--open", "on"]
        node.start()
        with self.assertRaisesRegex(ssl.SSLError, "certificate required"):
            call(node, "kv/range", key=b64("app/k"))
        user = EtcdUser(node.secrets, "app")
        keyed.cli("user", "add", "app", "--write", "app", "--public-key", user.hex,
                  endpoints=node.home)
        keyed.cli("key", "on", endpoints=node.home)

        def token() -> str | None:
            try:
                return login(node, user)
            except ssl.SSLError:
                return None

        call(node, "kv/put", token=wait_until(token, TIMEOUT_S, "a login"), key=b64("app/k"))
        with self.assertRaisesRegex(EtcdError, "user name is empty"):
            call(node, "kv/range", key=b64("app/k"))

    def test_a_watch_outlives_the_change_to_another_ca(self) -> None:
        node = self.etcd_node(tls=True)
        old = EtcdUser(node.secrets, "old")
        watch = GrpcClient(self, node, old).stream()
        self.assertTrue(watch.create(key=b"k").created)
        secrets = Secrets()
        self.addCleanup(secrets.close)

        shutil.copy(secrets.server_cert, node.secrets.server_cert)
        self.assertIn("does not match --etcd-key", node.certificates_reload())
        call(node, "kv/put", cert_of=old, key=b64("k"), value=b64("1"))

        shutil.copy(secrets.server_key, node.secrets.server_key)
        shutil.copy(secrets.ca, node.secrets.ca)
        self.assertIn("TLS certificates reloaded", node.certificates_reload())
        with self.assertRaisesRegex(ssl.SSLError, "alert"):
            call(node, "kv/put", cert_of=old, key=b64("k"), value=b64("refused"))
        etcdctl(node, "put", "k", "2", cert_of=EtcdUser(secrets, "new"))
        self.assertEqual([event.kv.value for event in watch.events(2)], [b"1", b"2"])

    def test_stalled_handshakes_stay_within_the_memory_limit(self) -> None:
        node = self.etcd_node(tls=True, env=LIMITED)
        pid, user = node.etcd_pid(), EtcdUser(node.secrets, "app")
        client = GrpcClient(self, node, user)
        watch = client.stream()
        self.assertTrue(watch.create(key=b"k").created)
        start_bytes = memory_peak(pid)
        for _ in range(600):
            self.connect(node, HUGE_HELLO)
        client.put(b"k")

        def admitted() -> bool:
            try:
                return bool(call(node, "kv/put", cert_of=user, key=b64("k")))
            except (OSError, EtcdError):
                return False

        wait_until(admitted, TIMEOUT_S, "room for a new client")
        watch.events(2)
        self.assertEqual(node.etcd_pid(), pid, "drax-etcd was restarted")
        self.assertLess(memory_peak(pid) - start_bytes, 96 * MIB)  # its share without a loan

    def test_one_login_has_400_watching_connections_for_each_128_mib(self) -> None:
        env = {**LIMITED, "TEST_MEMORY_LIMIT_BYTES": str(128 * MIB)}
        node = self.etcd_node(key=True, tls=True, env=env)
        token = login(node, node.user_add("app", write=["app"]))
        context, host = node.tls_context(None), node.etcd.split(":")[0]
        body = json.dumps({"create_request": {"key": b64("app/k")}})
        request = (f"POST /v3/watch HTTP/1.1\r\nAuthorization: {token}\r\n"
                   f"Content-Length: {len(body)}\r\n\r\n{body}")
        clients = []
        for _ in range(400):
            clients.append(context.wrap_socket(self.connect(node, b""), server_hostname=host))
            self.addCleanup(clients[-1].close)
            clients[-1].sendall(request.encode())
        for client in clients:
            self.assertIn(b'"created":true', client.recv(4096))
        call(node, "kv/put", token=token, key=b64("app/k"))
        for client in clients:
            self.assertIn(b'"events"', client.recv(4096))

    def test_only_drax_etcd_links_tls_and_http(self) -> None:
        for program, linked in ("draxd", False), ("drax-etcd", True):
            argv = ["readelf", "-d", os.path.join(os.environ["DRAX_BIN"], program)]
            needed = subprocess.run(argv, capture_output=True, text=True, check=True).stdout
            for library in "libssl", "libcrypto", "libnghttp2":
                self.assertEqual(library in needed, linked, f"{program} and {library}")
