"""draxd in the place of etcd: its flags, who gets in, and clusters of several members."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import keyed
from etcd_harness import ETCDCTL_ENV, EtcdTestCase, Secrets
from etcd_member import ETCD, EtcdMember, members_start
from harness import BIN, DRAXD, Process, cli_run, environment, ports_find, session_pids, wait_until
from real_etcd import RealEtcd, tls_flags
from watched import fetch

LINK = os.path.join(BIN, "../as-etcd/etcd")
TRANSLATED = "runs in the place of etcd"
PAIR = "--initial-cluster=default=http://127.0.0.1:1,b=http://127.0.0.1:3"


def attempt(*flags: str, **variables: str) -> str:
    """What a start prints. It ends before it opens a port, because it has no data directory."""
    done = subprocess.run([DRAXD, "etcd", "--data-dir=/dev/null/data", *flags], timeout=60,
                          env=environment(variables), capture_output=True, text=True, check=False)
    assert done.returncode in ((73,) if TRANSLATED in done.stderr else (64, 78)), done
    return done.stderr


def ctl(member: EtcdMember, command: str, *flags: str) -> str:
    argv = ["etcdctl", f"--endpoints={member.url}", "--dial-timeout=30s", "--command-timeout=30s"]
    return subprocess.run([*argv, *flags, *command.split()], env=ETCDCTL_ENV, text=True, timeout=90,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout


def logins_enable(member: EtcdMember, *flags: str) -> None:
    for command in "put k private", "user add root:pw", "user grant-role root root", "auth enable":
        said = ctl(member, command, *flags)
    assert "Authentication Enabled" in said, said


def listeners(member: EtcdMember) -> set[str]:
    lines = subprocess.check_output(["ss", "-Hltnp"], text=True).splitlines()
    pids = session_pids(member.pid)
    return {line.split()[3] for line in lines if any(f"pid={pid}," in line for pid in pids)}


class Flags(EtcdTestCase):
    def test_translations(self) -> None:
        for flags, wanted in {
            "": "--etcd=localhost:2379 --quota=2048MiB --etcd-token-ttl=300s",
            "-max-txn-ops 5 --max-txn-ops=0x10 --": "--max-txn-ops=16",
            "--max-txn-ops=99999 --election-timeout=100":
                "--max-txn-ops=1024 --election-timeout=500ms",
            "--quota-backend-bytes -1 --auth-token-ttl 7": "--quota=0 --etcd-token-ttl=7s",
            "--auto-compaction-retention=2": "--history-age=7200s",
            "--auto-compaction-retention=1m0s": "--history-age=60s",
            "--auto-compaction-mode=revision --auto-compaction-retention=9":
                "--history-age=600s --auto-compaction-retention",
            "--advertise-client-urls=http://0.0.0.0:5": "--etcd-advertise=127.0.0.1:5",
            "--pre-vote --log-level warn --auto-tls=F": "--pre-vote --auto-tls --log-level=warning",
            "--cert-file=unused --client-cert-auth": "--cert-file --etcd-client-cert-auth=off",
            PAIR: "--peer=127.0.0.1:1,127.0.0.1:3 --raft-addr=localhost:2381",
            f"{PAIR} --initial-cluster-state=existing": "--peer=127.0.0.1:3",
        }.items():
            with self.subTest(flags):
                words = re.split(r"[;\s]", attempt(*flags.split()))
                self.assertEqual([word for word in wanted.split() if word not in words], [], words)

    def test_refusals(self) -> None:
        tls = "--listen-client-urls=https://localhost:5 --cert-file=c --key-file=k"
        unsupported = """--client-crl-file=f --peer-crl-file=f --client-cert-allowed-hostname=h
            --peer-cert-allowed-cn=n --host-whitelist=h --cipher-suites=c --tls-min-version=TLS1.3
            --auto-tls --auth-token=jwt --bcrypt-cost=12 --enable-grpc-gateway=0 --config-file=f
            --force-new-cluster --discovery=u --discovery-srv=d --proxy=readonly --auth-token="""
        for flags, reason in {
            **dict.fromkeys(unsupported.split(), "is not supported: "),
            "--experimental-new --client-cert-auth": "'--experimental-new' is not a flag",
            "--client-cert-auth true": "'true' is not a flag",
            "--client-cert-auth=yes": "expected true or false",
            "--listen-metrics-urls=http://localhost:2379": "they must differ",
            "--name": "expected a value",
            "--max-txn-ops=many": "expected a number",
            "--listen-client-urls=unix://localhost:5": "expected http://HOST:PORT",
            "--listen-client-urls=https://localhost:5": "expected --cert-file",
            "--listen-client-urls=https://localhost:5,http://localhost:6": "either http:// or",
            f"{tls} --client-cert-auth": "expected --trusted-ca-file",
            f"{tls} --listen-metrics-urls=https://localhost:6": "expected http://",
            f"{PAIR} --name=c": "this member's --name",
            f"{PAIR},c": "NAME=URL",
            f"{PAIR} {tls}": "TLS need DRAX_KEY",
            PAIR.replace("http", "https"): "TLS need DRAX_KEY",
            f"{PAIR} --listen-peer-urls=http://0.0.0.0:1": "the client URLs are on loopback",
            f"{PAIR} --listen-metrics-urls=http://0.0.0.0:2381": "DRAX_RAFT_ADDR",
        }.items():
            with self.subTest(flags):
                said = attempt(*flags.split())
                self.assertIn(reason, said)
                self.assertNotIn(TRANSLATED, said)

    def test_variables(self) -> None:
        said = attempt(ETCD_MAX_TXN_OPS="9", ETCD_SNAPSHOT_COUNT="1", ETCD_CLIENT_CRL_FILE="",
                       ETCD_PORT="tcp://x:1", ETCD_DISCOVERY_PORT="tcp://x:1", ETCD_VERSION="v3",
                       DRAX_ELECTION_TIMEOUT="2s", DRAX_PEER="127.0.0.1:1")
        self.assertRegex(said, "ignored: ETCD_SNAPSHOT_COUNT;.*txn-ops=9 .*timeout=2s")
        self.assertNotRegex(said, "--peer|variable ETCD_(MAX|PORT)")
        said = attempt(ETCD_ROOT_PASSWORD="hidden")
        self.assertIn("ETCD_ROOT_PASSWORD is not supported", said)
        self.assertNotIn("hidden", said)
        self.assertIn("conflicts", attempt("--client-cert-auth=0", ETCD_CLIENT_CERT_AUTH="1"))
        self.assertIn("client URLs are on loopback", attempt(PAIR, DRAX_RAFT_ADDR="0.0.0.0:2"))

    def test_it_knows_every_flag_in_the_help_of_etcd(self) -> None:
        text = subprocess.check_output([ETCD, "--help"], stderr=subprocess.STDOUT, text=True)
        flags = re.findall(r"^  (--[\w-]+) (.*)", text, re.M)
        self.assertGreater(len(flags), 70)
        for flag, default in flags:
            said = attempt(flag)
            self.assertNotIn("is not a flag", said)
            self.assertEqual("expected a value" in said, not re.match("'?(true|false)", default),
                             flag)

    def test_the_internal_setting_does_not_bypass_the_checks(self) -> None:
        argv = [DRAXD, "check-config", "--etcd=localhost:5", "--as-etcd=on"]
        done = subprocess.run(argv, env=environment(), capture_output=True, check=False)
        self.assertEqual((done.returncode, b"is internal" in done.stderr), (64, True))

    def test_version_and_help(self) -> None:
        for argv in [LINK], [DRAXD, "etcd"], [DRAXD, "/usr/local/bin/etcd"]:
            printed = subprocess.check_output([*argv, "-version"], env=environment(), text=True)
            self.assertRegex(printed, r"^etcd Version: 3\.5\.\d+\n.*Drax")
        self.assertIn(b"draxd etcd", subprocess.check_output([LINK, "-h"], env=environment()))
        self.assertNotIn(b"etcd", subprocess.check_output([DRAXD, "--home=/etcd", "--version"]))


class Members(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.secrets = Secrets()
        self.addCleanup(self.secrets.close)

    def member(self, name: str = "default", program: str = LINK, **options: Any) -> EtcdMember:
        member = EtcdMember(name, program, **options)
        self.nodes.append(member)
        self.addCleanup(member.close)
        return member

    def several(self, count: int, **options: Any) -> list[EtcdMember]:
        members = [self.member(f"m{number}", **options) for number in range(count)]
        for member, port in zip(members, ports_find(count, adjacent=2)):
            member.peer_url = member.peer_url.replace(member.raft_addr, f"127.0.0.1:{port}")
            member.cluster = members
        return members

    def refusal(self, member: EtcdMember) -> str:
        self.assertEqual(member.start(wait=False).process.wait(60), 78)
        member.process.close()
        return "\n".join(member.process.lines())

    def test_a_single_member_has_logins_and_only_the_ports_that_it_names(self) -> None:
        metrics = f"127.0.0.1:{ports_find(1)[0]}"
        member = self.member(flags=[f"--listen-metrics-urls=http://{metrics}"])
        if os.geteuid() != 0:  # only root may see the sockets of a process that holds a secret
            member.prefix = ["unshare", "--map-root-user"]
        member.start()
        self.assertEqual(listeners(member), {member.addr, metrics})
        self.assertEqual(os.listdir(member.base), ["default"])
        for path in "/metrics", "/health", "/livez", "/readyz":
            wait_until(lambda: fetch(metrics, path).status == 200, 30, path)
        logins_enable(member)
        member.joins = True
        member.restart()
        self.assertIn("user name is empty", ctl(member, "get k"))
        self.assertIn("Disabled", ctl(member, "auth disable --user=root:pw"))
        self.assertIn("private", ctl(member, "get k"))
        self.assertEqual(keyed.cli("get", "k", endpoints=member.home), "private\n")
        self.assertEqual(keyed.cli("health", endpoints=member.home), "healthy\n")
        member.stop()
        member.env["DRAX_KEY"] = f"{member.base}/mistyped"
        self.assertIn("no such cluster secret file", self.refusal(member))

    def test_the_default_data_directory(self) -> None:
        folder, url = self.directory(), f"http://127.0.0.1:{ports_find(1)[0]}"
        process = Process([LINK], {"ETCD_NAME": "a", "ETCD_LISTEN_CLIENT_URLS": url}, cwd=folder)
        self.addCleanup(process.close)
        process.line_wait(lambda line: "ready to serve client requests" in line, 60)
        self.assertEqual(Path(folder, "a.etcd/drax.key").stat().st_mode & 0o777, 0o600)

    def test_certificates_count_as_in_etcd(self) -> None:
        """A CA demands a certificate, but only --client-cert-auth makes its name a login."""
        cert, key = self.secrets.certificate("root")
        root = [f"--cacert={self.secrets.ca}", f"--cert={cert}", f"--key={key}"]
        for program in ETCD, LINK:
            flags = [*tls_flags(self.secrets), "--client-cert-auth=false"]
            member = self.member(program=program, tls=True, flags=flags).start()
            logins_enable(member, *root)
            curl = ["curl", "-s", "--noproxy", "*", "--cacert", self.secrets.ca,
                    f"{member.url}/version"]
            self.assertEqual(subprocess.run(curl, capture_output=True, check=False).stdout, b"")
            self.assertIn(b"etcd", subprocess.check_output([*curl, "--cert", cert, "--key", key]))
            self.assertIn("user name is empty", ctl(member, "get k", *root))
            self.assertIn("private", ctl(member, "get k --user=root:pw", *root))
            member.flags.pop()
            self.assertIn("private", ctl(member.restart(), "get k", *root))

    def test_members_with_a_secret(self) -> None:
        members = self.several(3, peer_tls=True, env={"DRAX_KEY": self.secrets.key_file})
        members_start(members)
        first, second, third = members
        self.assertEqual(ctl(second, "put k private"), "OK\n")
        self.assertEqual(cli_run("get", "k", endpoints=first.peer_url.split("/")[2])[0], 77)
        logins_enable(first)
        third.stop()
        third.cluster = [third]
        self.assertIn("--initial-cluster must list them", self.refusal(third))
        third.wipe()
        third.cluster, third.joins = members, True
        self.assertIn("user name is empty", ctl(third.start(), "get k"))
        self.assertIn("private", ctl(third, "get k --user=root:pw"))

    def test_members_without_a_secret(self) -> None:
        first, second = members = self.several(2)
        metrics = f"127.0.0.1:{ports_find(1)[0]}"
        first.flags = [f"--listen-metrics-urls=http://{metrics}"]
        members_start(members)
        self.assertEqual(ctl(second, "put k private"), "OK\n")
        self.assertRegex("\n".join(first.log), "warning .* the peer ports .* serve all keys")
        for path in "/", "/api/value?key=k", "/api/keys", "/api/cluster":
            self.assertEqual(fetch(metrics, path).status, 404)
        (stranger,) = self.several(1)
        stranger.name, stranger.cluster = "stranger", [first, stranger]
        stranger.start(wait=False).process.line_wait(lambda line: "another --initial" in line, 60)
        self.assertEqual(ctl(first, "member list").count("\n"), 2)
        first.stop()
        first.env["DRAX_KEY"] = self.secrets.key_file  # which alone does not secure old members
        first.flags = [*tls_flags(self.secrets), f"--listen-client-urls=https://{first.addr}"]
        self.assertIn("drax-cli key on", self.refusal(first))
        second.stop()
        second.cluster = [second]
        self.assertIn("--initial-cluster must list them", self.refusal(second))

    def test_existing_never_founds_a_cluster(self) -> None:
        members = self.several(2)
        for member in members:
            member.joins = True
            member.start(wait=False)
        for member in members:
            member.process.line_wait(lambda line: "waiting: no node of" in line, 60)
        members[0].stop()
        members[0].cluster = members[:1]
        self.assertIn("the data directory has no cluster", self.refusal(members[0]))

    def test_it_founds_no_cluster_with_a_node_that_expects_logins(self) -> None:
        member, other = self.several(2, env={"DRAX_KEY": self.secrets.key_file})
        node = self.node(start=False, flags=["--key", self.secrets.key_file])
        node.peers = [node.addr, member.peer_url.removeprefix("http://")]
        other.peer_url = f"http://{node.addr}"
        for each in [node.start(wait=False), member.start(wait=False)]:
            each.process.line_wait(lambda line: "only one runs as etcd" in line, 60)

    def test_the_data_of_etcd_moves_with_the_commands_of_the_refusal(self) -> None:
        etcd = RealEtcd(self)
        etcd.ctl("put", "k", "private")
        etcd.ctl("snapshot", "save", f"{etcd.base}/open")
        etcd.login_require("app", "pw", "app/")
        etcd.ctl("snapshot", "save", f"{etcd.base}/closed")
        etcd.stop()
        member = self.member()
        shutil.copytree(etcd.data, member.home)
        self.assertRegex(self.refusal(member), "etcdctl snapshot save .* drax-cli snapshot restore")
        subprocess.run(["diff", "-r", etcd.data, member.home], check=True)
        for name, wanted in ("open", "private"), ("closed", "user name is empty"):
            member = self.member()
            keyed.cli("snapshot", "restore", f"{etcd.base}/{name}", member.home, "localhost:2380")
            self.assertIn(wanted, ctl(member.start(), "get k"))
        member = self.several(2)[0]  # whose peer ports would bypass the logins
        keyed.cli("snapshot", "restore", f"{etcd.base}/closed", member.home, member.peer_url)
        self.assertIn("has authentication enabled", self.refusal(member))
