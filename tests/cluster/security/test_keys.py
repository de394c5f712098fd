"""What authentication protects, and the errors for wrong secrets (docs/reference/SECURITY.md)."""

import os
import pathlib
import shutil
import socket
import subprocess

import zmq
import zmq.utils.z85

from harness import CLI, Node, cli_run, environment, wait_until
from keyed import KeyedTestCase, User, cli, curve, key_give, pair_read
from slow_link import SlowLink
from wire import Client, NoAnswer, request_pack

EX_USAGE = 64
EX_CONFIG = 78


def forged_name(family: socket.AddressFamily, address: str | tuple[str, int], claim: str) -> bytes:
    """Sends whoami over unencrypted ZMTP 3.0 with a User-Id in READY, and returns the response."""

    def field(name: bytes, value: bytes) -> bytes:
        return bytes([len(name)]) + name + len(value).to_bytes(4, "big") + value

    ready = b"\5READY" + field(b"Socket-Type", b"DEALER") + field(b"User-Id", claim.encode())
    request, heard = request_pack(1, "whoami", []), b""
    with socket.socket(family) as raw:
        raw.settimeout(15)
        raw.connect(address)
        raw.sendall((b"\xff" + bytes(8) + b"\x7f\3\0NULL").ljust(64, b"\0"))
        for awaited, then in (
            (b"NULL", bytes([4, len(ready)]) + ready),
            (b"READY", bytes([0, len(request)]) + request),
            (b"grants", b""),
        ):
            while awaited not in heard:
                if not (more := raw.recv(4096)):
                    return heard
                heard += more
            raw.sendall(then)
    return heard


def tcp(addr: str) -> tuple[str, int]:
    host, _, port = addr.rpartition(":")
    return host, int(port)


class Clients(KeyedTestCase):
    def refusal(self, endpoints: str) -> str:
        code, out, err = cli_run("get", "k", endpoints=endpoints)
        self.assertGreater(code, 1)
        self.assertEqual(out, b"")
        return str(err)

    def changed(self, path: str, name: str, key: bytes) -> str:
        other = pathlib.Path(f"{path}.{name}")
        other.write_bytes(pathlib.Path(path).read_bytes().replace(pair_read(path, name)[0], key))
        return str(other)

    def test_it_is_told_which_key_does_not_fit(self) -> None:
        name, path = self.credentials(self.first, "--read", "/", "--all")
        public, secret = zmq.curve_keypair()
        self.assertIn("no key was given", self.refusal(self.first.addr))
        self.assertIn("wrong server key", self.refusal(self.changed(path, "server-key", public)))
        self.assertIn("does not belong", self.refusal(self.changed(path, "secret-key", secret)))
        refusal = self.refusal(f"{path},{self.node().addr}")
        self.assertIn("does not have authentication enabled", refusal)
        self.first.call("user_remove", name)
        self.assertIn("no user has the key", self.refusal(path))

    def test_a_grant_of_every_key_needs_all(self) -> None:
        """As in --write "$APP/", if the variable is not set."""
        name = self.credentials(self.first, "--read", "app")[0]
        before = self.first.call("user_list")["users"]
        for line in (f"grant {name} --write /", "add other --file - --read /",
                     f"grant {name} --write-prefix /", "add other --file - --read-prefix /"):
            code, _, said = cli_run("user", *line.split(), endpoints=self.first.home)
            self.assertEqual((code, "add --all" in said), (EX_USAGE, True), said)
        self.assertEqual(self.first.call("user_list")["users"], before)
        cli("user", "grant", name, "--write", "/", "--all", endpoints=self.first.home)
        cli("user", "revoke", name, "--write", "/", endpoints=self.first.home)
        cli("user", "grant", name, "--write-prefix", "/", "--all", endpoints=self.first.home)

    def test_a_req_with_an_unknown_key_is_told_how_to_get_access(self) -> None:
        stranger = User(self.key_file)
        client = self.connect(stranger, kind=zmq.REQ)
        advice = self.denied(client, "ping").partition("drax-cli ")[2]
        cli(*advice.split(), endpoints=self.first.home)
        self.assertEqual(client.call("whoami")["name"], "NAME")

    def test_credentials_as_people_save_them(self) -> None:
        name, path = self.credentials(self.first)
        text = pathlib.Path(path).read_text()
        for form in (
            "\ufeff" + text,
            text.replace("\n", "\r\n"),
            text.rstrip(),
            text.replace("\n", " \n\n"),
        ):
            pathlib.Path(path).write_bytes(form.encode())
            self.assertIn(name, cli("whoami", endpoints=path))
        pathlib.Path(path).write_text(text[:-10])
        self.assertIn(f"{path}:5:", self.refusal(path))

    def test_a_claimed_user_id_counts_nowhere(self) -> None:
        admin, plain = self.user(admin=True), self.node()
        local = os.path.join(self.first.home, "run", "admin.ipc")
        self.assertIn(b"@local", forged_name(socket.AF_UNIX, local, admin.hex))
        self.assertIn(b"name\xc0", forged_name(socket.AF_INET, tcp(plain.addr), admin.hex))
        for addr in (self.first.addr, self.first.raft_addr):
            self.assertNotIn(b"READY", forged_name(socket.AF_INET, tcp(addr), admin.hex))

    def test_no_client_names_a_sender_itself(self) -> None:
        error = self.connect(self.user()).raw_call(b"\xc1\1" + request_pack(1, "user_list", []))[1]
        self.assertEqual(error.code, "INVALID_ARGUMENT")

    def test_who_takes_over_a_routing_id_gets_no_events_of_before(self) -> None:
        reader, thief = self.user(read=["secret"]), self.user()
        with self.first.client(identity=b"known", **reader.keys) as gone:
            gone.call("watch", "secret")

        def taken_over() -> Client | None:
            client = self.connect(thief, identity=b"known")
            try:
                client.call("ping", timeout=1)
            except NoAnswer:  # the id was not free yet
                client.close()
                return None
            return client

        client = wait_until(taken_over, 30, "the routing id")
        self.first.call("put", "secret", "v")
        client.quiet_check()

    def test_the_local_socket_is_not_for_other_users(self) -> None:
        if os.getuid() != 0:
            self.skipTest("needs root")
        run = os.path.join(self.first.home, "run")
        for path in (self.first.base, self.first.home, run, os.path.join(run, "admin.ipc")):
            self.addCleanup(os.chmod, path, os.stat(path).st_mode)
            os.chmod(path, 0o777)
        # Only root may be able to read the build directory.
        reads_all = ["--inh-caps=+dac_override", "--ambient-caps=+dac_override"]
        done = subprocess.run(
            ["setpriv", "--reuid=65534", *reads_all, CLI, "--endpoints", self.first.home, "whoami"],
            env=environment({"ASAN_OPTIONS": "detect_leaks=0"}),
            capture_output=True,
            timeout=60,
            check=False,
        )
        self.assertIn(b"for root and the node's own user", done.stderr)


class Nodes(KeyedTestCase):
    def tap(self, addr: str) -> SlowLink:
        line = SlowLink(addr, 1000)
        line.capture = bytearray()
        self.addCleanup(line.close)
        return line

    def captures(self, keyed: bool) -> list[bytes]:
        """What went through a client's port, and through the raft ports of two nodes."""
        nodes = [self.node(f"node{i}", start=False) for i in range(2)]
        nodes[1].peers = [nodes[0].addr]
        front, backs = self.tap(nodes[0].addr), [self.tap(node.raft_addr) for node in nodes]
        for node, back in zip(nodes, backs):
            node.flags += ["--raft-advertise", back.addr]
            (key_give(node, self.key_file) if keyed else node).start()
        with Client(front.addr, **nodes[0].keys) as client:
            client.call("put", "the-key", "the-value")
        self.assertEqual(nodes[1].call("get", "the-key")["value"], b"the-value")
        return [bytes(front.capture or b""), b"".join(back.capture or b"" for back in backs)]

    def test_a_capture_has_no_key_and_no_value(self) -> None:
        secrets = [
            zmq.utils.z85.decode(pair_read(self.key_file, name)[1]) for name in ("node", "server")
        ]
        for keyed in (False, True):
            for capture in self.captures(keyed):
                found = [
                    text
                    for text in (b"CURVE", b"the-key", b"the-value", *secrets)
                    if text in capture
                ]
                self.assertEqual(found, [b"CURVE"] if keyed else [b"the-key", b"the-value"])

    def test_a_node_without_the_file_does_not_join(self) -> None:
        for flags, why in (
            ([], "requires authentication"),
            (["--key", self.key_new("other.key")], "has different cluster secrets"),
        ):
            node = self.node(peers=[self.first.addr], flags=flags, start=False).start(wait=False)
            self.assertIn(why, node.process.line_wait(lambda line: "not joining" in line, 30))
        self.assertEqual(len(self.first.status()["members"]), 1)

    def test_the_raft_port_takes_the_node_key_alone(self) -> None:
        node = pair_read(self.key_file, "node")
        ends = zmq.EVENT_HANDSHAKE_SUCCEEDED, zmq.EVENT_HANDSHAKE_FAILED_AUTH
        for pair, end in zip((node, pair_read(self.key_file, "server")), ends):
            with zmq.Context.instance().socket(zmq.DEALER) as dealer, dealer.get_monitor_socket(
                sum(ends)
            ) as monitor:
                for name, key in curve(node[0], *pair).items():
                    dealer.setsockopt(getattr(zmq, name), key)
                dealer.connect("tcp://" + self.first.raft_addr)
                self.assertTrue(monitor.poll(15000))
                self.assertEqual(memoryview(monitor.recv_multipart()[0][:2]).cast("H")[0], end)
                dealer.disable_monitor()

    def test_a_plain_port_beyond_loopback_is_warned_of(self) -> None:
        if os.getuid() != 0:
            self.skipTest("needs root")
        flags = ["--advertise", "127.0.0.1:1", "--raft-advertise", "127.0.0.1:2", "--open", "on"]
        for host, key, warned in (
            ("0.0.0.0", "", True),
            ("0.0.0.0", self.key_file, False),
            ("127.0.0.1", "", False),
        ):
            own_network = ["unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh"]
            node = self.node(host=host, flags=flags, prefix=own_network, start=False)
            if key:
                key_give(node, key)
            node.start(wait=False).process.line_wait(lambda line: "ready" in line, 60)
            warning = f"{node.addr} is unencrypted"
            self.assertEqual(any(warning in line for line in node.log), warned)

    def start_refusal(self, node: Node) -> str:
        process = node.start(wait=False).process
        self.assertEqual(process.wait(30), EX_CONFIG)
        process.close()
        return "\n".join(process.lines())

    def test_a_file_that_others_may_read_is_refused(self) -> None:
        path = shutil.copy(self.key_file, os.path.join(self.folder, "open.key"))
        os.chmod(path, 0o640)
        self.assertIn(
            "chmod 600", self.start_refusal(self.node(flags=["--key", path], start=False))
        )

    def test_a_missing_file_is_made_for_a_founder_alone(self) -> None:
        path = os.path.join(self.folder, "made.key")
        self.assertIn(
            path,
            self.start_refusal(
                self.node(peers=[self.first.addr], flags=["--key", path], start=False)
            ),
        )
        founder = self.node(flags=["--key", path])
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        founder.stop()
        os.unlink(path)
        self.assertIn(path, self.start_refusal(founder))
        founder.flags = []
        self.assertIn("--key", self.start_refusal(founder))

    def test_a_restored_snapshot_has_the_users_and_wants_a_key(self) -> None:
        user, backup = self.user(write=["app"]), os.path.join(self.folder, "backup")
        cli("snapshot", "save", backup, endpoints=self.first.home)
        node = self.node(start=False)
        cli("snapshot", "restore", backup, node.home)
        self.assertIn("--key", self.start_refusal(node))
        client = self.connect(user, key_give(node, self.key_file).start())
        client.call("put", "app/a", "v")
        self.denied(client, "put", "apple", "v")

    def test_root_on_the_node_lets_in_who_is_locked_out(self) -> None:
        name, lost = self.credentials(self.first, "--admin")
        cli("user", "rekey", name, "--file", lost + ".new", endpoints=self.first.home)
        self.assertIn(name, cli("user", "list", endpoints=lost + ".new"))
        self.assertIn("no user has the key", cli_run("user", "list", endpoints=lost)[2])
