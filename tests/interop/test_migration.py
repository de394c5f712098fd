"""Moves Patroni from a real etcd to Drax. The commands and Patroni's settings are read from the
manual. test_round_trip.py does the same for kube-apiserver."""

import os
import pathlib
import re
import shutil
from typing import Any

from harness import BIN
from manual import page_blocks
from postgres import PatroniTestCase
from programs import stop
from real_etcd import RealEtcd


class Patroni(PatroniTestCase):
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

    def postmasters(self) -> list[str]:
        return [pathlib.Path(f"{self.folder}/n{index}/postmaster.pid").read_text("ascii").split()[0]
                for index in range(2)]

    def test_move(self) -> None:
        blocks = page_blocks("### Patroni", "reference/MIGRATING.md")
        prepare, pause, move, settings, resume = blocks
        # Debian 12's Patroni lists the members before it logs in, which etcd 3.5.30 refuses.
        etcd = RealEtcd(self, program="/usr/bin/etcd")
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
            stop(member)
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
        stop(members[0])
        self.role_wait(1, "primary")
