"""Checks that a build offers every item of a list such as surface-v2.txt.

An item is `kind name | detail`. `detail` asks the built programs and a running cluster, so sources
may move, except for the two headers, bindings/, packaging/ and two tables of docs/."""

import functools
import json
import pathlib
import re
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from nodes import BUILD, ENV, HERE, PORTS, SOURCE, TOP, Node, run, wait
from verdict import expect

Table = dict[tuple[str, str], str]  # the detail of each item, by kind and name
Meaning = tuple[str | None, str] | None  # a flag's full name, and what it takes

CLUSTER: list[Node] = []
C_KINDS = ("c", "ctype", "cconst", "cmacro")


def search(pattern: str, where: str) -> re.Match[str]:
    found = re.search(pattern, where)
    assert found, f"nothing matches {pattern}"
    return found


@functools.cache
def source() -> pathlib.Path:
    if SOURCE:
        return SOURCE
    return pathlib.Path(
        search(r"CMAKE_HOME_DIRECTORY:INTERNAL=(.*)", (BUILD / "CMakeCache.txt").read_text())[1]
    )


@functools.cache
def text(*patterns: str) -> str:
    return "\n".join(
        path.read_text()
        for pattern in patterns
        for path in sorted(source().glob(pattern))
        if not path.name.endswith("_test.go")
    )


def library(name: str) -> pathlib.Path:
    return min(BUILD.rglob(f"{name}.so.0"), key=lambda path: len(path.parts))


def flat(words: str) -> str:
    return " ".join(words.split())


# ---- C ----


def c_build(lines: list[str]) -> subprocess.CompletedProcess[str]:
    pathlib.Path("surface.c").write_text(
        "#include <drax_node.h>\n#include <stdio.h>\n" + "\n".join(lines) + "\n"
    )
    return subprocess.run(
        [
            "cc",
            "-std=c11",
            "-Werror",
            "-I",
            source() / "include",
            "surface.c",
            library("libdrax_node"),
            library("libdrax"),
            "-Wl,--allow-shlib-undefined",
            "-o",
            "surface",
        ],
        capture_output=True,
        text=True,
        check=False,
    )


def c_claim(number: int, kind: str, name: str, then: str) -> str:
    """C that compiles and links only if the item is as it was."""
    if kind == "c":
        return f"{then}; void (*use{number})(void) = (void (*)(void)) {name};"
    if kind == "ctype" and (body := re.match(r"struct \w+ (\{.*\})", then)):
        same = [
            f"offsetof({name}, {field}) == offsetof(struct then{number}, {field})"
            for field in re.findall(r"(\w+)[,;]", body[1])
        ]
        same.append(f"sizeof({name}) == sizeof(struct then{number})")
        return f'struct then{number} {body[1]}; _Static_assert({" && ".join(same)}, "");'
    if kind == "ctype":
        return f"{name} *use{number};" + (
            f' _Static_assert(sizeof({name}) == sizeof(int), "");'
            if "enum" in then
            else f" typedef {then};"
        )
    if kind == "cconst" or then.isdigit():
        return f'_Static_assert({name} == {then}, "");'
    return f"#ifndef {name.split('(')[0]}\n#error missing\n#endif"


# ---- drax-cli and draxd ----


@functools.cache
def usage(words: str) -> str | None:
    code, out, _ = run("drax-cli", "help", *words.split())
    return (
        flat(out.decode().split("\n\n")[0].removeprefix("Usage: drax-cli")) if code == 0 else None
    )


def cli_meaning(command: str, word: str) -> Meaning:
    """A bad value makes drax-cli name the flag; one that takes any text goes on to --help."""
    code, _, errors = run("drax-cli", *command.split(), f"--{word}=?", "--help")
    named = re.match(
        r"drax-cli: --([\w-]+) (takes no value|needs a number|needs a duration)", errors
    )
    return (
        (named[1], named[2])
        if named
        else ("output", "takes a format")
        if "-o must" in errors
        else (None, "takes a text")
        if code == 0
        else None
    )


def draxd(*words: str, **env: Any) -> tuple[int, str]:
    """Never starts: the last flag is bad."""
    code, _, errors = run("draxd", *words, **env)
    return code, errors


def draxd_meaning(_: str, word: str) -> Meaning:
    named = re.search(r"--([\w-]+): ", draxd(f"--{word}", "\n", "--ready-fd", "x")[1])
    return (named[1], "takes a text") if named and named[1] != "ready-fd" else None


def flag_detail(meaning: Callable[[str, str], Meaning], name: str) -> str | None:
    command, _, flag = name.partition("--")
    whole, size = meaning(command, flag), len(flag)
    while whole and size > 1 and meaning(command, flag[: size - 1]) == whole:
        size -= 1
    return f"{whole[1]}; from --{flag[:size]}" if whole and whole[0] in (None, flag) else None


LINES = """put s/a 1; put s/b 2 --ttl 1h; get s/a s/b; get s/a --raw; get --prefix s/;
ls s --values; ls --prefix s/a; ls s --stale; ls --start s/b --before s/c; keys s/*; count s;
count --prefix s/a; exists s/a s/none; incr s/n; incr s/n 5; decr s/n; ttl s/a; ttl s/b;
expire s/a 1h; persist s/a; history s/a; history --tree s; history s/none; lease list;
export --full s; health; health --all; status; status --all; version; whoami; user add ~;
user grant ~ --read s; user get ~; user list; user revoke ~ s; user rekey ~; key refresh ~.drax;
user remove ~; key new ~.key; key add node ~.key; key swap node ~.key; key drop node ~.key;
key on; upgrade finish; snapshot check snapshot.drax; snapshot save ~.snapshot --home killed;
backup ~.backups; del s/a s/n; del --prefix s/; del .drax/backup"""


def fields(value: Any, path: str) -> Iterator[tuple[str, str]]:
    """Paths and types of all that is in a result."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from fields(item, f"{path}.{name}")
    elif isinstance(value, list) and value:
        for item in value:
            yield from fields(item, f"{path}[]")
    else:
        yield path.replace(" .", " "), "any" if value is None or value == [] else type(
            value
        ).__name__.replace("bytes", "bin")


@functools.cache
def cli_results() -> Table:
    found, shown = {}, {
        "history s/a",
        "whoami",
        "user list",
        "user get ~",
        "status --all",
        "lease list",
        "health --all",
    }
    for output in "plain", "json", "table":
        for line in map(flat, LINES.split(";")):
            code, out, _ = CLUSTER[0].cli("admin", "-o", output, *line.replace("~", output).split())
            first = out.decode().replace(str(TOP), "").replace(output, "NAME").partition("\n")[0]
            name = line.replace("~", "NAME")
            if output == "plain":
                first = first.partition("\tdigest ")[0]
                first = re.sub(r"\d+", "N", re.sub(r"\b[0-9a-f]{64}\b", "KEY", first))
                found["cliout", name] = f"exit {code}" + (
                    ""
                    if line.startswith(("status", "lease list")) or not first
                    else ": " + first.replace("\t", "<TAB>")
                )
            elif output == "table" and line in shown and re.fullmatch("[A-Z_ ]+", first):
                found["clitable", name] = flat(first)
            elif output == "json" and first.startswith("{"):
                paths = {
                    path for row in out.splitlines() for path, _ in fields(json.loads(row), "")
                }
                found["clijson", name] = " ".join(
                    sorted(path[1:] for path in paths if "vitals." not in path)
                )
    return found


# ---- the protocol ----

OPTIONS = """stale keys_only count_only reverse limit after ttl_ms lease client seq fence id from
wait_ms value admin keys read write as lives""".split()
LATER_CALLS: list[list[Any]] = []  # a later release adds its calls here, and its commands to LINES


@functools.cache
def rpc_results() -> Table:
    node, found = CLUSTER[0], {}
    node.do("admin", "leader_transfer", node.do("admin", "status")["node"])
    wait("node1 as leader", lambda: node.do("admin", "status")["role"] == "leader")
    node.do("admin", "put", "r/a", "1", {"ttl_ms": 3600000})
    lease, since = (
        node.do("admin", "lease_grant", 3600000)["lease"],
        node.do("admin", "put", "r/b", "1")["index"],
    )
    calls: list[list[Any]] = [
        ["status"],
        ["ping"],
        ["member_list"],
        ["get", "r/a", {"as": "admin"}],
        ["list", "r", {"lives": True}],
        ["lease_get", lease],
        ["lease_list"],
        ["watch", "r/b", {"from": since, "wait_ms": 0}],
        ["history", "r/b", {"from": since}],
        ["history_tree", "r", {"from": since}],
        ["upgrade_finish"],
        ["key_on"],
        ["whoami"],
        ["user_add", "r", {"keys": ["ab" * 32], "write": ["r"]}],
        ["user_get", "r"],
        ["user_list"],
        ["user_grant", "r", {"read": ["q"]}],
        ["user_revoke", "r", {"read": ["q"]}],
        ["user_rekey", "r", {"keys": ["cd" * 32]}],
        ["user_remove", "r"],
    ]
    for method, *params in calls + LATER_CALLS:
        error, result = node.call("admin", method, *params)
        positional = [param for param in params if not isinstance(param, dict)]
        if error:
            continue
        found["rpc", method] = f"{len(positional)} positional"
        for option in OPTIONS:  # a float is no value of any option, so nothing is done
            if "unknown option" not in str(
                node.call("admin", method, *positional, {option: 0.5})[1]
            ):
                found["rpcopt", f"{method} {option}"] = ""
        for path, kind in fields(result, method + " "):
            found["rpcresult", path] = (
                "any" if path.split()[1] in ("problem", "warning", "key_file", "loss") else kind
            )
    return found


# ---- HTTP ----


def http(path: str, accept: str = "*/*") -> tuple[str, str]:
    request = urllib.request.Request(
        f"http://127.0.0.1:{PORTS['node1'] + 2}{path}", headers={"Accept": accept}
    )
    try:
        answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            request, timeout=20
        )
    except urllib.error.HTTPError as error:
        answer = error
    return f"{answer.status} {answer.headers.get_content_type()}", answer.read().decode()


@functools.cache
def metrics() -> Table:
    rpc_results()
    page = wait(
        "a leader's metrics", lambda: re.search(r"(?s)^.*round_trip\w+\{.*", http("/metrics")[1])
    )[0]
    return {
        ("metric", name): flat(
            kind
            + " "
            + " ".join(
                sorted(
                    {
                        label
                        for labels in re.findall(rf"(?m)^{name}(?:_count)?\{{(.*)\}}", page)
                        for label in re.findall(r'(\w+)="', labels)
                    }
                )
            )
        )
        for name, kind in re.findall(r"(?m)^# TYPE (\w+) (\w+)", page)
    }


# ---- the bindings ----


@functools.cache
def python() -> Table:
    env = {
        **ENV,
        "PYTHONPATH": str(source() / "bindings/python"),
        "LD_LIBRARY_PATH": str(library("libdrax").parent),
    }
    if asan := re.search(
        r"libasan\S* => (\S+)",
        subprocess.run(
            ["ldd", library("libdrax")], capture_output=True, text=True, check=False
        ).stdout,
    ):
        env.update(LD_PRELOAD=asan[1], ASAN_OPTIONS="detect_leaks=0")
    out = subprocess.run(
        [sys.executable, "-B", HERE / "python_names.py"],
        env=env,
        stdout=subprocess.PIPE,
        check=False,
    ).stdout
    return {("py", name): detail for name, detail in json.loads(out or "{}").items()}


def python_fits(then: str, now: str) -> bool:
    """Parameters with defaults may be added: positional ones at the end."""

    def parts(signature: str) -> list[list[str]]:
        positional, _, named = search(r"\((.*)\)", signature)[1].partition("*")
        return [[each for each in part.split(", ") if each] for part in (positional, named)]

    if "(" not in then or "(" not in now or then.startswith("async") != now.startswith("async"):
        return (
            set(then.split()) <= set(now.split())
            if then.startswith("exception")
            else (now + " ").startswith(then + " ")
        )
    (old, old_named), (new, new_named) = parts(then), parts(now)
    return (
        new[: len(old)] == old
        and set(old_named) <= set(new + new_named)
        and all("=" in each for each in set(new + new_named) - set(old + old_named))
    )


@functools.cache
def go() -> Table:
    found = {("gomodule", search(r"module (\S+)", text("bindings/go/go.mod"))[1]): ""}
    for package, folder in ("client", "client/"), ("node", "node/"), ("drax", ""):
        code = re.sub(r"//.*", "", text(f"bindings/go/{folder}*.go"))
        for struct, block in re.findall(r"(?ms)^type ([A-Z]\w*) struct \{$(.*?)^\}", code):
            for members, kind in re.findall(r"(?m)^\t([A-Z]\w*(?:, \w+)*) +(\S.*)", block):
                for name in members.split(", "):
                    found["go", f"{package}.{struct}.{name}"] = flat(kind)
        for receiver, name, rest in re.findall(
            r"(?ms)^func (?:\(\w+ \*?([A-Z]\w*)\) )?([A-Z]\w*)(\(.*?) \{$", code
        ):
            if "libdrax." not in rest:  # nobody outside can call that
                found["go", ".".join(filter(None, (package, receiver, name)))] = "func" + flat(
                    rest
                ).replace("( ", "(").replace(", )", ")")
        for kind, name, rest in re.findall(r"(?m)^(type|const|var) ([A-Z]\w*) (.*)", code):
            found["go", f"{package}.{name}"] = (
                kind if "libdrax." in rest or rest.startswith("struct") else f"{kind} {flat(rest)}"
            )
        for kind, block in re.findall(r"(?ms)^(var|const) \((.*?)^\)", code):
            found.update(
                {
                    ("go", f"{package}.{name}"): kind
                    for name in re.findall(r"(?m)^\t([A-Z]\w*)", block)
                }
            )
    fields_of_error = search(
        r"(?s)type Error struct \{(.*?)\n\}", text("bindings/go/*/*.go", "bindings/go/*/*/*.go")
    )
    found.update(
        {
            ("go", f"client.Error.{name}"): kind
            for name, kind in re.findall(r"(?m)^\t([A-Z]\w*) +(\w+)", fields_of_error[1])
        }
    )
    return found


def go_types(signature: str) -> str:
    """Without the names of parameters."""
    return re.sub(r"(?<=[( ])[a-z]\w* (?=[\w*\[<])", "", signature)


# ---- what is only named ----


@functools.cache
def named() -> Table:
    docs, installed = text("docs/**/*.md"), "\n".join(
        path.read_text()
        for path in BUILD.rglob("cmake_install.cmake")
        if "released" not in path.parts
    )

    def table(title: str) -> list[str]:
        return re.findall(r"(?m)^\| (.*?) \|", docs.partition(title)[2].partition("\n\n")[0])

    return dict.fromkeys(
        [
            *(("draxdexit", code) for code in table("| code | meaning | what to do |")),
            *(
                ("doctor", name)
                for row in table("| finding | when |")
                for name in re.findall(r"`(\w+)`", row)
            ),
            *(
                ("credentials", name)
                for name in re.findall(r"(?m)^([\w-]+) = ", pathlib.Path("json.drax").read_text())
            ),
            *(
                ("alert", name)
                for name in re.findall(r"alert: (\w+)", text("packaging/**/alerts.yml"))
            ),
            *(
                ("package", name)
                for name in re.findall(r"(?m)^Package: (\S+)", text("packaging/**/control"))
            ),
            *(("unit", path.name) for path in sorted(source().glob("packaging/systemd/drax*"))),
            *(
                ("install", name)
                for name in (
                    "bin/drax-web",
                    "share/drax/alerts.yml",
                    "share/bash-completion/completions/drax-cli",
                    "share/zsh/site-functions/_drax-cli",
                )
                if name.rpartition("/")[2] in installed
            ),
        ],
        "",
    )


def tables() -> Table:
    return cli_results() | rpc_results() | metrics() | python() | go() | named()


def detail(kind: str, name: str) -> str | None:
    """What this build says of an item; None: there is no such thing."""
    if kind in ("cli", "cliword"):
        line = usage(name)
        return line and (line if kind == "cli" else flat(search(r"^(?:[a-z]+(?: |$))+", line)[0]))
    if kind in ("cliflag", "flag"):
        return flag_detail(cli_meaning if kind == "cliflag" else draxd_meaning, name)
    if kind == "cliflagword":
        meaning = cli_meaning(*name.split("--"))
        return (f"--{meaning[0]}" if meaning[0] else "taken") if meaning else None
    if kind == "draxd":
        return (
            ""
            if "--ready-fd: " in draxd(*name.replace("INDEX", "1").split(), "--ready-fd", "x")[1]
            else None
        )
    if kind in ("env", "config"):
        pathlib.Path("bad.conf").write_text(f'{name} = "\t"\n')
        flags = [
            "--home",
            "/dev/null/none",
            "--addr",
            "127.0.0.1:27340",
        ]  # should the value be taken, it still cannot start
        code, errors = (
            draxd(*flags, **{name: "\n"})
            if kind == "env"
            else draxd(*flags, "--config", "bad.conf")
        )
        return "" if code == 78 and f"{name}: " in errors else None
    if kind == "http":
        return http(*name.split(" as "))[0]
    return tables().get((kind, name))


def fits(kind: str, then: str, now: str) -> bool:
    if kind in ("cli", "clitable"):
        words = iter(now.split())
        return all(word in words for word in then.split())
    if kind in ("cliflag", "flag"):
        return then.startswith(now)
    if kind in ("clijson", "metric"):
        return set(then.split()) <= set(now.split())
    return (
        python_fits(then, now)
        if kind == "py"
        else go_types(then) == go_types(now)
        if kind == "go"
        else then in (now, "any")
    )


def check(nodes: list[Node], listing: pathlib.Path) -> None:
    CLUSTER[:] = nodes
    lines = [
        line.partition(" | ")
        for line in listing.read_text().splitlines()
        if not line.startswith(("#", "pageapi "))
    ]
    items = [(key.partition(" ")[0], key.partition(" ")[2], then) for key, _, then in lines]
    claims = {
        item: c_claim(number, *item) for number, item in enumerate(items) if item[0] in C_KINDS
    }
    whole = c_build([*claims.values(), "int main(void) {}"]).returncode == 0
    for item in items:
        if item in claims:
            alone = None if whole else c_build([claims[item], "int main(void) {}"])
            expect(
                " ".join(item[:2]), not alone or alone.returncode == 0, alone and flat(alone.stderr)
            )
        else:
            now = detail(*item[:2])
            expect(
                " ".join(item[:2]),
                now is not None and fits(item[0], item[2], now),
                f"was `{item[2]}`, is " + ("gone" if now is None else f"`{now}`"),
            )
