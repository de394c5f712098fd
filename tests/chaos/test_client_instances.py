"""Programs in Python and Go, and drax-cli, at an instance for which the cluster has no room."""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from typing import Any

import network
from crowd import Busy, Crowd
from fleet import HERE, MEMBERS_MAX, PORT, Connection, go_build
from harness import BIN, DraxTestCase, cli_run
from wire import RpcError

PROMPT = sys.executable, f"{HERE}/instance/prompt.py"


class CrowdTestCase(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        network.enter()
        self.crowd = self.enterContext(contextlib.closing(Crowd(0)))

    def go_start(self, count: int, listens: bool = False) -> list[Connection]:
        """Returns a client of each application, once those serve."""
        program = self.crowd.folder / "go"
        if not program.exists():
            go_build(program)
        paths = [self.crowd.folder / f"{len(self.crowd.all) + at}.socket" for at in range(count)]
        for path in paths:
            listener = [f"listen={Busy(self.crowd.folder, len(self.crowd.all)).addr}"]
            self.crowd.start(1, [str(program), str(path), *(listener if listens else [])])
        self.crowd.wait(lambda: all(path.exists() for path in paths), "the programs in Go")
        return [self.enterContext(Connection(path)) for path in paths]

    def go_check(self, program: Connection) -> None:
        names = (f"go/{number}.lock" for number in itertools.count())

        def served() -> bool:
            try:
                program.call("lock", next(names), timeout=60)
                program.call("fenced_put", "fenced", "x", timeout=60)
                return bool(program.call("get", "fenced", timeout=60)["value"] == b"x")
            except RpcError as error:  # the program gives a call only 2 s, and its lock 3 s
                print(error)
                return False

        self.assertEqual(self.crowd.running[-1].status()["standing"], "client")
        self.assertEqual(program.call("status", timeout=60)["members"], MEMBERS_MAX)
        self.crowd.wait(served, "the calls in Go")


class OwnTransport(CrowdTestCase):
    def test_go_reaches_the_members_with_its_dialer_and_drax_cli_says_that_it_cannot(self) -> None:
        self.go_start(MEMBERS_MAX, listens=True)
        self.go_check(*self.go_start(1, listens=True))
        home = str(self.crowd.running[-1].home)
        code, _, error = cli_run("--endpoints", home, "--timeout", "3s", "get", "fenced")
        self.assertNotEqual(code, 0)
        self.assertIn("Its program carries the connections", error)


class ClientInstances(CrowdTestCase):
    def ask(self, instance: Busy, line: str) -> Any:
        before = len(instance.said("answer"))
        assert instance.process.stdin
        instance.process.stdin.write(f"{line}\n".encode())
        answers = self.crowd.wait(lambda: instance.said("answer")[before:], line, 0.02)
        return json.loads(" ".join(answers[0]))

    def standing_wait(self, instance: Busy, standings: Sequence[str]) -> None:
        self.crowd.wait(lambda: instance.status()["standing"] in standings, f"{standings}")

    def news_check(self, instance: Busy, member: Busy, news: str) -> None:
        """The program's lock, watch and cache still work, and so do its calls."""
        member.cli("put", f"news/{news}", "x")
        self.assertEqual(self.ask(instance, "next(watch).key"), f"news/{news}")
        self.crowd.wait(lambda: self.ask(instance, f"cache.get('news/{news}')") == "x", "the cache")
        self.assertIsInstance(self.ask(instance, f"db.put('{news}', 'y', fence=lock)"), int)
        self.assertEqual(self.ask(instance, f"db.get('{news}')"), "y")
        self.assertEqual(self.ask(instance, "db.get('first', stale=True)"), "x")

    def tools_check(self, instance: Busy, leader: Busy) -> None:
        member = instance.status()["client_of"]["member"]
        self.assertIn(f"client instance that uses the member {member},",
                      self.ask(instance, "db.explain()"))
        self.assertIn(f'drax_client_instance{{member="{member}"}} 1',
                      self.ask(instance, "db.metrics()"))
        _, printed, note = cli_run("--endpoints", str(instance.home), "-o", "json", "doctor")
        self.assertIn(f"client instance that uses the member {member}", note)
        kinds = {json.loads(line)["finding"] for line in printed.splitlines()}
        self.assertTrue(kinds.isdisjoint({"client", "joining", "problem", "down"}), printed)
        self.assertEqual(instance.cli("leader"), leader.cli("leader"))
        self.assertEqual(len(instance.cli("status", "--all")), MEMBERS_MAX)
        self.assertEqual(instance.cli("health"), [{"health": "healthy"}])
        instance.cli("snapshot", "save", f"{self.crowd.folder}/backup")

    def outsider_check(self, instance: Busy, leader: Busy) -> None:
        """It learns the members, or else tries the next address of the name."""
        user = f"{self.crowd.folder}/user.drax"
        instance.cli("user", "add", "outsider", "--read", "first", "--file", user)
        self.crowd.publish(self.crowd.running, others={"two.test": [instance, leader]})
        for endpoint, discovery in [(instance.addr, "on"), *[(f"two.test:{PORT}", "off")] * 4]:
            words = "--endpoints", f"{user},{endpoint}", "--timeout", "60s", "get", "first"
            printed = subprocess.check_output(self.crowd.resolving([f"{BIN}/drax-cli", *words]),
                                              env=os.environ | {"DRAX_DISCOVERY": discovery})
            self.assertEqual(printed.strip(), b"x")
        error = cli_run("--endpoints", f"{user},{instance.addr}", "--timeout", "60s",
                        "put", "first", "y")[2]
        self.assertIn("PERMISSION_DENIED", error)  # and not an unknown outcome

    def unreadable_secret_check(self, instance: Busy) -> None:
        """A program may have dropped its rights. Its node still has the secret."""
        secret = self.crowd.folder / "drax.key"
        hidden = secret.rename(self.crowd.folder / "hidden.key")
        self.assertIsInstance(self.ask(instance, "db.put('third', 'x')"), int)
        error = cli_run("--endpoints", str(instance.home), "--timeout", "3s", "get", "first")[2]
        self.assertRegex(error, "calls need its cluster secret: .*drax.key")
        hidden.rename(secret)

    def shared_check(self) -> None:
        """The node's process uses asyncio. Another one reaches the node through its socket."""
        self.crowd.environment["DRAX_DISCOVERY"] = "off"
        (first,) = self.crowd.start(1, PROMPT)
        self.ask(first, "run := asyncio.new_event_loop().run_until_complete")
        self.ask(first, "db := run(drax.aio.open(shared=True, **settings).__aenter__())")
        self.assertEqual(first.status()["standing"], "client")
        self.assertEqual(self.ask(first, "run(db.incr('visits'))"), 1)
        lines = b"drax.open(shared=True, **settings).incr('visits')\n"
        second = subprocess.run(first.process.args, input=lines, env=self.crowd.environment,
                                stdout=subprocess.PIPE, check=True, timeout=120)
        self.assertEqual(second.stdout, b"answer 2\n")

    def test_a_program_need_not_know_which_kind_its_instance_is(self) -> None:
        self.crowd.served_wait(self.crowd.start(MEMBERS_MAX))
        members = self.crowd.settled_wait(MEMBERS_MAX)
        (leader,) = members["leader"]
        leader.cli("put", "first", "x")
        (python,) = self.crowd.start(1, PROMPT)
        self.ask(python, "db := drax.open(timeout=60, **settings)")
        self.assertEqual(python.status()["standing"], "client")
        self.unreadable_secret_check(python)
        self.assertTrue(self.ask(python, "(lock := db.lock('job', ttl=600)).acquire()"))
        revision = self.ask(python, "db.put('second', 'x')")
        self.ask(python, f"watch := iter(db.watch('news/', since={revision + 1}))")
        self.ask(python, "cache := db.cache('news')")
        self.news_check(python, leader, "as_a_client")
        self.tools_check(python, leader)
        self.outsider_check(python, leader)

        self.crowd.stop(members["spare"][:1])
        self.standing_wait(python, ["spare"])
        self.assertIn('drax_client_instance 0', self.ask(python, "db.metrics()"))
        self.news_check(python, leader, "as_a_member")

        (successor,) = self.crowd.start(1)
        self.crowd.served_wait([successor])
        python.process.send_signal(signal.SIGSTOP)  # the leader removes a silent spare
        self.standing_wait(successor, ["spare"])
        python.process.send_signal(signal.SIGCONT)
        self.standing_wait(python, ["client"])
        self.news_check(python, leader, "as_a_former_member")

        self.shared_check()
        self.go_check(*self.go_start(1))
