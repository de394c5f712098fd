"""Files as people save them, and as other stores export them."""

import json
import pathlib

from typist import Typist

VALUE = "gr\u00fcn \U0001f600"
RECORDS = [{"key": "a", "value": VALUE}, {"key": "b", "value": "dGV4dA=="}]
HELD = {record["key"]: record["value"] for record in RECORDS}
LINES = "".join(json.dumps(record, ensure_ascii=False) + "\n" for record in RECORDS)


def saved(text: str) -> list[bytes]:
    return [
        text.encode("utf-8-sig"),
        text.replace("\n", "\r\n").encode("utf-16"),
        text.encode("utf-16-be"),
        text.replace("\n", "\r").encode(),
        ("\n" + text.replace("\n", " \n\n  ").rstrip()).encode(),
    ]


class Saved(Typist):
    def forms_check(self, command: str, text: str) -> None:
        for form in saved(text):
            self.typed(command, stdin=form)
            self.assertEqual(self.held(), HELD, form)
            self.c.call("delete_range", b"\0", "")

    def test_import(self) -> None:
        self.forms_check("import", LINES)
        self.forms_check("import", json.dumps(RECORDS, indent=2, ensure_ascii=False))

    def test_txn(self) -> None:
        puts = [["put", pair] for pair in HELD.items()]
        self.forms_check("txn", json.dumps({"then": puts}, indent=2, ensure_ascii=False))

    def test_nested_txn(self) -> None:
        operations: list[object] = [["put", pair] for pair in HELD.items()]
        for _ in range(13):
            operations = [["txn", [[["", "", "exists", "=", False]], operations, []]]]
        self.typed("txn", stdin=json.dumps({"then": operations}).encode())
        self.assertEqual(self.held(), HELD)
        self.c.call("delete_range", b"\0", "")

    def test_scripts(self) -> None:
        self.forms_check("shell", f"put a '{VALUE}'\n# a comment\nput b dGV4dA==\n")

    def test_settings(self) -> None:
        path = pathlib.Path(self.directory(), "drax.conf")
        for form in saved("max-request = 2 KiB\nlog-level = INFO\n"):
            path.write_bytes(form)
            node = self.node(flags=["--config", str(path)])
            self.refused(f"--endpoints {node.addr} put k {'x' * 2100}", "limit is 2048")
            node.stop()

    def test_what_cannot_be_read_is_named(self) -> None:
        for form, why in (
            (LINES.encode("latin-1", "replace"), "save the file as UTF-8"),
            (b"\x1f\x8b\x08", "zcat"),
            (b"[", "cut off"),
            (b"[]\n", "the list is empty"),
            (b'{"key": "k", "value": "v", "ttl": 5}', 'unknown field "ttl"'),
        ):
            self.refused("import", why, stdin=form)
        self.refused("shell", "UTF-16", 74, "put k value".encode("utf-16")[:-3])


class Exported(Typist):
    def test_by_consul(self) -> None:
        """In the form of its manual."""
        records = [
            {"key": "d/", "flags": 0, "value": ""},
            {"key": "e", "flags": 2**64 - 1, "value": "dg=="},
        ]
        said = self.typed("kv import -", stdin=json.dumps(records, indent="\t").encode())[1]
        self.assertEqual(self.held(), {"d/": "", "e": "v"})
        self.assertIn("1 of them had flags", said)

    def test_mortal_keys_and_locks(self) -> None:
        self.fill("stays")
        self.c.call("put", "timed", "v", ttl_ms=600000)
        self.c.call("put", "leased", "v", lease=self.c.call("lease_grant", 900000)["lease"])
        token = self.c.call("lock", "leader", ttl_ms=600000)["token"]
        for command in "export --full", "export":
            out, said = self.typed(command)
            timed = {line["key"]: "ttl_ms" in line for line in map(json.loads, out.splitlines())}
            self.assertEqual(timed, {"stays": False, "timed": True, "leased": True})
            self.assertIn("held locks: 1", said)
        self.c.call("unlock", "leader", token)
        self.c.call("delete_range", b"\0", "")
        self.typed("import", stdin=out.encode())
        left = {key: self.c.call("get", key).get("ttl_ms", 0) / 300000 for key in self.held()}
        self.assertEqual(
            {key: round(left[key]) for key in left}, {"stays": 0, "timed": 2, "leased": 3}
        )
