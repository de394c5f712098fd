"""Starts two Patronis with PostgreSQL on the endpoints in `addrs`, and waits for their roles."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
from typing import Any

from harness import Process, pid_is_alive, pid_signal, ports_find, wait_until
from programs import ProgramTestCase, fetch
from wire import NoAnswer, RpcError

# Stricter than Patroni's defaults, which are 30, 10 and 10 s.
TIMINGS = {"ttl": 20, "loop_wait": 2, "retry_timeout": 9}
# PostgreSQL refuses to run as root.
AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups",
               "--pdeathsig=keep"] if os.getuid() == 0 else []


class PatroniTestCase(ProgramTestCase):
    primary: Process  # set by the test

    def setUp(self) -> None:
        super().setUp()
        self.bin = max(glob.glob("/usr/lib/postgresql/*/bin"))
        self.rest_ports, self.sql_ports = ports_find(2), ports_find(2)
        if AS_POSTGRES:
            shutil.chown(self.folder, "postgres")

    def member_start(self, index: int, **etcd3: Any) -> Process:
        rest, sql = (f"127.0.0.1:{ports[index]}" for ports in (self.rest_ports, self.sql_ports))
        configuration = {
            "scope": "pg",
            "name": f"n{index}",
            "restapi": {"listen": rest, "connect_address": rest},
            "etcd3": {"hosts": self.addrs, **etcd3},
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "dcs": TIMINGS,
                "initdb": ["no-sync"],
                "pg_hba": ["local all all trust", "host all all 127.0.0.1/32 trust",
                           "host replication all 127.0.0.1/32 trust"],
            },
            "postgresql": {
                "listen": sql,
                "connect_address": sql,
                "data_dir": f"{self.folder}/n{index}",
                "bin_dir": self.bin,
                "pgpass": f"{self.folder}/pgpass{index}",
                "basebackup": {"checkpoint": "fast"},
                "parameters": {"unix_socket_directories": self.folder, "fsync": "off",
                               "shared_buffers": "16MB"},
                "authentication": {"superuser": {"username": "postgres", "password": "p"},
                                   "replication": {"username": "copy", "password": "p"}},
            },
        }
        self.addCleanup(self.postgres_stop, index)
        path = self.file_write(f"n{index}.yml", json.dumps(configuration))
        return self.start(*AS_POSTGRES, "patroni", path)

    def postgres_stop(self, index: int) -> None:
        """Patroni starts PostgreSQL in a session of its own, so it outlives Patroni."""
        with contextlib.suppress(FileNotFoundError):
            with open(f"{self.folder}/n{index}/postmaster.pid", encoding="ascii") as file:
                pid = int(file.readline())
            pid_signal(pid, signal.SIGQUIT)
            wait_until(lambda: not pid_is_alive(pid), 30, "PostgreSQL stops")

    def demotions(self) -> list[str]:
        return [line for line in self.primary.lines() if re.search("(?i)demot", line)]

    def endpoint(self) -> Any:
        """The node to which the primary's Patroni sends its requests."""
        urls = re.findall(r"Selected new etcd server (\S+)", "\n".join(self.primary.lines()))
        return next((node for node in self.drax.nodes if node.etcd_url in urls[-1:]), None)

    def leadership_move(self, node: Any) -> bool:
        if self.drax.leader() is not node:
            with contextlib.suppress(RpcError, NoAnswer):
                node.call("leader_transfer", node.status()["node"])
        return self.drax.leader() is node

    def role_wait(self, index: int, role: str) -> None:
        url = f"http://127.0.0.1:{self.rest_ports[index]}/{role}"
        self.eventually(f"n{index} is the {role}", lambda: fetch(url).ok)

    def sql_wait(self, index: int, statement: str, output: str) -> None:
        psql = [f"{self.bin}/psql", "-XAt", "-h", "127.0.0.1", "-p", str(self.sql_ports[index]),
                "-U", "postgres", "-c", statement]
        self.eventually(f"n{index} answers {statement}", lambda: output in subprocess.run(
            psql, capture_output=True, text=True, check=False).stdout)
