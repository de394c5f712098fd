"""draxd in the place of etcd: its flags, who gets in, and clusters of several members."""

import os
import re
import subprocess
from pathlib import Path

import keyed
from as_etcd import LINK, TRANSLATED, MembersTestCase, attempt, ctl, logins_enable
from etcd_harness import EtcdTestCase
from etcd_member import EtcdMember, members_start
from harness import DRAXD, Process, cli_run, environment, ports_find, session_pids, wait_until
from real_etcd import tls_flags
from watched import fetch

PAIR = "--initial-cluster=default=http://127.0.0.1:1,b=http://127.0.0.1:3"


def listeners(member: EtcdMember) -> set[str]:
    lines = subprocess.check_output(["ss", "-Hltnp"], text=True).splitlines()
    pids = session_pids(member.pid)
    return {line.split()[3] for line in lines if any(f"pid={pid}," in line for pid in pids)}


class Flags(EtcdTestCase):
    def test_translations(self) -> None:
        for flags, wanted in {
            "": "--etcd=localhost:2379 --quota=2048MiB --etcd-token-ttl=300s "
                "--history-age=2592000s",
            "--auto-compaction-retention=0": "--history-age=2592000s",
            "--quota-backend-bytes=-1": "--history-age=600s",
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
            "--listen-client-urls=unix:///s,http://[::1]:5 --listen-client-http-urls=http://h:6":
                "--etcd-advertise=[::1]:5",
            "--enable-v2": "--enable-v2",
            "--cert-file=unused --client-cert-auth": "--cert-file --etcd-client-cert-auth=off",
            PAIR: "--peer=127.0.0.1:1,127.0.0.1:3 --raft-addr=localhost:2381",
            f"{PAIR} --initial-cluster-state=existing": "--peer=127.0.0.1:3",
            f"{PAIR} --listen-metrics-urls=http://0.0.0.0:2381": "--raft-addr=localhost:2382",
            f"{PAIR} --listen-metrics-urls=http://192.0.2.1:2381": "--raft-addr=localhost:2381",
            f"{PAIR} --listen-metrics-urls=http://localhost:2382 "
            "--listen-client-urls=http://127.0.0.1:2381": "--raft-addr=localhost:2383",
        }.items():
            with self.subTest(flags):
                words = re.split(r"[;\s]", attempt(*flags.split()))
                self.assertEqual([word for word in wanted.split() if word not in words], [], words)

    def test_refusals(self) -> None:
        tls = "--listen-client-urls=https://localhost:5 --cert-file=c --key-file=k"
        unsupported = """--host-whitelist=h --auth-token=jwt --bcrypt-cost=12
            --auth-token=jwt,simple
            --enable-grpc-gateway=0
            --force-new-cluster --discovery=u --discovery-srv=d --proxy=readonly --auth-token="""
        for flags, reason in {
            **dict.fromkeys(unsupported.split(), "is not supported: "),
            "--experimental-new --client-cert-auth": "'--experimental-new' is not a flag",
            "--client-cert-auth true": "'true' is not a flag",
            "--client-cert-auth=yes": "expected true or false",
            "--listen-metrics-urls=http://localhost:2379": "they must differ",
            "--name": "expected a value",
            "--max-txn-ops=many": "expected a number",
            "--listen-client-urls=ftp://localhost:5": "expected http://HOST:PORT",
            "--listen-client-urls=http://localhost:0": "a port from 1 to 65535",
            "--listen-client-urls=unix://": "expected unix://PATH",
            "--listen-client-http-urls=http://localhost:2379": "overlap",
            "--cipher-suites=ECDHE-RSA-AES128-GCM-SHA256": "expected names such as",
            "--tls-min-version=TLS1.1": "expected TLS1.2 or TLS1.3",
            "--listen-client-urls=https://localhost:5": "expected --cert-file",
            "--listen-client-urls=https://localhost:5,http://0.0.0.0:6": "only on loopback",
            f"{tls} --listen-client-http-urls=http://0.0.0.0:6": "only on loopback",
            f"{tls} --client-cert-auth": "expected --trusted-ca-file",
            f"{tls} --listen-metrics-urls=https://localhost:6": "expected http://",
            f"{PAIR} --name=c": "this member's --name",
            f"{PAIR},c": "NAME=URL",
            f"{PAIR} {tls}": "TLS need DRAX_KEY",
            PAIR.replace("http", "https"): "TLS need DRAX_KEY",
            f"{PAIR} --listen-peer-urls=http://0.0.0.0:1": "the client URLs are on loopback",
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
        self.assertIn("--history-age=600s", attempt(DRAX_QUOTA="0"))
        self.assertIn("--history-age=5s", attempt(DRAX_HISTORY_AGE="5s"))
        said = attempt(ETCD_ROOT_PASSWORD="hidden")
        self.assertIn("ETCD_ROOT_PASSWORD is not supported", said)
        self.assertNotIn("hidden", said)
        self.assertIn("conflicts", attempt("--client-cert-auth=0", ETCD_CLIENT_CERT_AUTH="1"))
        self.assertIn("client URLs are on loopback", attempt(PAIR, DRAX_RAFT_ADDR="0.0.0.0:2"))

    def test_the_internal_setting_does_not_bypass_the_checks(self) -> None:
        argv = [DRAXD, "check-config", "--etcd=localhost:5", "--as-etcd=on"]
        done = subprocess.run(argv, env=environment(), capture_output=True, check=False)
        self.assertEqual((done.returncode, b"is internal" in done.stderr), (64, True))

    def test_the_actors_are_threads_unless_a_variable_says_otherwise(self) -> None:
        self.assertIn(f"--actors={os.environ.get('DRAX_TEST_ACTORS', 'threads')}", attempt())
        self.assertIn("--actors=processes", attempt(DRAX_ACTORS="processes"))

    def test_version_and_help(self) -> None:
        for argv in [LINK], [DRAXD, "etcd"], [DRAXD, "/usr/local/bin/etcd"]:
            printed = subprocess.check_output([*argv, "-version"], env=environment(), text=True)
            self.assertRegex(printed, r"^etcd Version: 3\.5\.\d+\n.*Drax")
        self.assertIn(b"draxd etcd", subprocess.check_output([LINK, "-h"], env=environment()))
        self.assertNotIn(b"etcd", subprocess.check_output([DRAXD, "--home=/etcd", "--version"]))


class Members(MembersTestCase):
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

    def test_a_member_without_ports_adds_no_other(self) -> None:
        member = self.member().start()
        other = (f"127.0.0.1:{port}" for port in ports_find(2))
        code, _, said = cli_run("member", "add", *other, endpoints=member.home)
        self.assertNotEqual(code, 0)
        self.assertIn("has no peer ports", said)
        self.assertEqual(ctl(member.restart(), "member list").count("\n"), 1)

    def test_the_default_data_directory(self) -> None:
        folder, url = self.directory(), f"http://127.0.0.1:{ports_find(1)[0]}"
        process = Process([LINK], {"ETCD_NAME": "a", "ETCD_LISTEN_CLIENT_URLS": url}, cwd=folder)
        self.addCleanup(process.close)
        process.line_wait(lambda line: "ready to serve client requests" in line, 60)
        key = Path(folder, "a.etcd/member/snap/db/drax.key")
        self.assertEqual(key.stat().st_mode & 0o777, 0o600)

    def test_only_the_mode_of_its_own_secret_file_is_reset(self) -> None:
        member = self.member().start()
        key = Path(member.home, "member/snap/db/drax.key")
        for mode in 0o660, 0o777:
            key.chmod(mode)
            member.restart()
            self.assertTrue(member.log_has(f"from {mode:04o} to 0600"))
            self.assertEqual(key.stat().st_mode & 0o777, 0o600)
        member.stop()
        key.chmod(0o660)
        member.env["DRAX_KEY"] = str(key)
        self.assertIn("chmod", self.refusal(member))
        del member.env["DRAX_KEY"]
        target = key.rename(f"{member.base}/target")
        for link in ["ln", "-s"], ["ln"]:
            subprocess.run([*link, target, key], check=True)
            self.assertIn("chmod", self.refusal(member))
            key.unlink()
        self.assertEqual(target.stat().st_mode & 0o777, 0o660)

    def test_members_with_a_secret(self) -> None:
        members = self.several(3, peer_tls=True, env={"DRAX_KEY": self.secrets.key_file})
        members_start(members)
        first, second, third = members
        self.assertEqual(ctl(second, "put k private"), "OK\n")
        self.assertEqual(cli_run("get", "k", endpoints=first.peer_url.split("/")[2])[0], 77)
        logins_enable(first)
        third.stop()
        third.cluster = [third]
        self.assertIn("private", ctl(third.start(), "get k --user=root:pw"))
        third.stop()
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
        first.env = first.env | {"DRAX_OPEN": "on"}  # which would leave the peer ports open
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
