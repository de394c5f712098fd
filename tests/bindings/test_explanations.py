"""A node that is not ready gives one reason, whoever runs it and wherever that is read.

In each situation, draxd runs the node first. C, Go and Python then run it with the same settings.
"""

import functools
import re
import shutil
import tempfile
from typing import Any

from browser import browser_open
from harness import DraxTestCase, Node, wait_until
from keyed import cli, key_give
from stranger import HERE, PATIENCE_S, SOURCE, Program, Word, go, libraries, python, run, top
from watched import fetch, http_addr, with_http

WORKER = """
import sys, drax
names = [name.replace("-", "_") for name in sys.argv[1::2]]
with drax.open(shared=True, **dict(zip(names, sys.argv[2::2]))) as db:
    for line in sys.stdin:
        print(db.explain(), flush=True)
"""


@functools.cache
def c_program() -> Word:
    flags = f"-I{SOURCE}/include", f"-L{libraries()}", "-ldrax_node", "-ldrax"
    run("cc", "-Wall", "-Wextra", "-Werror", HERE / "explain.c", "-o", top() / "explain", *flags)
    return top() / "explain"


class Explanations(DraxTestCase):
    browser: Any

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        folder = tempfile.mkdtemp(prefix="drax-test-")
        cls.addClassCleanup(shutil.rmtree, folder, ignore_errors=True)
        cls.browser = browser_open(folder)
        cls.addClassCleanup(cls.browser.quit)

    def draxd_check(self, node: Node, pattern: str) -> str:
        node.start(wait=False).log_wait("serving http")
        logged = re.compile(f"waiting for readiness: ({pattern}): commit=")
        assert node.process
        found = logged.search(node.process.line_wait(logged.search, PATIENCE_S))
        assert found
        reason = found[1]
        self.assertEqual(node.status()["explanation"], reason)
        self.assertIn(f"[-]gateway failed: {reason}\n", fetch(http_addr(node), "/readyz").text)
        self.browser.get(f"http://{http_addr(node)}/")
        shown = f"{reason[0].upper()}{reason[1:]}."
        wait_until(lambda: self.browser.find_element("id", "awaited").text == shown, PATIENCE_S)
        self.browser.get("about:blank")
        node.stop()
        return reason

    def says(self, program: Program, expected: str) -> None:
        def agrees() -> bool:
            program.say("")
            said[:] = [program.line()]
            return said == [expected]

        said: list[str] = []
        try:
            wait_until(agrees, 60)
        except AssertionError:
            self.assertEqual(said, [expected], program.process.args)

    def end(self, program: Program) -> None:
        assert program.process.stdin
        program.process.stdin.close()
        self.assertEqual(program.process.wait(PATIENCE_S), 0)

    def all_agree(self, node: Node, pattern: str) -> None:
        settings = [word.removeprefix("--") for word in node.argv()[1:]]
        node.flags += with_http()["flags"]
        reason = self.draxd_check(node, pattern)
        for command in c_program(), go() / "explain":
            program = Program(self, "", command, *settings)
            self.says(program, reason)
            self.end(program)
        first = Program(self, "", *python(), "-c", WORKER, *settings)
        self.says(first, reason)
        second = Program(self, "", *python(), "-c", WORKER, *settings)
        self.says(second, f"{reason} (the node runs in process {first.process.pid})")
        self.end(first)
        self.says(second, reason)
        self.end(second)

    def test_a_peer_is_silent(self) -> None:
        absent = self.node("absent", start=False)
        node = self.node(start=False, peers=[absent.addr])
        self.all_agree(node, f"waiting: no answer from --peer {absent.addr}: .*")

    def test_a_peer_needs_a_secret(self) -> None:
        key = f"{self.directory()}/key"
        cli("key", "new", key)
        member = key_give(self.node("member", start=False), key).start()
        node = self.node(start=False, peers=[member.addr])
        self.all_agree(node, f"not joining: {member.addr} requires authentication.*")

    def test_the_quorum_is_lost(self) -> None:
        node, other = self.cluster(2).nodes
        other.crash()
        node.stop()
        self.all_agree(node, f"the node knows no leader: .* 2 of 2 voters .*{other.addr}.")

    def test_a_fleet_has_too_few_voters(self) -> None:
        node = self.node()
        node.call("put", "key", "value")
        node.stop()
        node.peers = [node.addr, self.node("absent", start=False).addr]
        node.flags += ["--voters", "3"]
        self.all_agree(node, "the store pauses until more instances join.*")
