"""drax-cli shows who holds locks, counts in one write, and lists one revision."""

import json
import pathlib
import signal
import socket
import subprocess

from harness import CLI, DraxTestCase, Node, environment, wait_until
from typist import Typist

PATIENCE_S = 60
LONG_MS = 600000


def started(test: DraxTestCase, node: Node, *words: str) -> subprocess.Popen[str]:
    process = subprocess.Popen(
        [CLI, "--timeout", f"{PATIENCE_S}s", *words],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=environment({"DRAX_ENDPOINTS": node.addr}),
    )
    test.addCleanup(process.__exit__, None, None, None)
    test.addCleanup(process.kill)
    return process


def first_line(process: subprocess.Popen[str]) -> str:
    assert process.stdout
    return process.stdout.readline()


class Locks(Typist):
    def lines(self, line: str) -> list[list[str]]:
        return [each.split("\t") for each in self.typed(line)[0].splitlines()]

    def test_holders_and_waiters_are_listed_by_key(self) -> None:
        self.prints("locks", "")
        holder = started(self, self.server, "lock", "job/b")
        token = first_line(holder).strip()
        other = self.c.call("lock", "job/a", ttl_ms=LONG_MS, host="a\tb")["token"]
        self.addCleanup(self.c.call, "lease_revoke", other)
        waiter = started(self, self.server, "lock", "job/b", "--", "true")
        wait_until(lambda: len(self.lines("locks job/")) == 3, PATIENCE_S, "the waiter")
        listed, host = self.lines("locks"), socket.gethostname()
        self.assertTrue(all(int(line.pop(4)) < PATIENCE_S for line in listed))
        wanted = [
            ["job/a", "holds", "a\\tb", "-", "-", str(other)],
            ["job/b", "holds", host, str(holder.pid), "-", token],
            ["job/b", "waits", host, str(waiter.pid), "-", "-"],
        ]
        self.assertEqual(listed, wanted)
        self.prints("locks other", "")
        lock = json.loads(self.typed("locks job/b --stale -o json")[0])
        self.assertEqual((lock["holder"]["pid"], lock["waiting"]), (holder.pid, 1))
        self.typed(f"lease revoke {token}")
        self.assertEqual(waiter.wait(PATIENCE_S), 0)

    def test_more_locks_than_a_page(self) -> None:
        node, keys = self.node(), [f"{at:04}" + "k" * 4000 for at in range(300)]
        client = self.client(node)
        for msgid in [client.send("lock", key, {"ttl_ms": LONG_MS}) for key in reversed(keys)]:
            client.answer(msgid, PATIENCE_S)
        self.assertTrue(client.call("lock_list", "", "")["more"])
        out = started(self, node, "locks").communicate(timeout=PATIENCE_S)[0]
        self.assertEqual([line.split("\t")[0] for line in out.splitlines()], keys)

    def test_the_lease_outlasts_the_time_that_a_command_has_to_stop(self) -> None:
        command = ("--", "sh", "-c", "echo $DRAX_LOCK_TOKEN; exec cat")
        cases = ("60s", command, 65500), ("8s", command, 12500), ("60s", (), 60000)
        for ttl, words, wanted_ms in cases:
            process = started(self, self.server, "lock", "k", "--ttl", ttl, *words)
            lease = int(first_line(process))
            self.assertEqual(self.c.call("lease_keepalive", lease)["ttl_ms"], wanted_ms)
            process.terminate()
            process.wait(PATIENCE_S)

    def test_a_lock_leaves_data_alone(self) -> None:
        self.fill("data")
        self.typed("put session x --ttl 1h")
        self.refused("elect data ann -- true", "another key", code=1)
        self.refused("lock session -- true", "another key", code=1)
        self.assertIn('"data"', self.typed(f"lock data -- {CLI} export")[0])
        self.assertEqual(self.held(), {"data": "DATA", "session": "x"})

    def test_a_counter_gets_a_ttl_only_if_it_has_none(self) -> None:
        self.prints("incr n", "1\n")
        self.prints("decr n 3 --ttl 10m", "-2\n")
        self.prints("incr n --ttl 1s", "-1\n")
        self.assertGreater(int(self.typed("ttl n")[0]), 500)


class Listings(DraxTestCase):
    def filled(self, pages: int) -> Node:
        node = self.node()
        for at in range(pages):
            node.call("put", f"d/m{at}", "x" * 1000000)
        for key in "d/a", "d/z":
            node.call("put", key, "old")
        return node

    def paused(self, node: Node) -> subprocess.Popen[str]:
        """A listing that waits to print the rest of its first page."""
        process = started(self, node, "ls", "d")
        self.assertEqual(first_line(process), "d/a\told\n")
        return process

    def test_a_listing_shows_one_revision_or_fails(self) -> None:
        node = self.filled(3)
        process = self.paused(node)
        node.call("put", "d/z", "new")
        self.assertTrue(process.communicate(timeout=PATIENCE_S)[0].endswith("d/z\told\n"))

        process = self.paused(node)
        node.restart()
        out, error = process.communicate(timeout=PATIENCE_S)
        self.assertEqual((process.returncode, "d/z" in out), (1, False))
        self.assertIn("COMPACTED", error)

    def stopped_export(self, node: Node, path: pathlib.Path) -> subprocess.Popen[str]:
        """An export that is stopped within the first half of its 12 MB."""
        part = path.with_suffix(".part")
        for _ in range(20):
            process = started(self, node, "export", "d", str(path))
            wait_until(
                lambda: size_of(part) or process.poll() is not None, PATIENCE_S, interval=0.001
            )
            process.send_signal(signal.SIGSTOP)
            if 0 < size_of(part) < 6000000:
                return process
            process.send_signal(signal.SIGCONT)
            process.wait(PATIENCE_S)
        self.fail("every export was too fast")

    def test_an_export_to_a_file_starts_again(self) -> None:
        node, path = self.filled(12), pathlib.Path(self.directory(), "export")
        process = self.stopped_export(node, path)
        node.restart()
        node.call("txn", [], [["put", [key, "new"]] for key in ("d/a", "d/z")], [])
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(PATIENCE_S), 0)
        values = [json.loads(line)["value"] for line in path.read_text().splitlines()]
        self.assertEqual((len(values), values[0], values[-1]), (14, "new", "new"))


def size_of(path: pathlib.Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
