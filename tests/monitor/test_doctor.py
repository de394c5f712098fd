"""drax-cli doctor reports the faults that were planted in real nodes, and nothing else."""

import json
import os
import pty
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import kernel
from harness import BIN, CLI, Cluster, Node, cli_run, environment, ports_find, wait_until
from keyed import KeyedTestCase, cli, key_give
from slow_link import SlowLink
from watched import disk, start_identified

SETTLED_S = 30


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)
    kernel.require("network-namespaces", kernel.network_enter)
    kernel.command("ip", "address", "add", "10.77.0.1/32", "dev", "lo")


def shim(name: str) -> dict[str, str]:
    options = "exitcode=99:verify_asan_link_order=0"
    return {"LD_PRELOAD": os.environ[f"DRAX_{name}_SHIM"], "ASAN_OPTIONS": options}


class Doctor(KeyedTestCase):
    count = 0

    def made(self, count: int = 3, keys: bool = False, **last: Any) -> Cluster:
        """A cluster that is not started yet. `last` has the options of its last node."""

        def each(at: int) -> dict[str, Any]:
            return {"base": disk(self, "400m"), **(last if at == count - 1 else {})}

        cluster = Cluster(count, each=each)
        self.addCleanup(cluster.close)
        self.nodes += [key_give(node, self.key_file) if keys else node for node in cluster.nodes]
        self.asked = cluster.nodes[0].home if keys else cluster.nodes[0].addr
        return cluster

    def finds(self, *wanted: tuple[str, Node | None]) -> str:
        """Waits until doctor reports exactly these findings, and returns their texts."""
        expected = sorted((kind, node.addr if node else "") for kind, node in wanted)
        deadline = time.monotonic() + SETTLED_S
        while True:
            code, out, err = cli_run("-o", "json", "doctor", endpoints=self.asked)
            findings = [json.loads(line) for line in out.splitlines()]
            found = sorted((finding["finding"], finding.get("node", "")) for finding in findings)
            if found == expected or time.monotonic() > deadline:
                break
        self.assertEqual((found, code, err), (expected, int(bool(wanted)), ""), out)
        return "\n".join(finding["text"] for finding in findings)

    def writes(self) -> None:
        for number in range(12):
            self.nodes[0].call("put", f"k{number}", "v")

    def test_health_and_then_a_stale_backup(self) -> None:
        first = self.made(keys=True).start().nodes[0]
        self.writes()
        self.finds()
        cli("backup", first.base, endpoints=first.home)
        self.assertEqual(cli_run("doctor", endpoints=first.home), (0, b"", ""))
        screen, inside = pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, inside)
        doctor = [CLI, "--endpoints", first.home, "doctor"]
        subprocess.run(doctor, env=environment(), stdout=inside, timeout=60, check=True)
        os.write(inside, b"end\n")  # so that the read cannot block
        self.assertIn(b"healthy", os.read(screen, 100))
        record = json.loads(first.call("get", ".drax/backup")["value"])
        first.call("put", ".drax/backup", json.dumps({**record, "time": record["time"] - 180000}))
        self.assertIn("50 hours old", self.finds(("backup", None)))

    def test_a_lagging_node(self) -> None:
        last = self.made().start().nodes[2]
        last.kill("supervisor", signal.SIGSTOP)
        last.kill("storage", signal.SIGSTOP)
        self.writes()
        self.finds(("lag", last))

    def test_a_full_disk(self) -> None:
        last = self.made().start().nodes[2]
        with open(Path(last.base, "filler"), "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(last.base).free - (20 << 20))
        self.assertIn("full", self.finds(("space", last)))

    def test_a_history_that_its_disk_has_no_room_for(self) -> None:
        node = self.made(1, flags=["--history-previous=on", "--history-age=1h"]).start().nodes[0]
        for _ in range(400):  # as much as the whole disk
            node.call("put", "k", os.urandom(1 << 20))
        self.assertIn("its disk has room for only", self.finds(("history", node)))

    def test_a_slow_disk(self) -> None:
        slow = Path(self.directory(), "ms")
        slow.write_text("40")
        last = self.made(env={**shim("SLOW_DISK"), "DRAX_SLOW_DISK": str(slow)}).start().nodes[2]
        for _ in range(9):
            last.call("put", "k", "v")
        self.assertIn("slow", self.finds(("disk", last)))

    def test_a_plain_listener(self) -> None:
        cluster = self.made(host="10.77.0.1", flags=["--open", "on"])
        self.finds(("plain", cluster.start().nodes[2]))

    def test_a_clock(self) -> None:
        last = self.made(env=shim("WRONG_CLOCK")).start().nodes[2]
        self.assertRegex(self.finds(("clock", last)), r"3[56]\d\d s ahead")

    def test_a_clock_that_differs_from_half_of_the_others_is_right(self) -> None:
        last = self.made(2, env=shim("WRONG_CLOCK")).start().nodes[1]
        self.finds(("clock", last), ("voters", None))

    def test_a_wrong_key(self) -> None:
        last = self.made(keys=True).start().nodes[2]
        last.stop()
        key_give(last, self.key_new("other.key")).start(wait=False).status(60)
        self.finds(("key", last))
        self.asked = f"{self.key_file},{last.addr}"
        self.finds(("key", None))

    def test_an_even_number_of_voters(self) -> None:
        self.made(2).start()
        self.finds(("voters", None))

    def test_settings_that_differ(self) -> None:
        cluster = self.made()
        last = cluster.nodes[2]
        for node, port in zip(cluster.nodes, ports_find(3)):
            node.flags = ["--etcd", f"127.0.0.1:{port}"]
        last.flags += ["--election-timeout=800ms", "--max-request=1536KiB"]  # as by default
        cluster.start()
        self.finds()
        last.flags += ["--quota=64MiB", "--etcd-token-ttl=5m"]
        last.restart()
        said = self.finds(("settings", last), ("settings", last))
        others = "|".join(node.addr for node in cluster.nodes[:2])  # their random ids decide
        self.assertRegex(said, rf"--quota is 64MiB, but 0 at ({others})\.")
        self.assertIn("--etcd-token-ttl is 300s, but 3600s at", said)
        last.flags = []
        last.restart()
        self.assertIn("its --etcd is off, but on at", self.finds(("settings", last)))
        cluster.nodes[1].stop()  # so that neither value is the common one
        self.finds(("settings", last), ("settings", cluster.nodes[0]), ("down", cluster.nodes[1]))

    def test_a_closed_raft_port(self) -> None:
        cluster = self.made()
        last = cluster.nodes[2]
        line = SlowLink(last.raft_addr, 1000)
        self.addCleanup(line.close)
        last.flags += ["--raft-advertise", line.addr]
        cluster.start()
        self.finds()
        line.close()
        self.assertIn(f"raft port {line.addr}", self.finds(("port", last), ("port", last)))

    def test_a_closed_client_port_is_told_from_a_dead_node(self) -> None:
        last = self.made().start().nodes[2]
        last.kill("supervisor", signal.SIGSTOP)
        last.kill("gateway")
        self.finds(("port", last))
        last.crash()
        self.finds(("down", last))
        self.asked = last.addr
        self.finds(("down", None))

    def test_an_older_release(self) -> None:
        cluster = self.made()
        old = cluster.nodes[0]
        old.draxd = os.path.join(os.environ["DRAX_RELEASED"], "draxd")
        cluster.start()
        self.assertIn(old.call("ping")["version"], self.finds(("release", old)))
        old.draxd = cluster.nodes[1].draxd
        old.restart()
        self.finds()

    def test_two_homes_of_three_are_lost(self) -> None:
        cluster = self.made(keys=True)
        left, *lost = cluster.nodes
        left.home += " it's $HOME"
        for node in cluster.nodes:
            node.peers = cluster.addrs()
            node.start(wait=False)
        cluster.voters_wait(3)
        self.writes()
        for node in lost:
            node.crash()
            node.wipe()
        start_identified(lost[0])  # as its service manager would
        wait_until(lambda: not left.status()["leader"], 30, "no leader")
        said = cli_run("doctor", endpoints=lost[0].home)[1].decode()
        self.assertIn(f"rescue: {left.addr}: ", said)
        left.stop()
        lost[0].stop()
        commands = "\n".join(line for line in said.splitlines() if line.startswith(" "))
        variables = environment({"PATH": f"{BIN}:{os.environ['PATH']}"})
        subprocess.run(["sh", "-c", commands], env=variables, check=True, timeout=120)
        for node in cluster.nodes:
            node.start()
        cluster.voters_wait(3)
        self.assertEqual(len(lost[1].call("list", "")["pairs"]), 12)
        self.asked = left.home
        self.finds()

    def test_changes_are_advised_only_with_a_quorum(self) -> None:
        cluster = self.made(4).start()
        first, second, third, last = cluster.nodes
        cli("backup", first.base, endpoints=first.addr)
        first.call("put", ".drax/backup", "malformed")
        last.crash()
        said = self.finds(("down", last), ("voters", None), ("backup", None))
        self.assertEqual(re.findall(r"drax-cli (\w+)", said), ["member", "member", "backup"])
        third.crash()
        wait_until(lambda: not any(n.status()["leader"] for n in (first, second)), 30, "no leader")
        said = cli_run("doctor", endpoints=self.asked)[1].decode()
        for kind in "majority", "down", "voters", "backup", "rescue":
            self.assertRegex(said, f"(?m)^{kind}: ")
        # The commands of the rescue work on the files of a stopped node.
        self.assertEqual(set(re.findall(r"drax-cli (\w+)", said)), {"snapshot"})

    def test_the_rescue_begins_with_the_newest_log(self) -> None:
        cluster = self.made(4).start()
        behind, ahead, *lost = cluster.nodes
        behind.stop()
        ahead.call("put", "late", "v")
        for node in lost:
            node.crash()
        wait_until(lambda: not ahead.status()["leader"], 30, "no leader")
        start_identified(behind)
        self.assertIn(
            f"rescue: {ahead.addr}: ".encode(), cli_run("doctor", endpoints=self.asked)[1]
        )
