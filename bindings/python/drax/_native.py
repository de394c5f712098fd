"""Loads libdrax through cffi, and converts requests and results between Python and C."""

import functools
import os
import pathlib
import shutil
from collections.abc import Sequence
from typing import Any

import cffi

from ._values import decode
from .errors import Error, NoMemory

ffi: Any = cffi.FFI()
ffi.cdef(pathlib.Path(__file__).with_name("libdrax.cdef").read_text(encoding="ascii"))

FOREVER = 2**64 - 1
DETAIL_BYTES = 4608


@functools.cache
def load(name: str) -> Any:
    """Loads a Drax library from the system's search path, or from beside the draxd in PATH."""
    paths = [name]
    if draxd := shutil.which("draxd"):
        paths.append(os.path.join(os.path.dirname(os.path.realpath(draxd)), "..", "lib", name))
    failures = []
    for path in paths:
        try:
            return ffi.dlopen(path)
        except OSError as error:
            failures.append(error)
    advice = "install Drax, or name the library's directory in LD_LIBRARY_PATH"
    raise ImportError(f"{name} cannot be loaded: {advice}") from failures[0]


def text_of(pointer: Any) -> str:
    return ffi.string(pointer).decode("utf-8", "replace")


lib = load("libdrax.so.0")
if not hasattr(lib, "drax_lock_submit"):
    raise ImportError(f"the libdrax that was found is too old: {text_of(lib.drax_version())}")


def bytes_of(pointer: Any, size: int) -> bytes:
    return ffi.buffer(pointer, size)[:] if size else b""


def check(code: int, detail: str = "") -> int:
    if code < 0:
        raise Error.of(code, detail or text_of(lib.drax_error_text(code)))
    return code


def owned(pointer: Any, destroy: Any) -> Any:
    """Wraps the result of a drax_..._new, so that it is destroyed with its last reference."""
    if not pointer:
        raise NoMemory("out of memory")
    holder = ffi.new(ffi.getctype(ffi.typeof(pointer), "*"), pointer)
    return ffi.gc(pointer, lambda _: destroy(holder))


def request_new(method: str, kind: int, params: Sequence[object]) -> Any:
    request = owned(lib.drax_request_new(method.encode(), kind), lib.drax_request_destroy)
    for param in params:
        _param_add(request, param)
    return request


def _param_add(request: Any, param: object) -> None:
    if isinstance(param, bytes):
        lib.drax_request_value_add(request, param, len(param))
    elif isinstance(param, str):
        lib.drax_request_text_add(request, param.encode())
    elif isinstance(param, bool):
        lib.drax_request_bool_add(request, param)
    elif isinstance(param, int):
        lib.drax_request_uint_add(request, param)
    elif isinstance(param, list):
        lib.drax_request_array_add(request, len(param))
        for item in param:
            _param_add(request, item)
    elif isinstance(param, dict):
        lib.drax_request_map_add(request, len(param))
        for name, item in param.items():
            _param_add(request, name)
            _param_add(request, item)
    else:
        assert param is None
        lib.drax_request_nil_add(request)


_SETTERS = {
    "ttl_ms": lib.drax_options_ttl_set,
    "lease": lib.drax_options_lease_set,
    "stale": lib.drax_options_stale_set,
    "limit": lib.drax_options_limit_set,
    "keys_only": lib.drax_options_keys_only_set,
    "after": lambda to, key: lib.drax_options_after_set(to, key, len(key)),
    "fence": lambda to, fence: lib.drax_options_fence_set(to, fence[0], len(fence[0]), fence[1]),
}


def options_new(given: dict[str, Any]) -> Any:
    """Options have their names in the protocol. Those that are false or None are omitted."""
    if not any(given.values()):
        return ffi.NULL
    options = owned(lib.drax_options_new(), lib.drax_options_destroy)
    for name, value in given.items():
        if value:
            check(_SETTERS[name](options, value) or 0)
    return options


def field_value(field: Any, name: str = "") -> Any:
    """Copies a field into Python's types. Bytes become str, except in a field named "value"."""
    kind = lib.drax_field_kind(field)
    if kind == lib.DRAX_FIELD_BYTES:
        size = ffi.new("size_t *")
        data = bytes_of(lib.drax_field_bytes(field, size), size[0])
        return data if name == "value" else decode(data)
    if kind == lib.DRAX_FIELD_INTEGER:
        return lib.drax_field_uint(field)
    if kind == lib.DRAX_FIELD_BOOL:
        return lib.drax_field_bool(field)
    items = [lib.drax_field_at(field, at) for at in range(lib.drax_field_count(field))]
    if kind == lib.DRAX_FIELD_MAP:
        names = (field_value(lib.drax_field_name(field, at)) for at in range(len(items)))
        return {name: field_value(item, name) for name, item in zip(names, items)}
    return [field_value(item) for item in items] if kind == lib.DRAX_FIELD_ARRAY else None
