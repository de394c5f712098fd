"""What an operator sees of a fleet with spares, and how its checks behave as the members change."""

import concurrent.futures
import json
import os
import signal
import subprocess
import threading
from pathlib import Path

from harness import BIN, DraxTestCase, Node, cli_run, environment, wait_until
from watched import fetch, fleet_start, http_addr, metrics, spares_wait, start_identified

RESTART = Path(__file__).resolve().parents[2] / "packaging/restart"


def said(node: Node, *words: str) -> tuple[int, str, str]:
    code, out, err = cli_run(*words, endpoints=node.addr)
    return code, out.decode(), err


def is_ready(node: Node) -> bool:
    return fetch(http_addr(node), "/readyz").status == 200


class Fleet(DraxTestCase):
    def test_spares_are_shown_beside_unchanged_tables(self) -> None:
        fleet = fleet_start(self, 5)
        spares = spares_wait(fleet)
        notes = ["drax-cli: voters: 3 wanted, 3 responding"]
        notes += [f"drax-cli: learner {n.status()['node']} at {n.addr}: spare" for n in spares]

        def table(*words: str) -> list[list[str]]:
            """On a busy machine, a spare may fall behind for a moment."""
            code, out, err = said(spares[0], *words)
            complete = code == 0 and sorted(err.splitlines()) == sorted(notes)
            return [line.replace("*", "").split() for line in out.splitlines()] if complete else []

        rows = wait_until(lambda: table("member", "list"), 30, "the notes of member list")
        self.assertEqual(sorted(row[1] for row in rows), ["learner"] * 2 + ["voter"] * 3)
        self.assertEqual({len(row) for row in rows}, {4})
        rows = wait_until(lambda: table("-o", "table", "status"), 30, "the notes of status")
        self.assertEqual([len(row) for row in rows], [10] + [9] * 5)
        self.assertIn("\nvoters\t3\n", said(spares[0], "status")[1])
        wait_until(lambda: said(fleet.leader(), "status")[1].count("\tspare\n") == 2, 30, "status")

        def gauges(name: str) -> dict[Node, float]:
            values = {node: metrics(node)[f"server_{name}"] for node in fleet.nodes}
            return {node: value for node, value in values.items() if value}

        wait_until(lambda: gauges("spares") == {fleet.leader(): 2}, 30, "the metric of spares")
        self.assertEqual(gauges("is_learner"), dict.fromkeys(spares, 1))
        self.assertEqual(gauges("voters_wanted"), dict.fromkeys(fleet.nodes, 3))
        self.assertEqual(said(spares[0], "health", "--all")[0], 0)

    def test_doctor_reports_a_voter_that_no_spare_replaces(self) -> None:
        fleet = fleet_start(self, 3)
        fleet.followers()[0].crash()
        code, out, _ = said(fleet.leader(), "doctor")
        self.assertEqual(code, 1)
        self.assertIn("voters: only 2 of the 3 wanted voters respond", out)
        self.assertNotIn("member remove", out)

    def test_doctor_says_how_many_nodes_a_new_fleet_needs(self) -> None:
        absent = self.node("absent", start=False)
        node = self.node(start=False, flags=["--voters", "3"])
        node.peers = [node.addr, absent.addr, self.node("third", start=False).addr]
        start_identified(node)
        self.assertIn("A new fleet needs at least 3 nodes", said(node, "doctor")[1])

    def test_a_second_cluster_among_the_peers_is_reported(self) -> None:
        fleet = fleet_start(self, 3)
        node, other = fleet.followers()[0], self.node("other")
        node.peers = [*node.peers, other.addr]
        node.restart()
        wait_until(lambda: metrics(node)["server_has_problem"], 30, "the problem")
        out = said(fleet.leader(), "doctor")[1]
        self.assertRegex(out, f"problem: {node.addr}: .* cluster {other.status()['cluster']}")

    def test_a_voter_that_was_removed_while_it_was_down_keeps_its_data(self) -> None:
        fleet = fleet_start(self, 4)
        spares = spares_wait(fleet)
        node = next(node for node in fleet.followers() if node not in spares)
        node.crash()
        spares_wait(fleet)
        node.peers = [self.node("absent", start=False).addr]  # so that it cannot return
        node.start(wait=False).log_wait("was removed from its cluster")
        out = said(node, "doctor")[1]
        self.assertIn("asking to be added again", out)
        self.assertNotIn("empty", out)
        self.assertEqual(metrics(node)["server_is_learner"], 1)

    def test_doctor_sees_a_lost_quorum_through_an_outdated_node(self) -> None:
        fleet = fleet_start(self, 5)
        outdated, heir = spares_wait(fleet)
        outdated.crash()
        replaced = next(node for node in fleet.followers() if node not in (outdated, heir))
        replaced.crash()
        wait_until(lambda: heir.status()["role"] != "learner", 30, "the promotion")
        survivor = next(n for n in fleet.nodes if n not in (outdated, heir, replaced))
        for node in fleet.nodes:
            if node not in (outdated, replaced, survivor):
                node.crash()
        wait_until(lambda: not survivor.status()["leader"], 30, "the loss of the leader")
        for node in outdated, replaced:
            start_identified(node)
        self.assertIn("majority: ", said(survivor, "doctor")[1])
        self.assertIn("majority: ", said(outdated, "doctor")[1])

    def test_a_healthy_cluster_is_not_shown_with_the_members_of_a_deposed_leader(self) -> None:
        fleet = fleet_start(self, 3)
        deposed, others = fleet.leader(), fleet.followers()
        client = self.client(deposed)
        removed, before = others[0].status()["node"], client.call("status")["members_index"]
        # The leader soon steps down, so nothing slow may come before the request.
        for node in others:
            node.kill("raft", signal.SIGSTOP)
        client.send("member_remove", removed, {"force": True})
        for node in others:
            node.crash()
        wait_until(lambda: deposed.status()["members_index"] > before, 30, "the removal's entry")
        wait_until(lambda: not deposed.status()["leader"], 30, "the loss of the leader")
        deposed.kill("supervisor", signal.SIGSTOP)
        deposed.kill("raft", signal.SIGSTOP)
        self.addCleanup(deposed.crash)
        for node in others:
            node.start(wait=False)
        wait_until(lambda: others[1].status(60)["leader"], 30, "a new leader")
        self.assertEqual(len(json.loads(said(others[1], "-o", "json", "status")[1])["members"]), 3)

    def test_the_others_stay_ready_while_a_removed_node_returns(self) -> None:
        fleet = fleet_start(self, 5)
        spares = spares_wait(fleet)
        removed = next(node for node in fleet.followers() if node not in spares)
        others = [node for node in fleet.nodes if node is not removed]
        wait_until(lambda: all(map(is_ready, fleet.nodes)), 30, "all nodes are ready")
        over = threading.Event()

        def watch() -> None:
            while not over.wait(0.02):
                for node in others:
                    answer = fetch(http_addr(node), "/readyz")
                    self.assertEqual(answer.status, 200, answer.text)
                self.assertEqual(said(spares[0], "health"), (0, "healthy\n", ""))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            watching = pool.submit(watch)
            try:
                code, _, err = said(spares[0], "member", "remove", removed.addr)
                self.assertEqual(code, 0)
                self.assertIn("joins again unless it is stopped", err)
                removed.log_wait("no longer stepping aside")
                self.assertIn(removed, spares_wait(fleet))
            finally:
                over.set()
            watching.result()
        wait_until(lambda: is_ready(removed), 30, "the removed node is ready")
        removed.call("put", "k", "v")
        self.assertEqual(removed.call("get", "k")["value"], b"v")
        self.assertIsNone(removed.status()["problem"])
        self.assertFalse(removed.log_has("empty data directory"))

    def test_the_package_restarts_a_voter_and_a_spare(self) -> None:
        fleet = fleet_start(self, 4, lambda _: {"flags": ["--stop-wait", "25s"]})
        node = fleet.leader()
        top = Path(self.directory())
        systemctl = "touch asked; while [ -e asked ]; do sleep 0.1; done"
        for name, script in {"draxd": f"echo {node.home}", "systemctl": systemctl}.items():
            (top / name).write_text(f"#!/bin/sh\n{script}\n")
            (top / name).chmod(0o755)
        variables = environment({"PATH": f"{top}:{BIN}:{os.environ['PATH']}"})
        for _ in "voter", "spare":
            with subprocess.Popen([RESTART], cwd=top, env=variables) as script_run:
                wait_until((top / "asked").exists, 60, "the request to restart")
                node.restart()
                (top / "asked").unlink()
                self.assertEqual(script_run.wait(120), 0)
            self.assertEqual(spares_wait(fleet), [node])
