"""Moves kube-apiserver and Patroni from a real etcd to Drax, by the steps in docs/MIGRATING.md.
The commands and the settings are read from that page."""

import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from apiserver import EVENTS, MAPS, SECRETS, ApiServerTestCase
from harness import BIN, Process
from postgres import PatroniTestCase
from programs import PATIENCE_S, ProgramTestCase
from real_etcd import RealEtcd

PAGE = pathlib.Path(__file__).parents[2] / "docs/MIGRATING.md"
OBJECTS = {MAPS: 8000, SECRETS: 1000, EVENTS: 1000}
WRITERS = 8


def page_blocks(heading: str) -> list[str]:
    section = PAGE.read_text(encoding="utf-8").split(f"\n### {heading}\n")[1].split("\n#")[0]
    return re.findall(r"^```\w+\n(.*?)^```$", section, re.M | re.S)


class MigrationTestCase(ProgramTestCase):
    def drax_start(self) -> Any:
        return self.etcd_cluster(3, key=True, tls=True)

    def setUp(self) -> None:
        super().setUp()
        self.variables = {"PATH": f"{BIN}:{os.environ['PATH']}",
                          "DRAX_ENDPOINTS": self.drax.nodes[0].home}
        os.mkdir(f"{self.folder}/pki")
        for name in ("ca.crt", "ca.key"):
            shutil.copy(f"{self.drax.secrets.folder}/{name}", f"{self.folder}/pki")

    def typed(self, block: str) -> str:
        return self.finish(self.start("bash", "-euc", block, env=self.variables))

    def on_this_cluster(self, settings: str) -> str:
        for number, node in enumerate(self.drax.nodes, 1):
            settings = settings.replace(f"m{number}:2379", node.etcd)
        return settings

    def stop(self, process: Process) -> None:
        process.signal(signal.SIGTERM)
        process.wait(PATIENCE_S)


class Kubernetes(MigrationTestCase, ApiServerTestCase):
    def objects_create(self, share: int) -> None:
        """Creates one writer's share of the objects, over one connection."""
        _, _, _, headers, certificate = self.request_of("")
        connection = http.client.HTTPSConnection(
            "127.0.0.1", self.port, timeout=PATIENCE_S,
            context=ssl.create_default_context(cafile=certificate))
        for path, count in OBJECTS.items():
            for number in range(share, count, WRITERS):
                text = f"{number} " * (number % 300)
                fields: dict[str, Any] = {
                    MAPS: {"data": {"text": text}},
                    SECRETS: {"stringData": {"text": text}},
                    EVENTS: {"message": text, "involvedObject": {"namespace": "default"}}}
                body = {"metadata": {"name": f"o{number}"}, **fields[path]}
                connection.request("POST", path, json.dumps(body),
                                   {"Content-Type": "application/json", **headers})
                response = connection.getresponse()
                self.assertEqual(response.status, 201, response.read())
        connection.close()

    def objects_list(self) -> tuple[list[Any], list[int]]:
        """All objects without their resource versions, and those versions."""
        items = []
        for path in OBJECTS:
            token: str | None = ""
            while token is not None:
                page = self.api(f"{path}?limit=500&continue={token}").json()
                items += page["items"]
                token = page["metadata"].get("continue")
        return items, [int(item["metadata"].pop("resourceVersion")) for item in items]

    def test_move(self) -> None:
        prepare, move, flags = page_blocks("Kubernetes")
        etcd = RealEtcd(self, tls=True)
        os.makedirs(f"{self.folder}/old/etcd")
        for path, name in ((etcd.ca, "etcd/ca.crt"), (etcd.cert, "apiserver-etcd-client.crt"),
                           (etcd.key, "apiserver-etcd-client.key")):
            shutil.copy(path, f"{self.folder}/old/{name}")
        self.variables |= {"ETCD": etcd.url, "PKI": "old"}
        self.urls = [etcd.url]
        self.server_start(f"--etcd-cafile={etcd.ca}", f"--etcd-certfile={etcd.cert}",
                          f"--etcd-keyfile={etcd.key}")
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(self.objects_create, range(WRITERS)))
        objects, old_versions = self.objects_list()
        self.assertEqual(len(objects), sum(OBJECTS.values()))
        event = "/registry/events/default/o1"
        lease = json.loads(etcd.ctl("get", event, "-w", "json"))["kvs"][0]["lease"]

        self.typed(prepare)
        self.stop(self.server)
        print(self.typed(move))
        etcd.process.close()
        servers, *others = self.on_this_cluster(flags).split()
        self.urls = servers.removeprefix("--etcd-servers=").split(",")
        self.server_start(*others)

        moved, versions = self.objects_list()
        self.assertTrue(moved == objects, "the objects differ")
        self.assertGreater(min(versions), max(old_versions))
        self.assertEqual(self.drax.nodes[0].call("get", event, full=True)["alias"],
                         lease.to_bytes(8, "big"))
        watch = f"{MAPS}?watch=1&timeoutSeconds=2&resourceVersion="
        self.assertIn('"code":410', self.api(f"{watch}{max(old_versions)}").text)
        version = self.api(f"{MAPS}?limit=1").json()["metadata"]["resourceVersion"]
        self.assertTrue(self.api(f"{MAPS}/o1", "PATCH", {"data": {"text": "moved"}}).ok)
        self.eventually("the change is watched", lambda: "moved" in self.api(watch + version).text)


class Patroni(MigrationTestCase, PatroniTestCase):
    def postmasters(self) -> list[str]:
        return [pathlib.Path(f"{self.folder}/n{index}/postmaster.pid").read_text("ascii").split()[0]
                for index in range(2)]

    def test_move(self) -> None:
        prepare, pause, move, settings, resume = page_blocks("Patroni")
        etcd = RealEtcd(self)
        etcd.login_require("old", "secret", "/service/")
        self.variables |= {"ETCD": etcd.url, "ETCD_USER": "old", "SCOPE": "pg", "CONFIG": "n0.yml"}
        self.addrs = [etcd.url.removeprefix("http://")]
        members = []
        for index, role in enumerate(("primary", "replica")):
            members.append(self.member_start(index, username="old", password="secret"))
            self.role_wait(index, role)
        self.sql_wait(0, "create table t as select 7", "SELECT 1")
        self.typed('patronictl -c "$CONFIG" edit-config --force -s maximum_lag_on_failover=7654321')
        postmasters = self.postmasters()

        password = self.typed(prepare).split()[-1]
        self.typed(pause)
        for member in members:
            self.stop(member)
        print(self.typed(f"export ETCDCTL_PASSWORD=secret\n{move}"))
        etcd.process.close()
        os.chmod(f"{self.folder}/pki/ca.crt", 0o644)
        settings = self.on_this_cluster(settings).replace("PASSWORD", password)
        etcd3 = dict(re.findall(r"^  (\w+): (.*)$", settings, re.M))
        members = [self.member_start(index, **etcd3) for index in range(2)]
        self.role_wait(0, "primary")
        self.role_wait(1, "replica")
        self.eventually("both members are listed", lambda: re.search(
            r"n0 .* Leader .*\n.* n1 .* Replica", self.typed('patronictl -c "$CONFIG" list')))
        self.typed(resume)

        self.assertEqual(self.postmasters(), postmasters)
        self.assertIn("7654321", self.typed('patronictl -c "$CONFIG" show-config'))
        self.sql_wait(0, "select timeline_id from pg_control_checkpoint()", "1")
        self.sql_wait(0, "insert into t values (8)", "INSERT")
        self.sql_wait(1, "table t", "8")
        self.stop(members[0])
        self.role_wait(1, "primary")
