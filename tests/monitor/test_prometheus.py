"""Debian's Prometheus scrapes three nodes, with the alert rules as they are shipped."""

import json
import re
import subprocess
from pathlib import Path

import kernel
from harness import DraxTestCase, Process, cli_run, ports_find, wait_until
from watched import api, disk, fetch, http_addr, with_http

TOP = Path(__file__).resolve().parents[2]
RULES = TOP / "packaging/prometheus/alerts.yml"


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


class Prometheus(DraxTestCase):
    def promtool(self, *words: str | Path, text: str = "") -> None:
        done = subprocess.run(
            ["promtool", *words], input=text, capture_output=True, text=True, timeout=300
        )
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def prometheus_start(self) -> None:
        folder = Path(self.directory())
        self.addr = f"127.0.0.1:{ports_find(1)[0]}"
        targets = [http_addr(node) for node in self.nodes]
        settings = {
            "global": {"scrape_interval": "2s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "drax", "static_configs": [{"targets": targets}]}],
        }
        (folder / "settings").write_text(json.dumps(settings))
        flags = [f"--config.file={folder}/settings", f"--storage.tsdb.path={folder}/data"]
        self.addCleanup(Process(["prometheus", *flags, f"--web.listen-address={self.addr}"]).close)
        wait_until(lambda: fetch(self.addr, "/-/ready").status == 200, 120, "Prometheus", 0.2)

    def series(self, query: str) -> list[dict[str, str]]:
        return [row["metric"] for row in api(self.addr, "v1/query", query=query)["data"]["result"]]

    def until(self, query: str) -> None:
        wait_until(lambda: self.series(query), 120, query, 0.5)

    def with_etcd(self, _: int) -> dict[str, list[str]]:
        """The options of a node that has all metrics, including those of TLS."""
        folder = self.directory()
        self.assertEqual(cli_run("cert", "new", folder, "--server", "a")[0], 0)
        etcd = ["--etcd", f"127.0.0.1:{ports_find(1)[0]}"]
        etcd += ["--etcd-cert", f"{folder}/server-a.crt", "--etcd-key", f"{folder}/server-a.key"]
        return {"flags": with_http()["flags"] + etcd}

    def test_the_rules(self) -> None:
        self.promtool("check", "rules", RULES)
        self.promtool("test", "rules", RULES.with_name("alerts_test.yml"))

    def test_an_alert_fires_for_a_killed_node_and_only_then(self) -> None:
        leader = self.cluster(3, each=self.with_etcd).leader()
        leader.call("put", "k", "v")
        self.assertEqual(cli_run("backup", disk(self, "10m"), endpoints=leader.addr)[0], 0)
        text = fetch(http_addr(leader), "/metrics").text
        self.promtool("check", "metrics", text=text)
        self.names_check(text)
        self.prometheus_start()
        self.until("sum(drax_server_has_leader) == 3 and sum(drax_server_is_leader) == 1")
        self.until("count(drax_network_peer_round_trip_time_seconds_sum > 0) >= 2")
        self.until("min(count_over_time(drax_keys[1m])) >= 3")
        fired = 'count_over_time(ALERTS{alertstate="firing"}[1h])'
        self.assertEqual(self.series(fired), [])
        leader.crash()
        self.until(fired)
        leader.start()
        self.until('absent(ALERTS{alertstate="firing"})')
        alerts = [(alert["alertname"], alert["instance"]) for alert in self.series(fired)]
        self.assertEqual(alerts, [("DraxNodeDown", http_addr(leader))])

    def names_check(self, text: str) -> None:
        """The manual lists every metric of a node, and a node has every metric that the rules
        use."""
        for name in re.findall(r"# TYPE (?:drax_)?(\w+)", text):
            self.assertIn(f"`{name}`", (TOP / "docs/reference/MONITORING.md").read_text())
        for name in re.findall(r"drax_\w+", RULES.read_text()):
            self.assertRegex(text, rf"\n{name}\b")
