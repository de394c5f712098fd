"""What the items that are new in release 0.7.0 do. Its interface.txt only says that they exist."""

import os
import subprocess
from pathlib import Path

import keyed
from checker import project
from checker.answers import DAY_MS, differences, etcd_ask
from checker.release import HTTP_OFFSET, EtcdClient, LocalNode, OldNode, ReleaseTestCase
from checker.release import SharedNode, TakenOverNode
from checker.release import draxd_run, facts_of, health_wait, listens, member_copy, start
from harness import PATIENCE_S, cli_run, environment, wait_until

HTTP_OFFSETS = HTTP_OFFSET, HTTP_OFFSET + 1
FENCED = ["put f/k 2", "cas f/new 2 --create", "cad f/k --index {index}", "del f/k",
          "del f/ --prefix", "rmtree f", "incr f/k", "decr f/k", "expire f/k 1h", "persist f/k",
          "txn txn.json", "import keys.jsonl", "lease attach {lease} f/k", "lease revoke {lease}"]


class Features(ReleaseTestCase):
    def metrics_check(self, node: OldNode) -> None:
        for offset in HTTP_OFFSETS:
            wait_until(lambda: listens(node.port + offset), PATIENCE_S, "the HTTP port")
            with node.http(offset, "/metrics") as response:
                self.assertEqual(response.status, 200, offset)

    def had_greeting(self, node: OldNode) -> bool:
        """Starts and stops the node, and leaves the key `greeting` in it."""
        start([node])
        health_wait(node)
        put = node.call("put", "greeting", "hello", previous=True)
        self.stop([node])
        return bool(put.get("previous"))

    def test_the_folder_member_has_the_store(self) -> None:
        """Where a later release keeps its files inside member/ is not promised."""
        node = self.own(TakenOverNode("new.etcd", etcd=True))
        self.assertFalse(self.had_greeting(node))
        member_copy(node.home, "backup.etcd")
        self.assertTrue(self.had_greeting(self.own(TakenOverNode("backup.etcd", etcd=True))))

        os.rename("new.etcd/member", "new.etcd/member.bak")
        self.assertFalse(self.had_greeting(node))

        code, old = draxd_run("set-aside", "--home", node.name)
        self.assertEqual(code, 0, old)
        self.assertFalse(self.had_greeting(node))
        keyed.cli("snapshot", "save", "old.drax", "--home", old.strip())

    def test_settings_in_the_configuration_file_of_etcd(self) -> None:
        facts = facts_of("converting.etcd")  # has etcd's own answers
        home = "apart.etcd"
        member_copy("converted.etcd/before-drax-1", home)
        os.rename(f"{home}/member/wal", "log")
        node = self.old_node(home, facts)
        config = Path(f"{home}.yml")
        metrics_urls = ",".join(f"http://{node.address(offset)}" for offset in HTTP_OFFSETS)
        config.write_text(
            config.read_text().replace("max-txn-ops: 2", "max-txn-ops: 2.0")
            + "quota-backend-bytes: 8e9\n"
            "election-timeout: 1_000\n"
            "wal-dir: log\n"
            f"listen-metrics-urls: {metrics_urls}\n"
            "client-transport-security:\n"
            "  auto-tls: true\n")
        start([node])
        health_wait(node)
        self.assertEqual(list(differences(node, facts["current"])), [])
        self.assertEqual(node.call("exists", "x")["revision"], facts["revision"])
        self.metrics_check(node)
        self.stop([node])

    def test_keep_logins_and_a_list_of_http_addresses(self) -> None:
        node = self.own(LocalNode("keyless", etcd=True))
        flags, node.flags = node.flags, []
        keyed.cli("put", "greeting", "hello", endpoints=node.start().home)
        self.stop([node])

        flags[flags.index("--http") + 1] = ",".join(map(node.address, HTTP_OFFSETS))
        node.flags = flags
        node.env["DRAX_OPEN"] = "on"  # or the start itself would enable authentication
        start([node])
        health_wait(node)
        self.metrics_check(node)
        node.call("key_on", keep_logins=True)
        keyed.cli("key", "on", "--keep-logins", endpoints=node.home)
        self.assertEqual(node.status()["keys"], "on")
        error, _ = etcd_ask(EtcdClient(node), "", "kv/range", {"key": "Z3JlZXRpbmc="})
        self.assertIsNone(error)
        self.stop([node])

    def test_fences_and_the_ttl_of_cas(self) -> None:
        node = self.own(LocalNode("fenced", etcd=False))
        start([node])
        Path("txn.json").write_text('{"then": [["put", ["f/k", "2"]]]}')
        Path("keys.jsonl").write_text('{"key": "f/k", "value": "2"}')
        token = node.call("lock", "job", ttl_ms=DAY_MS)["token"]
        for line in FENCED:
            lease = node.call("lease_grant", DAY_MS)["lease"]
            index = node.call("put", "f/k", "1", lease=lease)["index"]
            words = line.format(index=index, lease=lease).split()
            for given, refused in (token + 1, True), (token, False):
                lock = {"DRAX_LOCK_KEY": "job", "DRAX_LOCK_TOKEN": str(given)}
                code, _, err = cli_run(*words, "--fence", endpoints=node.home, env=lock)
                unchanged = node.call("exists", "x")["revision"] == index
                self.assertEqual((code, unchanged), (int(refused), refused), f"{line}: {err}")

        keyed.cli("cas", "mortal", "1", "--create", "--ttl", "1h", endpoints=node.home)
        self.assertTrue(node.call("get", "mortal")["ttl_ms"])
        self.stop([node])

    def test_a_second_python_process_takes_over_a_shared_node(self) -> None:
        first, second = (self.own(SharedNode("shared", etcd=False)) for _ in range(2))
        second.task = "stand_by"
        start([first])
        start([second])
        first.crash()
        wait_until(lambda: not second.refusal("exists", "x"), PATIENCE_S, "the takeover")
        self.fails("CANNOT_LOCK", second.call, "put", "held", "x")
        second.call("put", "later", "after the takeover")
        self.stop([second])

        project.python_run("python_shared.py", "save", second.home, "again.drax")
        self.assertEqual(keyed.cli("snapshot", "check", "again.drax"), "ok\n")

    def test_python_creates_a_cluster_secret_file(self) -> None:
        project.python_run("python_shared.py", "key", "new.key")
        code, said = draxd_run("check-config", "--home", "none", "--key", "new.key")
        self.assertEqual(code, 0, said)

    def test_the_new_functions_in_c(self) -> None:
        subprocess.run([project.program("standby"), "./host"], env=environment(), timeout=120,
                       check=True)
