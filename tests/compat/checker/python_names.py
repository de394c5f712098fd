"""Prints the public names of the Python binding and their signatures as JSON, for libraries.py.

It is a process of its own, because a library built with sanitizers needs LD_PRELOAD."""

import dataclasses
import inspect
import json
import re
from collections.abc import Iterator
from typing import Any

import drax

SPECIAL = """__enter__ __exit__ __aenter__ __aexit__ __iter__ __next__ __aiter__ __anext__ __await__
__index__ __bool__""".split()
OPAQUE = "Compare", "Operation"  # their fields are not public


def signature(function: Any) -> str:
    parameters = inspect.signature(function).parameters.values()
    bare = [each.replace(annotation=each.empty) for each in parameters if each.name != "self"]
    waits = inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
    return ("async " if waits else "") + str(inspect.Signature(bare))


def public_names(module: Any) -> list[str]:
    if hasattr(module, "__all__"):
        return [*module.__all__, "open"]  # in __all__, it would hide the built-in
    return [
        name
        for name, thing in vars(module).items()
        if name[0] != "_" and getattr(thing, "__module__", "") == module.__name__
    ]


def members(name: str, thing: Any) -> Iterator[tuple[str, str]]:
    for base in [] if name in OPAQUE else thing.__mro__[:-1]:
        for member in re.findall(r"self\.([a-z]\w*) = ", inspect.getsource(base)):
            yield member, "attribute"
    for member, what in inspect.getmembers(thing):
        if member in SPECIAL or member[0] != "_":
            yield member, signature(what) if member[0] != "_" and callable(what) else "attribute"


def items(module: Any) -> Iterator[tuple[str, str]]:
    for name in public_names(module):
        thing: Any = getattr(module, name)
        path = f"{module.__name__}.{name}"
        if inspect.ismodule(thing):
            yield path, "module"
        elif inspect.isfunction(thing):
            yield path, signature(thing)
        elif issubclass(thing, Exception):
            bases = " ".join(base.__name__ for base in thing.__mro__[1:-2])
            yield path, f"exception {thing.code} {bases}"
        elif hasattr(thing, "_fields"):
            yield path, "record " + " ".join(thing._fields)
        elif dataclasses.is_dataclass(thing) and name not in OPAQUE:
            yield path, "record " + " ".join(each.name for each in dataclasses.fields(thing))
        else:
            yield path, "class"
            yield from ((f"{path}.{member}", what) for member, what in members(name, thing))


if __name__ == "__main__":
    print(json.dumps(dict(item for each in (drax, drax.aio, drax.txn) for item in items(each))))
