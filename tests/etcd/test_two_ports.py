"""The native port and the etcd port share a thread and a process. Neither starves the other."""

import contextlib
import json
import os
import select
import signal
import socket
import ssl
import subprocess

from control_group import memory_reported
from etcd_harness import EtcdNode, EtcdTestCase, EtcdUser, b64, call, http_connection
from grpc_client import GrpcClient
from harness import PATIENCE_S, pid_signal, wait_until

MIB = 1 << 20
FILES = 640
FEW_FILES = ["prlimit", f"--nofile={FILES}"]
HEALTH = b"GET /livez HTTP/1.1\r\n\r\n"


def client_hello() -> bytes:
    outgoing = ssl.MemoryBIO()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), outgoing, False, "a")
    with contextlib.suppress(ssl.SSLWantReadError):
        tls.do_handshake()
    return outgoing.read()


def connections(node: EtcdNode) -> int:
    return int(node.status()["vitals"]["etcd"]["connections"])


class TwoPorts(EtcdTestCase):
    def connect(self, addr: str, timeout_s: float = PATIENCE_S) -> socket.socket:
        host, port = addr.split(":")
        client = socket.create_connection((host, int(port)), timeout_s)
        self.addCleanup(client.close)
        return client

    def etcd_fill(self, node: EtcdNode, most: int) -> int:
        """Returns how many connections were served before the first was refused."""
        for count in range(most):
            client = self.connect(node.etcd)
            with contextlib.suppress(ConnectionError):
                client.sendall(HEALTH)
                if b" 200 " in client.recv(4096):
                    continue
            return count
        return most

    def native_fill(self, node: EtcdNode, why: str) -> int:
        """Connects until the port pauses, and returns the number of connections."""
        count = 0
        while not any(f"{why}: not accepting" in line for line in node.log):
            self.assertLess(count, FILES)
            with contextlib.suppress(OSError):
                self.connect(node.addr, 0.5).recv(1)
                count += 1
        return count

    def test_native_clients_leave_descriptors_to_the_etcd_port(self) -> None:
        node = self.etcd_node(prefix=FEW_FILES)
        pid = node.etcd_pid()
        self.native_fill(node, "few file descriptors are left")
        self.assertGreater(self.etcd_fill(node, FILES // 2), FILES // 5)
        self.assertLess(len(os.listdir(f"/proc/{pid}/fd")), FILES - 16)

    def test_etcd_clients_leave_descriptors_to_the_native_port(self) -> None:
        node = self.etcd_node(prefix=FEW_FILES)
        self.assertGreaterEqual(self.etcd_fill(node, FILES), FILES - 256)
        for _ in range(32):
            self.client(node).call("ping")

    def test_idle_clients_of_both_ports_lock_neither(self) -> None:
        node = self.etcd_node(prefix=FEW_FILES)
        for _ in range(FILES // 2):
            self.connect(node.addr).recv(1)
        self.etcd_fill(node, FILES)
        wait_until(lambda: self.etcd_fill(node, 64) == 64, PATIENCE_S, "idle ones that give way", 1)
        self.client(node).call("ping", timeout=PATIENCE_S)

    def test_the_memory_for_native_connections_is_their_own(self) -> None:
        node = self.etcd_node(env=memory_reported(128 * MIB, "quarantine_size_mb=1"))
        self.assertEqual(self.etcd_fill(node, 300), 300)
        self.assertGreater(self.native_fill(node, "allows no more connections"), 400)

    def slow_tls_node(self) -> EtcdNode:
        node = self.etcd_node(tls=True, start=False)
        secrets = node.secrets
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:4096", "-nodes", "-subj",
                        "/CN=slow", "-addext", "subjectAltName=IP:127.0.0.1", "-CA", secrets.ca,
                        "-CAkey", f"{secrets.folder}/ca.key", "-keyout", secrets.server_key,
                        "-addext", "basicConstraints=CA:FALSE", "-out", secrets.server_cert],
                       check=True, capture_output=True)
        node.start()
        return node

    def test_a_renewal_and_a_native_read_overtake_a_wave_of_handshakes(self) -> None:
        node = self.slow_tls_node()
        etcd, native = GrpcClient(self, node, EtcdUser(node.secrets, "anyone")), self.client(node)
        lease, renewals, hello = etcd.grant(), etcd.stream("LeaseKeepAlive"), client_hello()

        def overtaken() -> bool:
            wave = [self.connect(node.etcd) for _ in range(100)]
            wait_until(lambda: connections(node) == 1 + len(wave), PATIENCE_S, "the connections")
            gateway = node.kill("gateway", signal.SIGSTOP)
            for client in wave:
                client.sendall(hello)
            pid_signal(gateway, signal.SIGCONT)
            renewals.send(ID=lease)
            renewals.next()
            native.call("exists", "k")
            answered = select.select(wave, [], [], 0)[0]
            for client in wave:
                client.close()
            return len(answered) < len(wave)

        wait_until(overtaken, PATIENCE_S, "responses before the last handshake")

    def test_a_request_does_not_queue_behind_waiting_handshakes(self) -> None:
        """The wave is many times larger than the events of one turn. If the request shared a queue
        with it, each of the turns before its own would answer at least one handshake."""
        node = self.slow_tls_node()
        http, hello = http_connection(node, EtcdUser(node.secrets, "anyone")), client_hello()
        self.addCleanup(http.close)
        http.request("GET", "/version")
        http.getresponse().read()
        wave = [self.connect(node.etcd) for _ in range(900)]
        wait_until(lambda: connections(node) == 1 + len(wave), PATIENCE_S, "the connections")
        gateway = node.kill("gateway", signal.SIGSTOP)
        with select.epoll() as arrivals:  # which reports sockets in the order of their input
            for client in wave:
                client.sendall(hello)
                arrivals.register(client, select.EPOLLIN)
            http.request("GET", "/version")
            arrivals.register(http.sock, select.EPOLLIN)
            pid_signal(gateway, signal.SIGCONT)
            select.select([http.sock], [], [], PATIENCE_S)
            self.assertLess([fd for fd, _ in arrivals.poll()].index(http.sock.fileno()), 7)

    def test_a_renewal_and_a_native_read_overtake_a_large_json_response(self) -> None:
        node = self.etcd_node()
        for number in range(24):
            node.call("put", f"k{number}", bytes(MIB))
        lease = call(node, "lease/grant", TTL=600)["ID"]
        with contextlib.closing(http_connection(node)) as reader:
            everything = {"key": b64("k"), "range_end": b64("l")}
            reader.request("POST", "/v3/kv/range", json.dumps(everything))
            response = reader.getresponse()
            while response.read(4 * MIB):
                self.assertEqual(call(node, "lease/keepalive", ID=lease)["result"]["ID"], lease)
                node.call("exists", "k")
                self.assertLess(node.status()["vitals"]["etcd"]["buffered_bytes"], 12 * MIB)
