"""The kinds of items that belong to the libraries for C, Python and Go."""

import functools
import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from checker.files import text
from checker.project import library, python_run
from checker.release import ReleaseTestCase, items
from installed import SOURCE

C_KINDS = "c", "ctype", "cconst", "cmacro"


def struct_claim(name: str, body: str) -> str:
    """A structure that callers allocate has the same members in the same places."""
    old = f"struct old_{name}"
    same = [f"sizeof({name}) == sizeof({old})"]
    for member in re.findall(r"(\w+)[,;]", body):
        types = ", ".join(f"__typeof__((({each} *) 0)->{member})" for each in (name, old))
        same.append(f"__builtin_types_compatible_p({types})")
        same.append(f"offsetof({name}, {member}) == offsetof({old}, {member})")
    return f'{old} {body}; _Static_assert({" && ".join(same)}, "");'


def c_claim(kind: str, name: str, then: str) -> str:
    """C that compiles and links only if the item is as it was."""
    if kind == "c":
        return f"void (*use_{name})(void) = (void (*)(void)) {name}; {then};"
    if kind == "ctype":
        if body := re.match(r"struct \w+ (\{.*\})", then):
            return struct_claim(name, body[1])
        if then.startswith("enum"):
            return f'_Static_assert(sizeof({name}) == sizeof(int), "");'
        return f"{name} *use_{name}; typedef {then};"
    if kind == "cconst" or then.isdigit():
        return f'_Static_assert({name} == {then}, "");'
    return f"#ifndef {name.split('(')[0]}\n#error missing\n#endif"


@functools.cache
def c_errors(*claimed: tuple[str, str, str]) -> str:
    lines = ["#include <drax_node.h>", *(c_claim(*item) for item in claimed), "int main(void) {}"]
    Path("claims.c").write_text("\n".join(lines))
    done = subprocess.run(
        ["cc", "-std=c11", "-Werror", "-I", SOURCE / "include", "claims.c",
         library("libdrax_node"), library("libdrax"), "-Wl,--allow-shlib-undefined"],
        capture_output=True, text=True, check=False)
    return f"cc failed: {done.stderr}" if done.returncode else ""


@functools.cache
def python_names() -> dict[str, str]:
    return json.loads(python_run("python_names.py"))


def python_parameters(signature: str) -> list[list[str]]:
    """The positional ones, and those that must be named."""
    positional, _, named = signature[signature.index("(") + 1 : -1].partition("*")
    return [[each for each in part.split(", ") if each] for part in (positional, named)]


def go_fields(struct: str, block: str) -> Iterator[tuple[str, str]]:
    for members, kind in re.findall(r"(?m)^\t([A-Z]\w*(?:, \w+)*) +(\S.*)", block):
        for name in members.split(", "):
            yield f"{struct}.{name}", kind


def go_declarations(code: str) -> Iterator[tuple[str, str]]:
    for struct, block in re.findall(r"(?ms)^type ([A-Z]\w*) struct \{$(.*?)^\}", code):
        yield from go_fields(struct, block)
    function = r"(?ms)^func (?:\(\w+ \*?([A-Z]\w*)\) )?([A-Z]\w*)(\(.*?) \{$"
    for receiver, name, rest in re.findall(function, code):
        if "libdrax." not in rest:  # nobody outside can call that
            yield f"{receiver}.{name}" if receiver else name, f"func{rest}"
    for kind, name, rest in re.findall(r"(?m)^(type|const|var) ([A-Z]\w*) (.*)", code):
        yield name, kind if "libdrax." in rest or rest.startswith("struct") else f"{kind} {rest}"
    for kind, block in re.findall(r"(?ms)^(var|const) \((.*?)^\)", code):
        for name in re.findall(r"(?m)^\t([A-Z]\w*)", block):
            yield name, kind


def go_code(*patterns: str) -> str:
    return re.sub(r"//.*", "", text(*(f"bindings/go/{pattern}" for pattern in patterns)))


@functools.cache
def go_names() -> dict[str, str]:
    found = {}
    for package, pattern in ("client", "client/*.go"), ("node", "node/*.go"), ("drax", "*.go"):
        for name, declaration in go_declarations(go_code(pattern)):
            found[f"{package}.{name}"] = declaration
    # client.Error is an alias of an internal type.
    error = re.findall(r"(?s)type Error struct \{(.*?)\n\}", go_code("*/*.go", "*/*/*.go"))[0]
    return found | dict(go_fields("client.Error", error))


def go_types(declaration: str) -> str:
    """On one line, and without the names of parameters."""
    line = " ".join(declaration.split()).replace("( ", "(").replace(", )", ")")
    return re.sub(r"(?<=[( ])[a-z]\w* (?=[\w*\[<])", "", line)


class Libraries(ReleaseTestCase):
    def compiles(self, kind: str, name: str, then: str) -> None:
        """All items are compiled together, and one by one only if that fails."""
        if c_errors(*(item for item in items() if item[0] in C_KINDS)):
            self.assertEqual(c_errors((kind, name, then)), "")

    c_check = functools.partialmethod(compiles, "c")
    ctype_check = functools.partialmethod(compiles, "ctype")
    cconst_check = functools.partialmethod(compiles, "cconst")
    cmacro_check = functools.partialmethod(compiles, "cmacro")

    def py_check(self, name: str, then: str) -> None:
        """Exceptions may gain bases, records fields, and functions parameters with defaults."""
        now = python_names()[name]
        if then.startswith("exception"):
            self.assertLessEqual(set(then.split()), set(now.split()))
        elif "(" not in then:
            self.assertEqual(now.split()[: len(then.split())], then.split())
        else:
            self.assertEqual(now.startswith("async"), then.startswith("async"))
            (old, old_named), (new, new_named) = python_parameters(then), python_parameters(now)
            self.assertEqual(new[: len(old)], old)
            self.assertLessEqual(set(old_named), set(new + new_named))
            for added in set(new + new_named) - set(old + old_named):
                self.assertIn("=", added)

    def go_check(self, name: str, then: str) -> None:
        self.assertEqual(go_types(go_names()[name]), go_types(then))

    def gomodule_check(self, name: str, _: str) -> None:
        self.assertIn(f"module {name}", text("bindings/go/go.mod").splitlines())
