"""Loads libdrax through cffi, and converts requests and results between Python and C.

cffi takes a mutex when it first looks up a function or a type, which could deadlock a signal
handler. So all functions and types are looked up at import. No Python function is ever passed to C,
because that needs executable memory, which MemoryDenyWriteExecute forbids.
"""

import contextlib
import functools
import json
import os
import pathlib
import shlex
import shutil
import types
from collections.abc import Sequence
from typing import Any, NamedTuple

import cffi

from ._values import Pair, decode, milliseconds, pairs_from_columns
from .errors import Error, NoMemory

_HERE = pathlib.Path(__file__).parent

ffi: Any = cffi.FFI()
ffi.cdef((_HERE / "libdrax.cdef").read_text(encoding="ascii"))

FOREVER = 2**64 - 1
ONE_KEY = ffi.NULL, 256 ** ffi.sizeof("size_t") - 1  # DRAX_ONE_KEY
_DETAIL = ffi.typeof("char[4608]")
_SIZE = ffi.typeof("size_t *")
_NUMBERS = ffi.typeof("uint64_t[]")
_POINTERS = ffi.typeof("const char *[]")
CHANGES = ffi.typeof("drax_changes_t **")
EVENT = ffi.typeof("drax_event_t *")
RESULT_POINTER = ffi.typeof("const drax_result_t **")
ADDRESS = ffi.typeof("void *")
_BUILD_PACKAGES = (
    "patchelf cmake make g++ pkgconf libzmq3-dev libczmq-dev libmsgpack-dev libleveldb-dev "
    "libxxhash-dev libbsd-dev libmd-dev"
)


def _source() -> str:
    """What pip installed this package from, according to its record (PEP 610)."""
    with contextlib.suppress(OSError, ValueError, KeyError):
        (path,) = _HERE.parent.glob("drax-*.dist-info/direct_url.json")
        record = json.loads(path.read_bytes())
        url = record["url"]
        if vcs := record.get("vcs_info"):
            url = f"{vcs['vcs']}+{url}@{vcs['commit_id']}"
        if "subdirectory" in record:
            url += f"#subdirectory={record['subdirectory']}"
        if not url.endswith(".whl"):
            return url
    return "CHECKOUT/bindings/python"


def _install_advice() -> str:
    return (
        "install Drax, or name the library's directory in LD_LIBRARY_PATH. Or install the build "
        "tools and repeat the installation, so that pip bundles the library. On Debian:\n"
        f"  apt install {_BUILD_PACKAGES}\n"
        f"  pip install --force-reinstall --no-deps --no-cache-dir {shlex.quote(_source())}"
    )


@functools.cache
def load(name: str) -> Any:
    """Loads a Drax library: the one that a wheel has bundled, or else one from the system's search
    path or from beside the draxd in PATH."""
    bundled = _HERE / "libs" / f"drax-{name}"
    paths = [str(bundled)] if bundled.exists() else [name]
    if not bundled.exists() and (draxd := shutil.which("draxd")):
        paths.append(os.path.join(os.path.dirname(os.path.realpath(draxd)), "..", "lib", name))
    failures = []
    for path in paths:
        try:
            return ffi.dlopen(path)
        except OSError as error:
            failures.append(error)
    advice = "this wheel was built for another system" if bundled.exists() else _install_advice()
    raise ImportError(f"{name} cannot be loaded: {advice}") from failures[0]


def text_of(pointer: Any) -> str:
    return ffi.string(pointer).decode("utf-8", "replace")


@functools.cache
def symbols(*, node: bool) -> Any:
    """The functions of libdrax, or those of libdrax_node, which most programs never load."""
    library = load("libdrax_node.so.0" if node else "libdrax.so.0")
    names = [name for name in dir(library) if name.startswith("drax_node_") == node]
    try:
        return types.SimpleNamespace(**{name: getattr(library, name) for name in names})
    except AttributeError as error:
        version = text_of(library.drax_version())
        raise ImportError(f"the libdrax that was found is too old: {version}") from error


lib = symbols(node=False)


class Kind(NamedTuple):
    """A type of libdrax objects."""

    pointer: Any  # the type of the `out` of its constructor
    destroy: Any
    survives_fork: bool = False


CACHE = Kind(ffi.typeof("drax_cache_t **"), lib.drax_cache_destroy, survives_fork=True)
CLIENT = Kind(ffi.typeof("drax_t **"), lib.drax_destroy)
FUTURE = Kind(ffi.typeof("drax_future_t **"), lib.drax_future_destroy)
KEEPER = Kind(ffi.typeof("drax_keeper_t **"), lib.drax_keeper_destroy)
LOCK = Kind(ffi.typeof("drax_lock_t **"), lib.drax_lock_destroy)
NOTIFIER = Kind(ffi.typeof("drax_notifier_t **"), lib.drax_notifier_destroy)
WATCH = Kind(ffi.typeof("drax_watch_t **"), lib.drax_watch_close)
_OPTIONS = Kind(ffi.typeof("drax_options_t **"), lib.drax_options_destroy)
_REQUEST = Kind(ffi.typeof("drax_request_t **"), lib.drax_request_destroy)


def detail_new() -> Any:
    """A buffer for the message of an error."""
    return ffi.new(_DETAIL)


def bytes_of(pointer: Any, size: int) -> bytes:
    return ffi.buffer(pointer, size)[:] if size else b""


def check(code: int, detail: str = "") -> int:
    if code < 0:
        raise Error.of(code, detail or text_of(lib.drax_error_text(code)))
    return code


class Owned:
    """`with` gives a pointer to the result of a drax_..._new, and destroys the object on exit."""

    def __init__(self, kind: Kind, pointer: Any) -> None:
        if not pointer:
            raise NoMemory("out of memory")
        self._destroy, self._holder = kind.destroy, ffi.new(kind.pointer, pointer)

    def __enter__(self) -> Any:
        return self._holder

    def __exit__(self, *_: object) -> None:
        self._destroy(self._holder)


def request_send(
    future: Any, method: str, kind: int, params: Sequence[object], given: dict[str, Any]
) -> None:
    """Submits a request for a future. `given` are its options."""
    with Owned(_REQUEST, lib.drax_request_new(method.encode(), kind)) as request:
        for param in params:
            _param_add(request[0], param)
        with options(given) as chosen:
            lib.drax_future_request(future, request, chosen)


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


def _after_set(to: Any, key: bytes) -> int:
    return lib.drax_options_after_set(to, key, len(key))


def _fence_set(to: Any, fence: tuple[bytes, int]) -> int:
    return lib.drax_options_fence_set(to, fence[0], len(fence[0]), fence[1])


def _timeout_set(to: Any, seconds: float) -> None:
    lib.drax_options_timeout_set(to, milliseconds(seconds, "timeout"))


_SETTERS = {
    "after": _after_set,
    "alias": lib.drax_options_alias_set,
    "count": lib.drax_options_count_set,
    "count_only": lib.drax_options_count_only_set,
    "fence": _fence_set,
    "from": lib.drax_options_from_set,
    "full": lib.drax_options_full_set,
    "keep_lease": lib.drax_options_keep_lease_set,
    "keep_value": lib.drax_options_keep_value_set,
    "keys_only": lib.drax_options_keys_only_set,
    "lease": lib.drax_options_lease_set,
    "limit": lib.drax_options_limit_set,
    "pairs": lib.drax_options_pairs_set,
    "previous": lib.drax_options_previous_set,
    "reverse": lib.drax_options_reverse_set,
    "revision": lib.drax_options_revision_set,
    "shallow": lib.drax_options_shallow_set,
    "stale": lib.drax_options_stale_set,
    "timeout": _timeout_set,
    "ttl_ms": lib.drax_options_ttl_set,
    "with_keys": lib.drax_options_with_keys_set,
}


def options(given: dict[str, Any]) -> Owned:
    """Options have their names in the protocol. Those that are None are omitted."""
    pointer = lib.drax_options_new()
    owned = Owned(_OPTIONS, pointer)
    try:
        for name, value in given.items():
            if value is not None and (code := _SETTERS[name](pointer, value)):
                check(code)
    except BaseException:
        owned.__exit__()
        raise
    return owned


STALE = options({"stale": True}).__enter__()[0]  # shared by all direct gets, and never destroyed


def result_value(result: Any) -> bytes:
    size = ffi.new(_SIZE)
    return bytes_of(lib.drax_result_value(result, size), size[0])


def result_pair(result: Any) -> Pair:
    size = ffi.new(_SIZE)
    key = decode(bytes_of(lib.drax_result_key(result, size), size[0]))
    lease = lib.drax_result_lease(result) or None
    return Pair(key, result_value(result), lib.drax_result_index(result), lease=lease)


def _field_bytes(field: Any) -> bytes:
    size = ffi.new(_SIZE)
    return bytes_of(lib.drax_field_bytes(field, size), size[0])


def _pairs(field: Any) -> list[Pair]:
    """Copies a page of any length with seven calls into C."""
    count, unpack = lib.drax_field_count(field), ffi.unpack
    numbers, pointers = ffi.new(_NUMBERS, count), ffi.new(_POINTERS, count)

    def integers(name: bytes) -> list[Any]:
        found = lib.drax_field_column(field, name, numbers, ffi.NULL)
        return unpack(numbers, count) if found else [None] * count

    def strings(name: bytes) -> list[bytes]:
        lib.drax_field_column(field, name, numbers, pointers)
        return [unpack(data, size) if size else b"" for data, size in zip(pointers, numbers)]

    return pairs_from_columns(
        count,
        key=map(decode, strings(b"key")),
        value=strings(b"value"),
        index=integers(b"index"),
        created=integers(b"created"),
        version=integers(b"version"),
        lease=[lease or None for lease in integers(b"lease")],
    )


def field_value(field: Any, name: str = "") -> Any:
    """Copies a field into Python's types. Bytes become str, except in a field named "value". An
    array named "pairs" becomes a list of Pair."""
    kind = lib.drax_field_kind(field)
    if kind == lib.DRAX_FIELD_BYTES:
        data = _field_bytes(field)
        return data if name == "value" else decode(data)
    if kind == lib.DRAX_FIELD_INTEGER:
        return lib.drax_field_uint(field)
    if kind == lib.DRAX_FIELD_BOOL:
        return lib.drax_field_bool(field)
    if kind == lib.DRAX_FIELD_ARRAY and name == "pairs":
        return _pairs(field)
    items = [lib.drax_field_at(field, at) for at in range(lib.drax_field_count(field))]
    if kind == lib.DRAX_FIELD_MAP:
        names = [decode(_field_bytes(lib.drax_field_name(field, at))) for at in range(len(items))]
        return {name: field_value(item, name) for name, item in zip(names, items)}
    return [field_value(item) for item in items] if kind == lib.DRAX_FIELD_ARRAY else None
