"""drax-web on its port: metrics, health checks, access control, and its restart after a crash."""

import base64
import http.client
import json
import os
import random
import signal
import socket
import time
from typing import Any

from harness import DraxTestCase, Node, pid_argv, pid_signal, ports_find, session_pids, wait_until
from keyed import KeyedTestCase, cli, key_give
from watched import api, fetch, http_addr, metrics, with_http


def listing(node: Node, directory: bytes, find: bytes = b"") -> list[bytes]:
    found, after = [], b""
    while True:
        page = api(http_addr(node), "keys", dir=directory, after=after, find=find)
        found += [base64.b64decode(entry["key"]) for entry in page["entries"]]
        if not page["after"]:
            return found
        after = base64.b64decode(page["after"])


def largest(response: Any) -> list[tuple[bytes, int, int]]:
    return [(base64.b64decode(e["name"]), e["keys"], e["bytes"]) for e in response["largest"]]


def figure_wait(node: Node, name: str, value: float) -> None:
    wait_until(lambda: metrics(node).get(name) == value, 30, f"{name} = {value}", 0.1)


def status_wait(node: Node, path: str, status: int) -> None:
    wait_until(lambda: fetch(http_addr(node), path).status == status, 40, f"{path}: {status}", 0.1)


class OneNode(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.node(flags=with_http()["flags"] + ["--http-host", "a.test, B.test"])
        self.c = self.client(self.server)
        self.addr = http_addr(self.server)

    def test_what_clients_do_is_counted(self) -> None:
        for number in range(7):
            self.c.call("put", f"k{number}", "v")
        self.fails("KEY_NOT_FOUND", self.c.call, "get", "none")
        self.fails("UNKNOWN_METHOD", self.c.call, 'no"such\n')
        self.c.call("lock", "l", ttl_ms=600000)
        self.c.send("lock", "l", {"ttl_ms": 600000})
        self.client(self.server).call("watch", "k1")
        for name, value in {
            'requests_total{method="put",code="OK"}': 7,
            'requests_total{method="get",code="KEY_NOT_FOUND"}': 1,
            'request_duration_seconds_bucket{method="put",le="8.192"}': 7,
            'refused_total{reason="unknown_method"}': 1,
            "locks_waiting": 1,
            "watches": 1,
            "keys": 8,
            "server_proposals_pending": 0,
            "server_is_leader": 1,
        }.items():
            figure_wait(self.server, name, value)
        self.assertGreaterEqual(metrics(self.server)["disk_wal_fsync_duration_seconds_count"], 7)

    def test_sums_outlive_an_actor_and_the_node_outlives_web(self) -> None:
        self.c.call("put", "k", "v")
        pids = session_pids(self.server.pid)
        pid_signal(next(pid for pid in pids if pid_argv(pid)[0] == "drax-web"), signal.SIGKILL)
        self.c.call("put", "k", "v")
        self.server.kill("gateway")
        figure_wait(self.server, 'actor_restarts_total{actor="web"}', 1)
        figure_wait(self.server, 'actor_restarts_total{actor="gateway"}', 1)
        figure_wait(self.server, 'requests_total{method="put",code="OK"}', 2)
        self.server.kill()
        self.server.ended_wait(10)

    def test_an_actor_that_hangs_is_seen(self) -> None:
        self.server.kill("supervisor", signal.SIGSTOP)  # it would kill the other
        self.server.kill("storage", signal.SIGSTOP)
        status_wait(self.server, "/livez", 503)
        self.assertRegex(fetch(self.addr, "/livez").text, r"\[-\]storage.*\n\[\+\]raft ok")
        self.assertEqual(metrics(self.server)["server_has_leader"], 1)

    def test_a_copy_that_nothing_confirms_is_old_although_a_leader_is_known(self) -> None:
        def copy() -> Any:
            return json.loads(fetch(self.addr, "/livez").headers["Drax-Copy"])

        wait_until(lambda: not copy()["old"], 30, "a current copy")
        self.server.kill("gateway", signal.SIGSTOP)
        wait_until(lambda: copy()["old"], 30, "an old copy")
        self.assertGreater(copy()["age_ms"], 2500)
        self.assertEqual(metrics(self.server)["server_has_leader"], 1)
        self.server.kill("gateway", signal.SIGCONT)
        wait_until(lambda: not copy()["old"], 30, "a current copy")

    def test_a_change_that_repeats_is_listed_each_time(self) -> None:
        addr = f"127.0.0.1:{ports_find(1)[0]}"
        for _ in range(2):
            self.c.call("member_add", addr, addr, id=7)
            wait_until(lambda: self.last_change() == ("added", addr), 30, "the addition")
            self.c.call("member_remove", 7)
            wait_until(lambda: self.last_change() == ("removed", addr), 30, "the removal")
        for _ in range(2):  # the second report merges the same records again
            report = api(self.addr, "cluster")
            self.assertEqual([each["change"] for each in report["changes"] if each["id"] == 7],
                             ["added", "removed"] * 2)
            time.sleep(0.3)

    def test_a_member_whose_storage_is_down_still_reports_on_its_cluster(self) -> None:
        self.server.kill("supervisor", signal.SIGSTOP)  # it would start another
        self.server.kill("storage")
        wait_until(lambda: self.server.status()["problem"], 60, "the problem")
        report = wait_until(lambda: (now := api(self.addr, "cluster")).get("findings") and now, 30)
        self.assertNotIn("outside", report)
        self.assertIn("storage actor does not respond", str(report["findings"]))

    def test_keys_are_not_told_under_a_strangers_name(self) -> None:
        for host in "localhost:1", "10.1.2.3", "[::1]:80", "a.test", "b.TEST:80":
            self.assertEqual(fetch(self.addr, "/api/keys", Host=host).status, 200, host)
        for host in "c.test", "127.0.0.1.c.test", "localhost.c.test", "a.tes", "":
            for path in "/", "/main.js", "/api/keys", "/api/value?key=k", "/api/cluster":
                self.assertEqual(fetch(self.addr, path, Host=host).status, 421, host)
            for path in "/metrics", "/livez", "/readyz":
                self.assertEqual(fetch(self.addr, path, Host=host).status, 200, path)

    def test_closed_connections_do_not_count_against_the_limit(self) -> None:
        connections = [http.client.HTTPConnection(self.addr, timeout=30) for _ in range(64)]
        for connection in connections:
            self.addCleanup(connection.close)
            connection.request("GET", "/livez")
            connection.getresponse().read()
        for connection in connections:
            connection.close()
        # Any new connection would make libmicrohttpd clean up, so wait without making one.
        (pid,) = [pid for pid in session_pids(self.server.pid) if pid_argv(pid)[:1] == ["drax-web"]]
        wait_until(lambda: len(os.listdir(f"/proc/{pid}/fd")) < 64, 30, "closed sockets", 0.05)
        self.assertEqual(fetch(self.addr, "/livez").status, 200)

    def test_a_lock_is_told_from_a_key_on_a_lease(self) -> None:
        for key in b"\0", b"l", b"l\0", b"l\xff", b"m" * 4096:
            lease = self.c.call("lock", key, ttl_ms=600000)["lease"]
            self.c.call("put", b"k", "v", lease=lease)
            for shown, locked in (key, True), (b"k", False):
                value = api(self.addr, "value", key=shown)
                self.assertEqual((value["lock"], value["lease"]), (locked, lease), key)

    def test_locks_beyond_one_response_are_still_marked(self) -> None:
        names = [b"d/sub/%04d" % number + b"x" * 1000 for number in range(1100)]
        for first in range(0, len(names), 100):
            sent = [self.c.send("lock", name, {"ttl_ms": 600000}) for name in names[first:][:100]]
            for msgid in sent:
                self.c.answer(msgid)
        self.c.call("lock", "d/last", ttl_ms=600000)
        self.c.call("put", "d/plain", "v")
        entries: list[Any] = []
        after = ""
        while after is not None:
            level = api(self.addr, "keys", dir="d/", after=base64.b64decode(after))
            entries, after = entries + level["entries"], level["after"]
        self.assertEqual([entry["lock"] for entry in entries], [True, False, False])
        page = api(self.addr, "locks", dir="d/")
        self.assertTrue(page["more"])
        self.assertIn(len(page["locks"]), range(1, 1001))
        self.assertEqual(api(self.addr, "locks", dir="e/"), {"locks": [], "more": False})
        for directory in "d", "d" * 4096 + "/":
            self.assertEqual(fetch(self.addr, f"/api/locks?dir={directory}").status, 400)

    def test_a_difference_gives_back_both_values(self) -> None:
        chance = random.Random(1)
        values = ["".join(chance.choices("aé€😀", k=300))]
        for _ in range(45):
            letters = list(values[-1])
            for _ in range(chance.choice([0, 1, 1, 3, 20])):
                at = chance.randrange(len(letters))
                added = chance.choices("bè₤😁", k=chance.randrange(4))
                letters[at:at + chance.randrange(4)] = added
            values.append("".join(letters))
        for value in values:
            self.c.call("put", "k", value)
        events = api(self.addr, "history", key="k")["events"]
        self.assertEqual(len(events), len(values))
        for event, old, new in zip(events[1:], values, values[1:]):
            self.assertLessEqual(len(event["parts"]), 26)
            for value, absent in (old, "added"), (new, "removed"):
                rest = value.encode()
                for part in (part for part in event["parts"] if part["kind"] != absent):
                    whole, rest = rest[:part["size"]].decode(), rest[part["size"]:]
                    self.assertTrue(whole.startswith(base64.b64decode(part["head"]).decode()))
                    self.assertTrue(whole.endswith(base64.b64decode(part.get("tail", "")).decode()))
                self.assertEqual(rest, b"")

    def test_only_the_last_changes_of_members_are_kept(self) -> None:
        addrs = [f"127.0.0.1:{port}" for port in ports_find(17)]
        for addr in addrs:
            added = self.c.call("member_add", addr, addr)["id"]
            wait_until(lambda: self.last_change() == ("added", addr), 30, "the addition")
            self.c.call("member_remove", added)
            wait_until(lambda: self.last_change() == ("removed", addr), 30, "the removal")
        changes = self.c.call("cluster_changes")["changes"]
        self.assertEqual([change["addr"] for change in changes[::2]], addrs[1:])
        self.assertEqual({change["reason"] for change in changes[1::2]}, {"a client asked for it"})

    def last_change(self) -> tuple[str, str]:
        last = (self.c.call("cluster_changes")["changes"] or [{}])[-1]
        return last.get("change", ""), last.get("addr", "")

    def test_a_page_of_history_is_bounded(self) -> None:
        for _ in range(60):
            last = self.c.call("put", "k", "v" * 1000)["index"]
        self.c.call("delete", "k")
        page = api(self.addr, "history", key="k")
        self.assertEqual([event["type"] for event in page["events"]], ["put"] * 49 + ["delete"])
        put, _ = api(self.addr, "history", key="k", **{"from": str(last)})["events"]
        self.assertEqual((base64.b64decode(put["head"]), put["size"]), (b"v" * 256, 1000))
        for path in "/api/history", "/api/history?key=k&from=x", "/api/history?key=" + "k" * 4097:
            self.assertEqual(fetch(self.addr, path).status, 400, path[:30])

    def test_it_only_shows(self) -> None:
        for method in "POST", "PUT", "DELETE", "OPTIONS":
            self.assertEqual(fetch(self.addr, "/api/value?key=k", method).status, 405)
        for path in "/identity", "/../identity":
            self.assertEqual(fetch(self.addr, path).status, 404)
        for path in "/api/value", "/api/keys?after=" + "k" * 4097, "/api/keys?find=" + "k" * 4097:
            self.assertEqual(fetch(self.addr, path).status, 400)
        headers = fetch(self.addr, "/", Origin="http://c.test").headers
        self.assertIn("default-src 'none'", headers["Content-Security-Policy"])
        self.assertEqual(headers["X-Content-Type-Options"], "nosniff")
        self.assertNotIn("Access-Control-Allow-Origin", headers)
        self.assertEqual(self.server.stop()[0], 0)

    def test_levels_of_any_keys(self) -> None:
        many = [b"m/%03d/" % number for number in range(450)]
        longest = b"a/" + b"\xff" * 4094
        keys = [b"\0", b".z", b"/", b"/x/y", b"a", b"a!", b"a/", b"a//B", longest, b"a0"]
        keys += [folder + name for folder in many for name in (b"1", b"2")]
        self.c.call("txn", [], [["put", [key, ""]] for key in keys], [])
        for directory, level in {
            b"": [b"\0", b".z", b"/", b"a", b"a!", b"a/", b"a0", b"m/"],
            b"/": [b"/", b"/x/"],
            b"a/": [b"a/", b"a//", longest],
            b"a//": [b"a//B"],
            b"m/": many,
            b"none/": [],
        }.items():
            self.assertEqual(listing(self.server, directory), level)
        self.assertEqual(listing(self.server, b"", b"/b"), [b"a//B"])
        self.assertEqual(listing(self.server, b"m/", b"9/2"), [f + b"2" for f in many[9::10]])
        self.assertEqual(listing(self.server, b"m/", b"m"), [])
        self.assertEqual(listing(self.server, b"", b"\xff" * 4094), [longest])
        self.assertEqual(listing(self.server, b"", "Ⱥ".encode() * 2048), [])  # it grows

    def test_sizes_continue_where_another_request_stopped(self) -> None:
        keys = [b"\0/a/1", b"\0/a/2", b"\0/a/3", b"\0/b", b"other"]
        self.c.call("txn", [], [["put", [key, "12345"]] for key in keys], [])
        whole = api(self.addr, "sizes", dir=b"\0/")
        self.assertEqual(largest(whole), [(b"\0/a/", 3, 30), (b"\0/b", 1, 8)])
        self.assertEqual((whole["keys"], whole["bytes"], whole["next"]), (4, 38, None))
        for done in 1, 2, 3:
            position = {"after": keys[done - 1], "keys": b"%d" % done, "bytes": b"%d0" % done}
            self.assertEqual(api(self.addr, "sizes", dir=b"\0/", **position), whole)
        self.assertEqual(api(self.addr, "sizes", dir="none/")["largest"], [])
        for query in "keys=x", "bytes=-1", "after=" + "k" * 4097, "dir=" + "k" * 4097:
            self.assertEqual(fetch(self.addr, f"/api/sizes?{query}").status, 400, query[:9])
        self.assertEqual(fetch(self.addr, "/api/sizes", Host="c.test").status, 421)


class Starting(DraxTestCase):
    def test_a_port_in_use_is_said(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            node = self.node(start=False, flags=["--http", f"127.0.0.1:{taken.getsockname()[1]}"])
            self.assertEqual(node.start(wait=False).process.wait(60), 69)
        node.process.line_wait(lambda line: "(--http): Address already in use" in line, 10)

    def test_it_answers_under_its_advertised_name(self) -> None:
        node = self.node(start=False, **with_http())
        node.flags += ["--advertise", "node.test:1", "--raft-advertise", node.raft_addr]
        node.start()
        for host, status in ("Node.test:80", 200), ("node.tes", 421), ("a.node.test", 421):
            self.assertEqual(fetch(http_addr(node), "/", Host=host).status, status, host)

    def test_without_a_leader_it_lives_and_is_not_ready(self) -> None:
        first, second = self.cluster(2, each=with_http).nodes
        status_wait(first, "/readyz", 200)
        second.crash()
        status_wait(first, "/readyz", 503)
        self.assertIn("[-]leader", fetch(http_addr(first), "/readyz").text)
        self.assertEqual(fetch(http_addr(first), "/livez").status, 200)
        second.start()
        status_wait(first, "/readyz", 200)


class WithKeys(KeyedTestCase):
    count = 0

    def setUp(self) -> None:
        super().setUp()
        self.first = key_give(self.node(start=False, **with_http()), self.key_file).start()
        for key in "open/a", "secret/a":
            self.first.call("put", key, "v")

    def test_the_page_reads_what_its_user_may(self) -> None:
        addr = http_addr(self.first)

        def statuses() -> list[int]:
            return [fetch(addr, f"/api/value?key={name}/a").status for name in ("open", "secret")]

        self.assertEqual((statuses(), api(addr, "keys")), ([403, 403], {"grants": []}))
        cli("user", "grant", "web", "--read", "open", endpoints=self.first.home)
        self.assertEqual(statuses(), [200, 403])
        self.assertEqual(api(addr, "keys", find="a"), {"grants": ["b3Blbg=="]})
        self.assertEqual(listing(self.first, b"open/"), [b"open/a"])
        cli("user", "revoke", "web", "open", endpoints=self.first.home)
        self.assertEqual(statuses(), [403, 403])
        self.assertEqual(api(addr, "cluster")["members"][0]["status"]["role"], "leader")
        self.assertNotIn(self.folder, fetch(addr, "/api/cluster").text)

    def test_the_report_has_no_field_that_names_users_or_commands(self) -> None:
        report = api(http_addr(self.first), "cluster")
        for status in report["status"], report["members"][0]["status"]:
            self.assertEqual(status.keys() & {"pools", "problem", "warning"}, set())

    def test_history_needs_the_same_grant(self) -> None:
        addr = http_addr(self.first)
        cli("user", "grant", "web", "--read", "open", endpoints=self.first.home)
        for key, status in ("open/a", 200), ("open/b", 200), ("secret/a", 403), ("secret/b", 403):
            self.assertEqual(fetch(addr, f"/api/history?key={key}").status, status, key)

    def test_locks_need_the_same_grant(self) -> None:
        addr = http_addr(self.first)
        for key in "open/job", "open0", "secret/job":
            self.first.call("lock", key, ttl_ms=600000, host="h", pid=7)
        cli("user", "grant", "web", "--read", "open", endpoints=self.first.home)
        (lock,) = api(addr, "locks", dir="open/")["locks"]
        self.assertEqual((base64.b64decode(lock["key"]), lock["holder"]["pid"]), (b"open/job", 7))
        value = api(addr, "value", key="open/job")
        self.assertEqual(value["holder"]["host"], "h")
        self.assertEqual((value["waiters"], value["waiting"]), ([], 0))
        self.assertEqual(fetch(addr, "/api/value?key=secret/job").status, 403)
        for directory in "", "/", "secret/":
            self.assertEqual(api(addr, "locks", dir=directory), {"grants": ["b3Blbg=="]})

    def test_sizes_need_the_same_grant(self) -> None:
        addr = http_addr(self.first)
        self.assertEqual(api(addr, "sizes", dir="open/"), {"grants": []})
        cli("user", "grant", "web", "--read", "open", endpoints=self.first.home)
        self.assertEqual(largest(api(addr, "sizes", dir="open/")), [(b"open/a", 1, 7)])
        for directory in "", "/", "secret/":
            self.assertEqual(api(addr, "sizes", dir=directory), {"grants": ["b3Blbg=="]})

    def test_as_gives_nobody_more(self) -> None:
        client = self.connect(self.user(read=["open"]))
        other = {"as": self.user(admin=True).name}
        self.denied(client, "get", "secret/a", **other)
        self.denied(client, "get", "open/a", **other)
        self.fails("INVALID_ARGUMENT", self.first.call, "txn", [], [["get", ["k", other]]], [])
