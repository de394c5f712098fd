"""Real nodes with --etcd, and two ways to talk to them: the JSON API and etcdctl.

It builds on tests/cluster/harness.py, which owns the processes and the ports. Nodes and clusters
take two more options: `key` enables authentication, and `tls` gives the etcd port certificates."""

import base64
import http.client
import json
import os
import shutil
import signal
import ssl
import subprocess
import tempfile
from typing import Any

import zmq.utils.z85

import keyed
from harness import (
    UNCLOSED,
    Cluster,
    DraxTestCase,
    Node,
    ports_find,
    wait_until,
)

ETCDCTL_ENV = {"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}
PROCESSES = {"DRAX_ACTORS": "processes"}  # the `env` of a test that strikes a single actor


def memory_peak(pid: int) -> int:
    """The most bytes that the process has had resident, without the files that it has mapped."""
    with open(f"/proc/{pid}/status", encoding="utf-8") as status:
        kib = {line.split(":")[0]: int(line.split()[1]) for line in status if " kB" in line}
    return (kib["VmHWM"] - kib["RssFile"] - kib["RssShmem"]) << 10


class EtcdError(Exception):
    """An error response of the JSON API. `status` is HTTP's, and `code` is gRPC's."""

    def __init__(self, status: int, body: dict[str, Any]) -> None:
        super().__init__(f"HTTP {status}: {body}")
        self.status = status
        self.code = body.get("code")
        self.message = body.get("message")


class Secrets:
    """The cluster secret file and the certificates of a cluster. Each is created on first use."""

    def __init__(self, host: str = "127.0.0.1") -> None:
        self.folder = tempfile.mkdtemp(prefix="drax-test-")
        self.names = ",".join(dict.fromkeys(["localhost", "127.0.0.1", "::1", host]))
        UNCLOSED.append(self)

    def file(self, name: str, *command: str) -> str:
        """The path of a file, which drax-cli creates with `command` if it is missing."""
        path = os.path.join(self.folder, name)
        if not os.path.exists(path):
            keyed.cli(*command)
        return path

    def server_file(self, name: str) -> str:
        return self.file(name, "cert", "new", self.folder, "--server", self.names)

    @property
    def key_file(self) -> str:
        return self.file("drax.key", "key", "new", os.path.join(self.folder, "drax.key"))

    @property
    def ca(self) -> str:
        return self.server_file("ca.crt")

    @property
    def server_cert(self) -> str:
        return self.server_file("server-localhost.crt")

    @property
    def server_key(self) -> str:
        return self.server_file("server-localhost.key")

    def certificate(self, name: str) -> tuple[str, str]:
        """The paths of a client certificate with this common name, and of its private key."""
        cert = self.file(f"user-{name}.crt", "cert", "new", self.folder, "--user", name)
        return cert, cert.removesuffix("crt") + "key"

    def tls_context(self, user: "EtcdUser | None") -> ssl.SSLContext:
        """Trusts the cluster's certificate authority, and presents the user's certificate."""
        context = ssl.create_default_context(cafile=self.ca)
        if user:
            context.load_cert_chain(user.cert, user.key)
        return context

    def close(self) -> None:
        if self in UNCLOSED:
            UNCLOSED.remove(self)
        shutil.rmtree(self.folder, ignore_errors=True)


class EtcdUser(keyed.User):
    """A key pair with its password and its client certificate."""

    def __init__(self, secrets: Secrets, name: str) -> None:
        super().__init__(secrets.key_file)
        self.secrets = secrets
        self.name = name
        self.password: str = zmq.utils.z85.decode(self.keys["CURVE_SECRETKEY"]).hex()

    @property
    def cert(self) -> str:
        return self.secrets.certificate(self.name)[0]

    @property
    def key(self) -> str:
        return self.secrets.certificate(self.name)[1]


class EtcdNode(Node):
    """`etcd` is the address of its etcd API. Set it to "" to start the node without --etcd."""

    process: Any  # None only before the first start
    ca = True  # with `tls`, whether the node gets --etcd-ca, which needs --key or --open

    def __init__(
        self,
        name: str = "node",
        key: bool = False,
        tls: bool = False,
        secrets: Secrets | None = None,
        **options: Any,
    ) -> None:
        super().__init__(name, **options)
        self.etcd = f"127.0.0.1:{ports_find(1)[0]}"
        self.tls = tls
        self.owns_secrets = secrets is None
        self.secrets = secrets or Secrets(options.get("host", "127.0.0.1"))
        if key:
            self.key_enable()

    @property
    def etcd_url(self) -> str:
        return f"{'https' if self.tls else 'http'}://{self.etcd}"

    def argv(self, *command: str) -> list[str]:
        own = ["--etcd", self.etcd] if self.etcd else []
        if self.etcd and self.tls:
            own += ["--etcd-cert", self.secrets.server_cert, "--etcd-key", self.secrets.server_key]
            own += ["--etcd-ca", self.secrets.ca] if self.ca else []
            own += ["--open", "on"] if self.ca and "--key" not in self.flags else []
        return super().argv(*command, *own)  # before `flags`, which therefore override them

    def key_enable(self) -> None:
        """Gives the node --key from its next start on."""
        keyed.key_give(self, self.secrets.key_file)

    def user_add(self, name: str, **rights: Any) -> EtcdUser:
        user = EtcdUser(self.secrets, name)
        self.call("user_add", name, keys=[user.hex], **rights)
        return user

    def tls_context(self, user: EtcdUser | None = None) -> ssl.SSLContext:
        return self.secrets.tls_context(user)

    def certificates_reload(self) -> str:
        """Sends SIGHUP, and returns the log line that says whether the reload succeeded."""
        before = len(self.log)
        self.kill("supervisor", signal.SIGHUP)

        def logged() -> list[str]:
            marks = "TLS certificates reloaded", "cannot reload the TLS certificates"
            return [line for line in self.log[before:] if any(mark in line for mark in marks)]

        return wait_until(logged, 30, "a reload of the certificates")[0]

    def close(self) -> None:
        try:
            super().close()
        finally:
            if self.owns_secrets:
                self.secrets.close()

    def etcd_pid(self, timeout: float = 30) -> int:
        """Waits until the process with the etcd port exists. It may not be listening yet."""
        return int(self.pid_of("gateway", timeout))


class EtcdCluster(Cluster):
    nodes: list[Any]

    def __init__(self, count: int, **options: Any) -> None:
        super().__init__(0)
        self.nodes = [EtcdNode("node0", **options)]
        self.secrets = options["secrets"] = self.nodes[0].secrets
        self.nodes += [EtcdNode(f"node{i}", **options) for i in range(1, count)]
        for node in self.nodes[1:]:
            node.peers = [self.nodes[0].addr]

    def user_add(self, name: str, **rights: Any) -> EtcdUser:
        """Returns when every running node has applied the new user."""
        running = [node for node in self.nodes if node.alive()]
        user: EtcdUser = running[0].user_add(name, **rights)
        for node in running[1:]:
            node.call("user_get", name)
        return user


class EtcdTestCase(DraxTestCase):
    shared: Any  # the nodes of the whole class

    @classmethod
    def class_etcd_node(cls, name: str = "node", **options: Any) -> EtcdNode:
        return cls.class_own(EtcdNode(name, **options)).start()

    @classmethod
    def class_etcd_cluster(cls, count: int, **options: Any) -> EtcdCluster:
        return cls.class_own(EtcdCluster(count, **options)).start()

    def etcd_node(self, name: str = "node", start: bool = True, **options: Any) -> EtcdNode:
        node = self.own(EtcdNode(name, **options))
        return node.start() if start else node

    def etcd_cluster(self, count: int, **options: Any) -> EtcdCluster:
        return self.own(EtcdCluster(count, **options)).start()


def b64(data: str | bytes) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def unb64(text: str) -> bytes:
    return base64.b64decode(text)


def http_connection(node: EtcdNode, cert_of: EtcdUser | None = None) -> http.client.HTTPConnection:
    if node.tls:
        context = node.secrets.tls_context(cert_of)
        return http.client.HTTPSConnection(node.etcd, timeout=30, context=context)
    return http.client.HTTPConnection(node.etcd, timeout=30)


def call(
    node: EtcdNode,
    path: str,
    /,
    token: str | None = None,
    cert_of: EtcdUser | None = None,
    **fields: Any,
) -> Any:
    """Posts the fields to /v3/PATH on a new connection, and returns the decoded response."""
    connection = http_connection(node, cert_of)
    headers = {} if token is None else {"Authorization": token}
    try:
        connection.request("POST", f"/v3/{path}", json.dumps(fields), headers)
        response = connection.getresponse()
        body = json.loads(response.read())
    finally:
        connection.close()
    if response.status != 200:
        raise EtcdError(response.status, body)
    return body


def login(node: EtcdNode, user: EtcdUser) -> str:
    """Returns a token."""
    return str(call(node, "auth/authenticate", name=user.name, password=user.password)["token"])


def etcdctl_argv(
    nodes: EtcdNode | list[EtcdNode],
    password_of: EtcdUser | None = None,
    cert_of: EtcdUser | None = None,
) -> list[str]:
    """The command line without its command. Run it with ETCDCTL_ENV."""
    nodes = nodes if isinstance(nodes, list) else [nodes]
    endpoints = ",".join(node.etcd_url if node.tls else node.etcd for node in nodes)
    argv = ["etcdctl", f"--endpoints={endpoints}", "--dial-timeout=30s", "--command-timeout=30s"]
    if nodes[0].tls:
        argv += [f"--cacert={nodes[0].secrets.ca}"]
    if password_of:
        argv += [f"--user={password_of.name}:{password_of.password}"]
    if cert_of:
        argv += [f"--cert={cert_of.cert}", f"--key={cert_of.key}"]
    return argv


def etcdctl(
    nodes: EtcdNode | list[EtcdNode],
    *arguments: str,
    stdin: str = "",
    password_of: EtcdUser | None = None,
    cert_of: EtcdUser | None = None,
) -> str:
    """Runs etcdctl, which must succeed, and returns its output."""
    done = subprocess.run(
        [*etcdctl_argv(nodes, password_of, cert_of), *arguments],
        input=stdin,
        env=ETCDCTL_ENV,
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
    )
    assert done.returncode == 0, f"etcdctl {arguments}: {done.stdout}{done.stderr}"
    return done.stdout
