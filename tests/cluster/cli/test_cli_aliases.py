"""drax-cli accepts typed or pasted input, also in other tools' syntax, or says what to type."""

import json
import shlex
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import CLI, cli_run, environment, ports_find
from typist import Typist


class AsTyped(Typist):
    def test_a_command_keeps_its_flags(self) -> None:
        words = "--timeout 60 --output x -- -h"
        self.prints(f"lock k --ttl 30s echo {words}", words + "\n")
        self.prints(f"elect k me echo {words}", words + "\n")

    def test_the_last_word_is_the_value(self) -> None:
        for value in "-hello", "-5", "--new", "-o", "-----BEGIN X":
            self.typed(f"put k --ttl 10m {shlex.quote(value)}")
            self.assertEqual(self.held(), {"k": value})
        for flag in "-h", "--help":
            self.assertIn("--lease", self.typed(f"put other {flag}")[0])
        self.assertEqual(list(self.held()), ["k"])

    def test_the_name_of_a_file_is_not_stored_in_place_of_its_contents(self) -> None:
        for command in "put k", "cas --create k":
            self.refused(f"{command} @{__file__}", f"use - <{__file__}")
        self.typed(f"put file -- @{__file__}")
        self.typed("put handle @somebody")
        self.assertEqual(self.held(), {"file": f"@{__file__}", "handle": "@somebody"})

    def test_an_unset_variable_deletes_nothing(self) -> None:
        self.fill("a", "/b", "c")
        for line in "rmtree ''", "rmtree /", "del --prefix ''", "del a ''", "kv delete -recurse ''":
            self.refused(line, "rmtree --all")
        self.refused("rmtree a --all", "either DIR or --all")
        self.refused("del --prefix /", "del / --before 0")
        self.prints("del / --before 0", "1\n")
        self.prints("rmtree --all", "2\n")

    def test_endpoints_as_they_are_pasted(self) -> None:
        addr = self.server.addr
        forms = "http://%/", " % ", '"%",', '["tcp://%", "%"]', "\u201c%\u201d", "%; %\r\n"
        for form in *forms, addr.removeprefix("127.0.0.1"):
            self.prints(f"--endpoints {shlex.quote(form.replace('%', addr))} count", "0\n")
        for form, why in (
            ("nonsense", "add its port"),
            ("2380", "name the host"),
            ("::1:2380", "brackets"),
            (f"http://{addr}/v3/kv", "host and port"),
            ("app.drax", "begins with ./"),
        ):
            self.refused(f"--endpoints {form} count", why)


class Aliases(Typist):
    def test_data_dir_is_an_alias_for_home(self) -> None:
        node = self.node()
        node.call("put", "only-in-this-directory", "v")
        node.stop()
        for flag in "--home", "--data-dir":
            file = Path(self.directory(), "saved")
            code, _, err = cli_run("snapshot", "save", str(file), flag, node.home)
            self.assertEqual(code, 0, err)
            self.assertIn(b"only-in-this-directory", file.read_bytes())

    def test_prefixes(self) -> None:
        self.fill("ao", "ap", "app/x", "apple", "aq")
        for line in "get --prefix app", "ls app --prefix", "kv get -recurse app":
            self.prints(line, "app/x\tAPP/X\napple\tAPPLE\n")
        self.prints("count --prefix ap", "3\n")
        self.prints("KEYS 'a?'", "ao\nap\naq\n")
        self.prints("list --start ap --before apple --keys", "ap\napp/x\n")
        self.fill(*(f"ap{number}" for number in range(600)))
        self.prints("del --prefix ap", "603\n")
        self.assertEqual(list(self.held()), ["ao", "aq"])

    def test_a_watch_of_a_prefix(self) -> None:
        self.fill("d/a", "d/ab", "d/b")
        argv = ["timeout", "60", CLI, "--endpoints", self.server.addr, "watch", "--prefix", "d/ab"]
        with subprocess.Popen(argv, env=environment(), stdout=subprocess.PIPE, text=True) as watch:
            assert watch.stdout
            lines = [watch.stdout.readline()]
            self.fill("d/ac", "e", "d/abc/d")
            lines.append(watch.stdout.readline())
            watch.terminate()
        seen = [line.split()[::2] for line in lines]
        self.assertEqual(seen, [["current", "d/ab"], ["put", "d/abc/d"]])

    def test_several_keys(self) -> None:
        self.fill("a", "b", "c")
        self.prints("mget a x c", "a\tA\nc\tC\n", code=1)
        self.prints("get --raw a", "A")
        self.prints("exists a x", "true\nfalse\n", code=1)
        self.typed("rm a x c", code=1)
        self.assertEqual(list(self.held()), ["b"])

    def test_times_to_live(self) -> None:
        self.typed("set k 1")
        self.prints("ttl k", "-1\n")
        self.typed("expire k '1h 30M'")
        self.prints("incrby k -3", "-2\n")
        self.assertAlmostEqual(int(self.typed("ttl k")[0]), 5350, delta=50)
        self.typed("persist k")
        self.prints("ttl k", "-1\n")
        self.assertEqual(self.held(), {"k": "-2"})

    def test_an_increment_keeps_the_deadline_or_the_lease(self) -> None:
        lease = self.c.call("lease_grant", 600000)["lease"]
        self.addCleanup(self.c.call, "lease_revoke", lease)
        puts = [["put", [key, "0", {"ttl_ms": 600000}]] for key in ("hits", "idle")]
        self.c.call("txn", [], [*puts, ["put", ["leased", "0", {"lease": lease}]]], [])
        self.typed("shell", stdin=b"incr hits\n" * 100 + b"decr leased\n")
        gets = [["get", [key]] for key in ("hits", "idle", "leased")]
        hits, idle, leased = self.c.call("txn", [], gets, [])["results"]
        self.assertEqual((hits["value"], hits["ttl_ms"]), (b"100", idle["ttl_ms"]))
        self.assertEqual((leased["value"], leased["lease"]), (b"-1", lease))

    def test_no_increment_is_lost(self) -> None:
        with ThreadPoolExecutor(6) as pool:
            runs = list(pool.map(lambda _: self.typed("shell", stdin=b"incr n\n" * 10), range(6)))
        self.assertEqual(sorted(int(n) for out, _ in runs for n in out.split()), [*range(1, 61)])
        self.refused(f"incr n {2**63 - 1}", "64 bits")
        self.fill("word")
        self.refused("incr word", "not a 64-bit integer")

    def test_more_leases_than_a_page(self) -> None:
        sent = [self.c.send("lease_grant", 600000) for _ in range(1100)]
        leases = sorted(self.c.answer(msgid, 60)["lease"] for msgid in sent)
        listed = self.typed("lease list")[0].splitlines()
        self.assertEqual([int(line.split()[0]) for line in listed], leases)

    def test_all_members(self) -> None:
        cluster = self.cluster(3)
        there = f"--endpoints {cluster.leader().addr}"
        lines = self.typed(f"{there} endpoint status --cluster -w json")[0].splitlines()
        roles = sorted(json.loads(line)["role"] for line in lines)
        self.assertEqual(roles, ["follower", "follower", "leader"])
        cluster.followers()[0].crash()
        self.typed(f"{there} health")
        self.typed(f"{there} health --all --timeout 2s", code=1)

    def test_one_line_says_what_to_type(self) -> None:
        for line, why in (
            ("gte k", "did you mean 'get'"),
            ("pu k v", "did you mean 'put'"),
            ("dl k", "did you mean 'del'"),
            ("member lsit", "did you mean 'member list'"),
            ("get k --prefxi", "did you mean --prefix"),
            ("get k \u2013prefix", "type --prefix"),
            ("get a z", "ls --start a --before z"),
            ("SET k v EX 10", "--ttl"),
            ("setex k 10 v", "--ttl"),
            ("put k two words", "quotes"),
            ("put k", "standard input"),
            ("flushall", "rmtree --all"),
            ("-h localhost get k", "--endpoints"),
            ("--user root:secret get k", "user add"),
            ("kv put -cas -modify-index=5 k v", "cas KEY VALUE"),
            ("defrag", "automatically"),
        ):
            self.refused(line, why)


class Causes(Typist):
    def test_the_raft_port(self) -> None:
        self.refused(f"--endpoints {self.server.raft_addr} --timeout 2s get k", "raft port", 75)

    def test_the_port_of_another_program(self) -> None:
        """Either the call or the connection may time out first."""
        with socket.create_server(("127.0.0.1", 0)) as other:
            addr = f"127.0.0.1:{other.getsockname()[1]}"
            for timeout in "1s", "5s":
                line = f"--endpoints {addr} --timeout {timeout} get k"
                self.refused(line, f"{addr}: cannot connect, although the port is open: no node "
                             "responds there. The node may be stopping", 69)

    def test_a_limit_and_its_flag(self) -> None:
        self.refused("put k -", "--max-request", stdin=bytes(1600000))

    def test_the_part_of_a_transaction(self) -> None:
        self.refused("txn", "else[1]", stdin=b'{"else": [["get", ["k"]], ["put", ["k"]]]}')

    def test_a_silent_peer(self) -> None:
        node = self.node(start=False, peers=[f"http://127.0.0.1:{ports_find(1)[0]}/,"])
        node.start(wait=False)
        said = node.process.line_wait(lambda line: "no answer from --peer" in line, 60)
        self.assertIn("raft port", said)
