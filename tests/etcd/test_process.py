"""drax-etcd as one of a node's processes: its start, restarts, memory limit and monitoring."""

import json
import os
import shutil
import signal
import socket
from typing import Any

from control_group import memory_reported
from etcd_harness import EtcdNode, EtcdTestCase, b64, call, unb64
from harness import BIN, DRAXD, Process, cli_run, pid_signal, sanitizer_check, wait_until
from watched import api, fetch, http_addr, metrics, with_http

MIB = 1 << 20


def read(node: EtcdNode, key: str) -> bytes:
    return unb64(call(node, "kv/range", key=b64(key))["kvs"][0]["value"])


def vitals(node: EtcdNode) -> Any:
    return node.status()["vitals"]["etcd"]


def restart_wait(node: EtcdNode, restarts: int) -> None:
    def restarted() -> bool:
        found = vitals(node)
        return found["restarts"] >= restarts and found["running"]

    wait_until(restarted, 60, "a restart of drax-etcd")


def port_take(node: EtcdNode) -> socket.socket:
    return socket.create_server(("127.0.0.1", int(node.etcd.rpartition(":")[2])))


class Starting(EtcdTestCase):
    def refused(self, node: EtcdNode, code: int, sentence: str) -> None:
        self.assertEqual(node.start(wait=False).process.wait(60), code)
        node.process.line_wait(lambda line: sentence in line, 10)
        self.assertFalse(any(node.is_ready_line(line) for line in node.process.lines()))

    def test_a_ready_node_serves_and_stops_cleanly(self) -> None:
        for actors in "processes", "threads":
            node = self.etcd_node(flags=["--actors", actors])
            call(node, "kv/put", key=b64("k"), value=b64("v"))
            self.assertEqual(node.call("get", "k")["value"], b"v")
            self.assertEqual(node.stop()[0], 0)
            node.ended_wait(10)

    def test_a_busy_port(self) -> None:
        node = self.etcd_node(start=False)
        with port_take(node):
            self.refused(node, 69, f"cannot listen on {node.etcd} (--etcd): Address already in use")

    def test_a_missing_program(self) -> None:
        folder = os.path.realpath(self.directory())
        node = self.etcd_node(start=False, draxd=shutil.copy(DRAXD, folder))
        self.refused(node, 78, f"--etcd needs {folder}/drax-etcd: No such file or directory")

    def test_authentication_without_tls_on_another_address_than_loopback(self) -> None:
        node = self.etcd_node(start=False, key=True, flags=["--etcd", "outside.test:2379"])
        self.refused(node, 64, "with --key, --etcd must be a loopback address or use TLS")

    def test_a_missing_certificate(self) -> None:
        path = f"{self.directory()}/missing.crt"
        node = self.etcd_node(start=False, tls=True, flags=["--etcd-cert", path])
        self.refused(node, 78, path)

    def test_too_little_memory(self) -> None:
        node = self.etcd_node(start=False, env=memory_reported(100 * MIB))
        self.refused(node, 78, "needs at least 119 MiB with --etcd")

    def test_as_a_service_of_its_own(self) -> None:
        node = self.etcd_node(start=False)
        service = Process([os.path.join(BIN, "drax-etcd"), *node.argv()[1:]])
        self.addCleanup(service.close)
        service.line_wait(lambda line: "serving the etcd API" in line, 60)
        node.process = Process(node.argv("actors"), node.env, node.log)
        wait_until(lambda: cli_run("put", "k", "v", endpoints=node.addr)[0] == 0, 60, "a write")
        service.signal(signal.SIGHUP)  # there is nothing to reload
        self.assertEqual(read(node, "k"), b"v")
        service.signal(signal.SIGTERM)
        self.assertEqual(service.wait(30), 0)
        sanitizer_check("drax-etcd", service.lines())


class Running(EtcdTestCase):
    def test_a_crash_costs_only_connections(self) -> None:
        node = self.etcd_node(flags=with_http()["flags"])
        call(node, "kv/put", key=b64("k"), value=b64("v"))
        actors = node.actors()
        pid_signal(node.etcd_pid(), signal.SIGKILL)
        restart_wait(node, 1)
        self.assertEqual(read(node, "k"), b"v")
        self.assertEqual(node.actors(), actors)
        self.assertEqual(metrics(node)['actor_restarts_total{actor="etcd"}'], 1)
        wait_until(lambda: metrics(node)['etcd_requests_total{grpc_code="OK"}'] == 2, 30, "counts")
        node.kill()
        node.ended_wait(10)

    def test_a_lost_port_is_reported_and_taken_again(self) -> None:
        node = self.etcd_node(flags=with_http()["flags"])
        pid = node.etcd_pid()
        node.kill("supervisor", signal.SIGSTOP)  # or it would restart drax-etcd first
        pid_signal(pid, signal.SIGKILL)

        def taken() -> socket.socket | None:
            try:
                return port_take(node)
            except OSError:
                return None

        with wait_until(taken, 30, "the port"):
            node.kill("supervisor", signal.SIGCONT)
            node.process.line_wait(lambda line: "etcd ended with code 69" in line, 60)
            node.call("put", "k", "v")
            self.assertEqual(metrics(node)["etcd_up"], 0)
            self.assertIn("[-]etcd failed", fetch(http_addr(node), "/readyz").text)
            self.assertFalse(api(http_addr(node), "cluster")["status"]["vitals"]["etcd"]["running"])
            found = cli_run("-o", "json", "doctor", endpoints=node.addr)[1].splitlines()
            self.assertIn("etcd", [json.loads(line)["finding"] for line in found])
        restart_wait(node, 2)
        self.assertEqual(read(node, "k"), b"v")
        self.assertIn("[+]etcd ok", fetch(http_addr(node), "/readyz?verbose").text)

    def test_the_manual_lists_its_metrics_and_it_has_a_share_of_the_memory(self) -> None:
        node = self.etcd_node(env=memory_reported(2048 * MIB), flags=with_http()["flags"])
        with open("../../docs/reference/MONITORING.md", encoding="utf-8") as page:
            manual = page.read()
        for line in fetch(http_addr(node), "/metrics").text.splitlines():
            if line.startswith("# TYPE drax_etcd_"):
                self.assertIn(f"`{line.split()[2].removeprefix('drax_')}`", manual)
        name = 'actor_memory_limit_bytes{actor="etcd"}'
        limit = wait_until(lambda: metrics(node)[name], 30, name)
        self.assertTrue(640 * MIB < limit < 1024 * MIB, limit)  # 384 MiB and a loan

    def test_without_the_flag_only_the_setting_is_reported(self) -> None:
        node = self.node(**with_http())
        self.assertNotIn("etcd", node.status()["vitals"])
        lines = fetch(http_addr(node), "/metrics").text.splitlines()
        self.assertEqual([line for line in lines if "etcd" in line or "grpc" in line],
                         ['drax_setting{setting="etcd",value="off"} 1'])
        self.assertNotIn("etcd", fetch(http_addr(node), "/readyz?verbose").text)
