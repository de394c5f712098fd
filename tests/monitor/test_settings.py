"""What draxd says about its settings: unknown variables, JSON logs, and check-config."""

import json
import os
import socket
import subprocess
from pathlib import Path

from harness import DRAXD, DraxTestCase, environment, ports_find
from keyed import cli
from watched import with_http

NOT_SETTINGS = """ENDPOINTS CREDENTIALS HISTORY LOCK_KEY LOCK_TOKEN WATCH_KEY PORT PORT_2380_TCP
SERVICE_HOST SERVICE_PORT_CLIENT PEERS_SERVICE_HOST PEERS_PORT PEERS_PORT_2381_TCP_ADDR
RESTART_WAIT""".split()


class Logs(DraxTestCase):
    def test_unknown_variables_are_named_once_and_the_node_starts(self) -> None:
        wrong = ["DRAX_PEERS", "DRAX_KEY_FILE", "DRAX_HTTP_PORT", "DRAX_COLOR"]
        variables = dict.fromkeys(wrong + [f"DRAX_{name}" for name in NOT_SETTINGS], "a secret")
        node = self.node(env={**variables, "DRAX_LOG_LEVEL": "error"}, start=False, **with_http())
        key = f"{self.directory()}/key"
        cli("key", "new", key)
        node.flags += ["--key", key, "--peer", node.addr]  # or else two of them are errors
        node.start()
        warnings = [line for line in node.log if "unknown environment variable" in line]
        named = [line.split("variable ")[1].split(":")[0] for line in warnings]
        self.assertCountEqual(named, wrong)
        self.assertIn("DRAX_PEERS: did you mean DRAX_PEER?", "\n".join(warnings))
        self.assertNotIn("a secret", "\n".join(node.log))

    def test_every_process_logs_json(self) -> None:
        for actors in "processes", "threads":
            flags = with_http()["flags"] + ["--etcd", f"127.0.0.1:{ports_find(1)[0]}"]
            variables = {"DRAX_LOG_FORMAT": "json", "DRAX_ACTORS": actors, 'DRAX_"\\': ""}
            node = self.node(flags=flags, env=variables)
            node.stop()
            node.process.close()
            events = [json.loads(line) for line in node.log if not line.startswith("---")]
            self.assertEqual({tuple(e) for e in events}, {("time", "level", "actor", "message")})
            writers = {event["actor"] for event in events}
            self.assertLessEqual({"supervisor", "raft", "web", "etcd"}, writers)
            self.assertIn(f"ready addr={node.addr}", [event["message"] for event in events])


class CheckConfig(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.top = Path(self.directory())

    def check(self, *flags: str | Path, **variables: str) -> tuple[int, str]:
        done = subprocess.run(
            [DRAXD, "check-config", "--home", self.top / "new/home", *flags],
            env=environment(variables),
            capture_output=True,
            text=True,
            timeout=60,
        )
        return done.returncode, done.stdout + done.stderr

    def says(self, code: int, text: str, *flags: str | Path, **variables: str) -> None:
        found, said = self.check(*flags, **variables)
        self.assertEqual(found, code, said)
        self.assertIn(text, said)

    def test_it_changes_nothing(self) -> None:
        self.says(0, "the configuration is valid", "--key", self.top / "key")
        self.says(0, "DRAX_QUOTAS: did you mean", DRAX_QUOTAS="1GiB")
        self.assertEqual(os.listdir(self.top), [])

    def test_a_misspelled_variable_starts_no_other_store_and_no_open_one(self) -> None:
        self.says(78, "DRAX_PEERS: did you mean DRAX_PEER?", DRAX_PEERS="127.0.0.1:1")
        self.says(78, "DRAX_KEY_FILE: did you mean DRAX_KEY?", DRAX_KEY_FILE="key")

    def test_it_finds_what_a_start_would(self) -> None:
        file = self.top / "file"
        file.write_text("peers = 127.0.0.1:1\n")
        self.says(78, "has an unknown name", "--config", file)
        self.says(64, "text or json", "--log-format", "xml")
        self.says(73, "Not a directory", "--home", file / "home")
        self.says(78, f"{file}:1", "--key", file)
        self.says(78, "cannot create", "--key", self.top / "missing/key")
        self.says(78, "no such cluster secret", "--key", self.top / "key", "--peer", "127.0.0.1:1")
        code, said = self.check("--log-format", "json", DRAX_QUOTA="1")
        self.assertEqual((code, json.loads(said)["level"]), (78, "error"))

    def test_certificates(self) -> None:
        cli("cert", "new", str(self.top), "--server", "a", "--server", "b")
        flags = ["--etcd", "127.0.0.1:1", "--etcd-cert", f"{self.top}/server-a.crt", "--etcd-key"]
        self.says(0, "is valid", *flags, self.top / "server-a.key")
        self.says(78, "does not match --etcd-key", *flags, self.top / "server-b.key")

    def test_beside_a_running_node(self) -> None:
        key = self.top / "key"
        node = self.node(flags=["--key", str(key)])
        self.says(0, node.addr, "--home", node.home, "--addr", node.addr, "--key", key)
        self.says(78, "start the node with --key", "--home", node.home)

    def test_the_settings_of_a_container(self) -> None:
        image = {"DRAX_ADDR": "0.0.0.0:7", "DRAX_ADVERTISE": "auto"}
        self.says(78, "0.0.0.0:7 would serve all keys", **image)
        image["DRAX_KEY"] = str(self.top / "key")
        self.says(0, f" {socket.gethostname()}:8\n", **image)
        self.says(0, "advertise       127.0.0.1:7\n", "--addr", "127.0.0.1:7", **image)
        self.says(0, "DRAX_KEY is empty", DRAX_KEY="")
