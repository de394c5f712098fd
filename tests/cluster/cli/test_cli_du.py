"""drax-cli du, and the option `sizes` on which it is built."""

import base64
import collections
import json
import random
import re
from typing import Any

from cli.test_cli_looks import HOSTILE, Terminal
from harness import CLI, cli_run
from keyed import KeyedTestCase, cli
from typist import Typist


def model(pairs: dict[bytes, bytes], prefix: bytes, depth: int) -> list[tuple[bytes, int, int]]:
    """(name, keys, bytes) of every entry, in the order of du."""
    sizes = collections.defaultdict(list)
    subdirectory = re.compile((re.escape(prefix) or b".") + b"([^/]*/){%d}" % depth, re.S)
    for key, value in pairs.items():
        if key.startswith(prefix):
            found = subdirectory.match(key)
            sizes[found[0] if found else key].append(len(key) + len(value))
    entries = [(name, len(each), sum(each)) for name, each in sizes.items()]
    return sorted(entries, key=lambda entry: (-entry[2], entry[0]))


def name_bytes(name: str | dict[str, str]) -> bytes:
    return name.encode() if isinstance(name, str) else base64.b64decode(name["base64"])


class Sizes(Typist):
    def store(self, pairs: dict[bytes, bytes]) -> None:
        puts = [["put", list(pair)] for pair in pairs.items()]
        for first in range(0, len(puts), 500):
            self.c.call("txn", [], puts[first : first + 500], [])

    def test_the_resources_of_kubernetes(self) -> None:
        self.prints("du", "0\t0\t(total)\n")
        self.store({b"/registry/pods/a/%d" % n: b"p" * (8000 - 18) for n in range(3)})
        self.store({b"/registry/secrets/a/1": b"s" * 79, b"/registry/health": b"", b"k": b""})
        self.prints("du", "24117\t6\t(total)\n24116\t5\t/registry/\n1\t1\tk\n")
        self.server.restart()  # moves the large values to the value log
        self.prints(
            "du /registry --limit 1",
            "24116\t5\t(total)\n24000\t3\t/registry/pods/\n116\t2\t(2 more)\n",
        )
        self.assertEqual(
            Terminal(self, CLI, "du", "/registry/", "--stale").shown().splitlines(),
            [
                "SIZE     KEYS  NAME",
                "24.1 kB  5     (total)",
                "24 kB    3     /registry/pods/",
                "100 B    1     /registry/secrets/",
                "16 B     1     /registry/health",
            ],
        )

    def test_any_keys_over_many_pages(self) -> None:
        chance = random.Random(1)
        letters = [b"/", b"/", b"a", b"a", b"b", b".", b"0", b"\0", b"\xff"]
        keys = [b"".join(chance.choices(letters, k=chance.randint(1, 9))) for _ in range(9000)]
        pairs = {key: b"v" * chance.randrange(20) for key in [*keys, b"a/" + b"\xff" * 4094]}
        self.store(pairs)
        prefixes = {"": b"", "/": b"", "a": b"a/", "//": b"//", "/a/": b"/a/"}
        for directory, prefix in prefixes.items():
            for depth, limit in (1, 1), (1, 10000), (2, 7), (3, 50):
                line = f"du '{directory}' --depth {depth} --limit {limit} -o json"
                shown, entries = json.loads(self.typed(line)[0]), model(pairs, prefix, depth)
                largest = [(name_bytes(e["name"]), e["keys"], e["bytes"]) for e in shown["largest"]]
                self.assertEqual(largest, entries[:limit], line)
                totals = len(entries), sum(e[1] for e in entries), sum(e[2] for e in entries)
                self.assertEqual((shown["count"], shown["keys"], shown["bytes"]), totals, line)

    def test_odd_names_stay_text(self) -> None:
        self.store({b"a\t\n\xff/k": b"", HOSTILE.encode() + b"/k": b""})
        self.assertEqual(self.typed("du")[0].split("\n")[2:], ["6\t1\ta\\t\\n\\xff/", ""])
        shown = Terminal(self, CLI, "du", width=200).shown()
        self.assertIn("\\x1b]0;title", shown)
        self.assertNotRegex(shown, "[\x07\x9b\u202e]|\x1b\\[2J")

    def test_mistakes(self) -> None:
        self.fill("/registry/a", "key")
        for directory in "registry", "key":
            self.refused(f"du {directory}", f"no key under {directory}", 1)
        for flag in "--depth 0", "--limit 0", "--limit 10001":
            self.refused(f"du {flag}", "must be from 1 to")
        self.refused("du " + "d" * 4097, "up to 4096 bytes")

    def test_the_option(self) -> None:
        index = self.c.call("put", "d/k", "v" * 5000)["index"]
        reads: list[list[Any]] = [["list", "d"], ["range", "d", ""], ["range", "d/k", False]]
        for method, *params in reads:
            pairs = self.c.call(method, *params, keys_only=True, sizes=True)["pairs"]
            self.assertEqual(pairs, [{"key": "d/k", "index": index, "size": 5000}])
            # A node of an earlier release would refuse such an entry of the log.
            operations = [["put", ["k", "v"]], [method, [*params, {"sizes": True}]]]
            self.fails("INVALID_ARGUMENT", self.c.call, "txn", [], operations, [])


class Permissions(KeyedTestCase):
    def test_a_user_sees_only_readable_directories(self) -> None:
        for key in "open/a", "secret/a":
            self.first.call("put", key, "v")
        _, file = self.credentials(self.first, "--read", "open")
        self.assertEqual(cli("du", "open", endpoints=file), "7\t1\t(total)\n7\t1\topen/a\n")
        for directory in "", "secret", "missing":
            self.assertEqual(cli_run("du", directory, endpoints=file)[:2], (77, b""))
