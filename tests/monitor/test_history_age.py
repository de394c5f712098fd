"""--history-age on real nodes: what it keeps, what limits it, and how that is reported."""

import json
import os

from harness import DraxTestCase, Node, cli_run, pid_argv, ports_find, session_pids, wait_until
from watched import metrics, with_http

MIB = 1 << 20


def history_first(node: Node) -> int:
    return int(node.call("history", "none")["first"])


def overwrite(node: Node, mib: int) -> int:
    """Replaces one key again and again. Returns the revision of the first put."""
    revisions = [node.call("put", "k", os.urandom(MIB // 2))["index"] for _ in range(2 * mib)]
    return int(revisions[0])


def doctor_text(node: Node) -> str:
    """The text of the finding `history`, or "" if there is none."""
    _, out, _ = cli_run("-o", "json", "doctor", endpoints=node.addr)
    findings = map(json.loads, out.splitlines())
    return "".join(finding["text"] for finding in findings if finding["finding"] == "history")


class HistoryAge(DraxTestCase):
    def start(self, *flags: str) -> Node:
        node: Node = self.node(flags=[*with_http()["flags"], "--history-previous=on", *flags])
        return node

    def metric_wait(self, node: Node, name: str, least: float, most: float) -> None:
        wait_until(lambda: least <= metrics(node).get(name, -1) <= most, 60,
                   f"{name} between {least} and {most}", interval=0.1)

    def test_with_etcd_young_history_outlasts_the_default_size(self) -> None:
        # The quota lowers the default size to an eighth of it.
        node = self.start(f"--etcd=127.0.0.1:{ports_find(1)[0]}", "--quota=256MiB")
        flags = {word for pid in session_pids(node.pid) for word in pid_argv(pid)}
        self.assertIn("--history-age", flags)
        self.assertNotIn("--history-size", flags)  # the actors would take it as an upper bound
        oldest = overwrite(node, 48)
        for _ in "before a restart", "after it":
            self.metric_wait(node, "history_size_bytes", 47 * MIB, 100 * MIB)
            self.metric_wait(node, "history_age_seconds", 2, 600)
            self.assertEqual(node.call("get", "k", revision=oldest)["index"], oldest)
            self.assertEqual(metrics(node)["history_short"], 0)
            node.restart()

    def test_an_explicit_size_is_an_upper_bound(self) -> None:
        node = self.start("--history-age=10m", "--history-size=4MiB")
        oldest = overwrite(node, 16)
        wait_until(lambda: history_first(node) > oldest + 16, 60, "a shorter history")
        self.metric_wait(node, "history_size_bytes", 1, 6 * MIB)
        self.fails("COMPACTED", node.call, "get", "k", revision=oldest)
        self.assertEqual(metrics(node)["history_short"], 0)

    def test_a_quota_shortens_the_history_and_refuses_no_write(self) -> None:
        node = self.start("--history-age=10m", "--quota=64MiB")
        oldest = overwrite(node, 128)
        self.metric_wait(node, "history_short", 1, 1)
        self.fails("COMPACTED", node.call, "get", "k", revision=oldest)
        self.assertIn("Raise --quota", doctor_text(node))

        node.flags.append("--quota=1GiB")
        oldest = overwrite(node.restart(), 48)
        self.metric_wait(node, "history_size_bytes", 47 * MIB, 200 * MIB)
        self.assertEqual(node.call("get", "k", revision=oldest)["index"], oldest)
        self.assertEqual(doctor_text(node), "")

    def test_an_idle_node_trims_old_history_to_the_default_size(self) -> None:
        node = self.start("--history-age=4s")
        oldest = overwrite(node, 96)
        # Reading the metrics sends no request to the node.
        self.metric_wait(node, "history_age_seconds", 5, 600)
        self.metric_wait(node, "history_size_bytes", 60 * MIB, 70 * MIB)
        self.assertGreater(history_first(node), oldest + 32)
