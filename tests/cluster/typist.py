"""Helpers for tests of drax-cli that give a command as the line that a user types."""

import shlex

from harness import EmptyServerTestCase, Node, cli_run
from wire import key_bytes


class Typist(EmptyServerTestCase):
    server: Node

    def typed(self, line: str, code: int = 0, stdin: bytes = b"") -> tuple[str, str]:
        """Standard output and error of a command that ends with `code`."""
        ended, out, err = cli_run(*shlex.split(line), endpoints=self.server.addr, stdin=stdin)
        self.assertEqual(ended, code, (line, out, err))
        return out.decode(), err

    def prints(self, line: str, wanted: str, code: int = 0) -> None:
        self.assertEqual(self.typed(line, code)[0], wanted, line)

    def refused(self, line: str, why: str, code: int = 64, stdin: bytes = b"") -> None:
        """The command must fail with a one-line message, and change nothing."""
        before = self.held()
        said = self.typed(line, code, stdin)[1]
        self.assertIn(why, said)
        self.assertEqual((said.count("\n"), self.held()), (1, before), said)

    def held(self) -> dict[str, str]:
        pairs = self.c.call("range", "", "")["pairs"]
        return {key_bytes(pair["key"]).decode(): pair["value"].decode() for pair in pairs}

    def fill(self, *keys: str) -> None:
        for msgid in [self.c.send("put", key, key.upper()) for key in keys]:
            self.c.answer(msgid, 60)
