"""Moves kube-apiserver from a real etcd to Drax and back, and Patroni from etcd to Drax, by the
steps in the manual. The commands and Patroni's settings are read from its pages."""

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
from etcd_harness import EtcdCluster
from harness import BIN, Process
from postgres import PatroniTestCase
from programs import PATIENCE_S, ProgramTestCase
from real_etcd import ETCDUTL, RealEtcd

DOCS = pathlib.Path(__file__).parents[2] / "docs"
OBJECTS = {MAPS: 8000, SECRETS: 1000, EVENTS: 1000}
WRITERS = 8


def page_blocks(heading: str, page: str = "MIGRATING.md") -> list[str]:
    section = (DOCS / page).read_text(encoding="utf-8").split(f"\n{heading}\n")[1].split("\n#")[0]
    return re.findall(r"^```\w+\n(.*?)^```$", section, re.M | re.S)


class MigrationTestCase(ProgramTestCase):
    def drax_start(self) -> Any:
        return self.etcd_cluster(3, key=True, tls=True)

    def setUp(self) -> None:
        super().setUp()
        self.variables = {"PATH": f"{BIN}:{os.environ['PATH']}"}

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
    def drax_start(self) -> Any:
        """The nodes start after the restore."""
        cluster = EtcdCluster(3, key=True, tls=True)
        self.nodes += cluster.nodes
        self.addCleanup(cluster.close)
        return cluster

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

    def objects_list(self) -> list[Any]:
        """All objects, each with its resourceVersion."""
        items = []
        for path in OBJECTS:
            token: str | None = ""
            while token is not None:
                page = self.api(f"{path}?limit=500&continue={token}").json()
                items += page["items"]
                token = page["metadata"].get("continue")
        return items

    def same_check(self, objects: list[Any], mark: str) -> list[Any]:
        """Checks that nothing has changed, and that the server works. Returns the new objects."""
        self.assertTrue(self.objects_list() == objects, "the objects or their versions differ")
        version = self.api(f"{MAPS}?limit=1").json()["metadata"]["resourceVersion"]
        changed = {**objects[0], "data": {"text": mark}}
        path = f"{MAPS}/{changed['metadata']['name']}"
        self.assertTrue(self.api(path, "PUT", changed).ok)
        self.assertEqual(self.api(path, "PUT", changed).status, 409)
        watch = f"{MAPS}?watch=1&timeoutSeconds=2&resourceVersion={version}"
        self.eventually("the change is watched", lambda: mark in self.api(watch).text)
        return self.objects_list()

    def test_there_and_back(self) -> None:
        move, secure = page_blocks("## Move from etcd")
        save, restore = page_blocks("## Go back to etcd")
        first, *others = self.drax.nodes
        etcd = RealEtcd(self, tls=True, secrets=self.drax.secrets)
        flags = [f"--etcd-cafile={etcd.ca}", f"--etcd-certfile={etcd.cert}",
                 f"--etcd-keyfile={etcd.key}"]
        self.variables |= {"ETCDCTL_ENDPOINTS": etcd.url, "ETCDCTL_CACERT": etcd.ca,
                           "ETCDCTL_CERT": etcd.cert, "ETCDCTL_KEY": etcd.key, "NAME": "default",
                           "CLUSTER": f"default={etcd.peer_url}", "PEER_URL": etcd.peer_url}
        self.urls = [etcd.url]
        self.server_start(*flags)
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(self.objects_create, range(WRITERS)))
        objects = self.objects_list()
        self.assertEqual(len(objects), sum(OBJECTS.values()))
        event = ("get", "/registry/events/default/o1", "-w", "json")
        leased = json.loads(etcd.ctl(*event))["kvs"]
        self.assertIn("lease", leased[0])

        self.stop(self.server)
        self.typed(move.replace("/var/lib/drax m1:2380",
                                f"{first.home} {first.addr} {first.raft_addr}"))
        etcd.process.close()
        self.variables["DRAX_ENDPOINTS"] = first.start().home
        self.typed(secure.replace("kube-apiserver-etcd-client", "client"))
        for node in others:
            node.start()
        self.drax.voters_wait(3)
        self.urls = [node.etcd_url for node in self.drax.nodes]
        self.server_start(*flags)
        objects = self.same_check(objects, "in-drax")

        self.stop(self.server)
        self.variables["ETCDCTL_ENDPOINTS"] = others[0].etcd_url
        self.typed(save)
        for node in self.drax.nodes:
            node.stop()
        self.typed(restore.replace("etcdutl", ETCDUTL).replace("/var/lib/etcd", self.folder))
        etcd = RealEtcd(self, tls=True, secrets=self.drax.secrets, data=f"{self.folder}/restored")
        self.urls = [etcd.url]
        self.server_start(*flags)
        self.same_check(objects, "in-etcd")
        self.assertEqual(json.loads(etcd.ctl(*event))["kvs"], leased)


class Patroni(MigrationTestCase, PatroniTestCase):
    def postmasters(self) -> list[str]:
        return [pathlib.Path(f"{self.folder}/n{index}/postmaster.pid").read_text("ascii").split()[0]
                for index in range(2)]

    def test_move(self) -> None:
        blocks = page_blocks("### Patroni", "reference/MIGRATION-DETAILS.md")
        prepare, pause, move, settings, resume = blocks
        etcd = RealEtcd(self)
        etcd.login_require("old", "secret", "/service/")
        self.variables |= {"ETCD": etcd.url, "ETCD_USER": "old", "SCOPE": "pg", "CONFIG": "n0.yml"}
        self.variables["DRAX_ENDPOINTS"] = self.drax.nodes[0].home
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
        os.mkdir(f"{self.folder}/cluster")
        shutil.copy(self.drax.secrets.ca, f"{self.folder}/cluster")
        os.chmod(f"{self.folder}/cluster/ca.crt", 0o644)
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
