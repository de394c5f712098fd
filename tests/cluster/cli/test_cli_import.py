"""The formats of import, and its warnings about files that could mean something else."""

import base64
import json
import os
import pathlib

from cli.test_cli_files import saved
from harness import cli_run
from typist import Typist


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def etcd_page(keys: str, **fields: object) -> str:
    kvs = [{"key": encoded(key), "value": encoded("v"), "mod_revision": 2} for key in keys]
    return json.dumps({"header": {"revision": 9}, "kvs": kvs, **fields})


class Importer(Typist):
    def imported(self, text: str | bytes, flags: str = "") -> tuple[dict[str, str], str]:
        """The keys that arrive, and the warnings."""
        data = text.encode() if isinstance(text, str) else text
        said = self.typed(f"import {flags}", stdin=data)[1]
        held = self.held()
        if held:
            self.c.call("delete_range", b"\0", "")
        return held, "\n".join(line for line in said.splitlines() if "warning" in line)

    def warns(self, text: str, held: dict[str, str], warning: str, flags: str = "") -> None:
        arrived, said = self.imported(text, flags)
        self.assertEqual(arrived, held, text)
        self.assertIn(warning, said, text)


class Dumps(Importer):
    def test_consul_without_flags(self) -> None:
        records = [{"key": "port", "value": encoded("5432")}, {"key": "dir/", "value": ""}]
        text = {"port": encoded("5432"), "dir/": ""}
        for form in json.dumps(records), "\n".join(map(json.dumps, records)):
            self.warns(form, text, "--format consul")
            self.assertEqual(self.imported(form, "--format drax"), (text, ""))
            decoded = {"port": "5432", "dir/": ""}
            self.assertEqual(self.imported(form, "--format consul"), (decoded, ""))

    def test_binary_values_in_lines(self) -> None:
        self.warns('{"key": "a", "value": "/w=="}', {"a": "/w=="}, "look like base64")

    def test_consul_with_some_flags(self) -> None:
        records = [{"key": "a", "value": "dg==", "flags": 0}, {"key": "b", "value": "dg=="}]
        self.warns(json.dumps(records), {"a": "v", "b": "dg=="}, "1 values look like base64")
        api = '[{"Key": "a", "Value": "dg=="}]'
        self.refused("import", "--format consul", stdin=api.encode())
        self.assertEqual(self.imported(api, "--format consul"), ({"a": "v"}, ""))

    def test_an_export_gets_no_warning(self) -> None:
        for values in ["blue", "true"], ["dg==", "not base64"]:
            lines = "\n".join(json.dumps({"key": value, "value": value}) for value in values)
            for flags in "", "--format json":
                self.assertEqual(self.imported(lines, flags), (dict(zip(values, values)), ""))

    def is_partial(self, text: str, held: dict[str, str], lacking: int) -> None:
        for line in "import --dry-run", "import --format json", "import":
            code, _, said = cli_run(*line.split(), endpoints=self.server.addr, stdin=text.encode())
            self.assertEqual(code, os.EX_USAGE, said)
            self.assertIn(f"partial, and lacks at least {lacking} keys", said)
        self.assertEqual(self.held(), held)
        if held:
            self.c.call("delete_range", b"\0", "")

    def test_partial_etcd_dumps(self) -> None:
        first = etcd_page("a", count=3, more=True)
        self.is_partial(first, {"a": "v"}, 2)
        self.is_partial(etcd_page("a", more=True), {"a": "v"}, 1)
        self.is_partial(etcd_page("a", count="5"), {"a": "v"}, 4)
        self.is_partial('{"header": {"revision": 9}, "count": 7}', {}, 7)
        self.is_partial(first + etcd_page("z", count=1), {"a": "v", "z": "v"}, 2)
        self.assertEqual(self.imported(first + etcd_page("bc", count=2))[1], "")

    def test_etcd_dumps_that_would_spoil_keys_need_the_format(self) -> None:
        keys_only = '{"kvs": [{"key": "YQ==", "mod_revision": 2}]}'
        self.refused("import", "--keys-only", stdin=keys_only.encode())
        self.warns(keys_only, {"a": ""}, "--keys-only", "--format etcd")
        leased = json.loads(etcd_page("ab"))
        leased["kvs"][1]["lease"] = 7
        dump = json.dumps(leased).encode()
        self.refused("import", "would never expire", stdin=dump)
        self.assertEqual(self.imported(dump, "--format etcd")[0], {"a": "v", "b": "v"})

    def test_listings(self) -> None:
        self.fill("a", "b")
        whole, part = (self.typed(f"ls -o json {flags}")[0] for flags in ("", "--limit 1"))
        self.assertEqual(self.imported(whole), ({"a": "A", "b": "B"}, ""))
        self.is_partial(part, {"a": "A"}, 1)

    def test_dry_run_needs_no_node(self) -> None:
        text = b'{"key": "a", "value": "x\\ny", "ttl_ms": 5}\n'
        nowhere = f"ipc://{self.directory()}/nothing"
        done = cli_run("import", "--dry-run", "--into", "app", endpoints=nowhere, stdin=text)
        self.assertEqual(done, (0, b"app/a\tx\\ny\n", "would import 1 keys\n"))
        self.assertEqual(self.typed("import --dry-run -o json", stdin=text)[0], text.decode())
        self.refused("import --dry-run", "line 2", stdin=text + b"{}")
        self.refused("import --dry-run --from-etcd http://127.0.0.1:1", "cannot be used with")
        self.refused("import --format yaml", "--format must be")


class Nested(Importer):
    def test_values_are_kept_as_written(self) -> None:
        text = """{
          "db": {"host": "gr\u00fcn \\"\\u0041\\\\", "port": 5432, "tls": {"on": true}},
          "version": 1.10, "id": 12345678901234567890
        }"""
        held = {"db/host": 'gr\u00fcn "A\\', "db/port": "5432", "db/tls/on": "true"}
        held |= {"version": "1.10", "id": "12345678901234567890"}
        for form in saved(text):
            self.assertEqual(self.imported(form), (held, ""))

    def test_warnings(self) -> None:
        self.warns('{"a": [1.0, {"b": "] x"}, []]}', {"a": '[1.0,{"b":"] x"},[]]'}, "a: an array")
        self.warns('{"a": null, "b": {}, "c": ""}', {"c": ""}, "a and 1 more: null")
        self.warns('{"a/b": 1, "a": {"b": 2}}', {"a/b": "2"}, "more than once")
        self.warns('{"header": {"revision": 1}, "db": 2}', {}, '"db" is ignored')

    def test_a_record_stays_a_record(self) -> None:
        text = '{"key": "a", "value": "b"}'
        self.assertEqual(self.imported(text)[0], {"a": "b"})
        held = {"app/key": "a", "app/value": "b"}
        self.assertEqual(self.imported(text, "--format nested --into app/")[0], held)

    def test_refusals_change_nothing(self) -> None:
        for text, why in (
            ('{"name": "a"}\n{"name": "b"}', "a second object follows"),
            ('{"key": "a", "port": 1}', "--format nested"),
            ('{"a": 1, "": 2}', "a key must have"),
            ('{"a": 1, "b": {"%s": 2}}' % ("k" * 4095), "longer than 4096"),
            ('{"a": null}', "no keys"),
            ('{"a": 1} x', "not JSON"),
        ):
            self.refused("import", why, stdin=text.encode())
        self.refused("import --format nested", "one object", stdin=b'[{"a": 1}]')


class Dotenv(Importer):
    def test_syntax(self) -> None:
        text = (
            "# comment\nA=gr\u00fcn # comment\nexport B = 'x \\n $Y' # comment\nEMPTY=\n"
            'C="a\\nb \\"c\\" \\$D"\nURL=http://h/?a=b#c\nexport=1\n'
        )
        held = {"A": "gr\u00fcn", "B": "x \\n $Y", "EMPTY": "", "C": 'a\nb "c" $D'}
        held |= {"URL": "http://h/?a=b#c", "export": "1"}
        for form in saved(text):
            self.assertEqual(self.imported(form), (held, ""))
        self.assertEqual(self.imported('A=1\nB="x\r\ny"\r\n')[0], {"A": "1", "B": "x\ny"})

    def test_warnings(self) -> None:
        self.warns("A=${B}/x", {"A": "${B}/x"}, "A: variables are not expanded")
        self.warns("A=1\nA=2", {"A": "2"}, "more than once")
        self.warns("A=pass #word", {"A": "pass"}, "taken for a comment")
        self.warns("A=\u201cx\u201d", {"A": "\u201cx\u201d"}, "quotation marks")
        self.warns('A="C:\\temp"', {"A": "C:\temp"}, "control character")

    def test_refusals_change_nothing(self) -> None:
        for text, why in (
            (b"# c\nA='1\n2'\nB\n", "line 4: expected NAME=VALUE"),
            (b'A=1\nB="open\nC=2\n', "line 2: the quote is not closed"),
            (b"A='it's'\n", "line 1: text follows"),
            (b"A=1\nB=gr\xfcn\n", "line 2: not text in UTF-8"),
            (b"some words\n", "not JSON, and not NAME=VALUE"),
            (b"a: yaml\n", "looks like YAML"),
            (b"---\na: 1\n", "looks like YAML"),
            (b'/* note */\n{"a": 1}', "remove the comments"),
            (b'{\n  // note\n  "a": 1}', "line 2: this seems to be a comment"),
            (b"DRAXSNAP\0\0\0\1", "a snapshot"),
        ):
            self.refused("import", why, stdin=text)


class Directories(Importer):
    def tree(self, files: dict[str, str]) -> pathlib.Path:
        top = pathlib.Path(self.directory(), "top")
        for name, text in files.items():
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_bytes(text.encode())
        return top

    def test_files_are_copied_byte_for_byte(self) -> None:
        files = {"db/host": "\ufeffh\r\n", "a b": "", "x/y/z.json": "{\0}"}
        self.assertEqual(self.imported("", f"{self.tree(files)}/"), (files, ""))

    def test_what_is_skipped_is_named(self) -> None:
        top = self.tree({"..data/a": "1", ".git/HEAD": "", "a~": "", "../private": "secret"})
        for name, target in ("a", "..data/a"), ("out", "../private"), ("no", "x"), ("up", "."):
            (top / name).symlink_to(target)
        os.mkfifo(top / "pipe")
        held, said = self.imported("", f"{top} --into app")
        self.assertEqual(held, {"app/a": "1"})
        for warning in "..data and 2 more: hidden", "no and 2 more: links", "pipe: sockets":
            self.assertIn(warning, said)

    def test_a_large_file_is_named(self) -> None:
        top = self.tree({"large": "x" * 1600000})
        self.refused(f"import {top}", "key large: TOO_LARGE")
        os.truncate(top / "large", 2**24 + 1)
        self.refused(f"import {top}", "large: no node accepts")
