"""Loads libdrax through cffi, and converts requests and results between Python and C.

cffi takes a mutex when it first looks up a function or a type, which could deadlock a signal
handler. So all functions and types are looked up at import. No Python function is ever passed to C,
because that needs executable memory, which MemoryDenyWriteExecute forbids.

cffi releases the GIL in every call, and if other threads are waiting for it, each release costs
context switches. So a request and its result each cross as one array of items (drax_item_t).
"""

import contextlib
import functools
import io
import json
import os
import pathlib
import shlex
import shutil
import types
from typing import Any, NamedTuple

from ._declared import ffi as _declared
from ._values import Pair, decode, pairs_from_columns, with_ttl
from .errors import Error, NoMemory

_HERE = pathlib.Path(__file__).parent

ffi: Any = _declared
new, unpack, _from_buffer = ffi.new, ffi.unpack, ffi.from_buffer
_new_uncleared = ffi.new_allocator(should_clear_after_alloc=False)

FOREVER = 2**64 - 1
ONE_KEY = ffi.NULL, 256 ** ffi.sizeof("size_t") - 1  # DRAX_ONE_KEY
_DETAIL = ffi.typeof("char[4608]")
_SIZE = ffi.typeof("size_t *")
_NUMBERS = ffi.typeof("uint64_t[]")
_CHARS = ffi.typeof("char[]")
_ITEMS = ffi.typeof("drax_item_t[]")
_COLUMN_BYTES = 1 << 16  # a larger column takes another call
RESULT_ITEMS = 21  # a map of ten fields; a larger one takes another call
VALUE_BYTES = 4096  # a larger value takes another call
VALUE = ffi.typeof(f"char[{VALUE_BYTES}]")
CHANGES = ffi.typeof("drax_changes_t **")
COUNTER = ffi.typeof("uint64_t *")
EVENT = ffi.typeof("drax_event_t *")
RESULT_POINTER = ffi.typeof("const drax_result_t **")
ADDRESS = ffi.typeof("void *")
_BUILD_PACKAGES = (
    "patchelf binutils make pkgconf libc6-dev libzmq3-dev libczmq-dev libmsgpack-dev "
    "libleveldb-dev libxxhash-dev libbsd-dev libmd-dev"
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
        "tools of Drax's docs/reference/INSTALL.md and repeat the installation, so that pip "
        "bundles the library. On Debian, the rest is:\n"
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
    own = [name for name in dir(library) if name.lower().startswith("drax_")]
    names = [name for name in own if name.startswith("drax_node_") == node]
    try:
        return types.SimpleNamespace(**{name: getattr(library, name) for name in names})
    except ffi.error as error:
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

_NIL, _BOOL, _INTEGER = lib.DRAX_FIELD_NIL, lib.DRAX_FIELD_BOOL, lib.DRAX_FIELD_INTEGER
_BYTES, _ARRAY, _MAP = lib.DRAX_FIELD_BYTES, lib.DRAX_FIELD_ARRAY, lib.DRAX_FIELD_MAP


def detail_new() -> Any:
    """A buffer for the message of an error."""
    return new(_DETAIL)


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
        self._destroy, self._holder = kind.destroy, new(kind.pointer, pointer)

    def __enter__(self) -> Any:
        return self._holder

    def __exit__(self, *_: object) -> None:
        self._destroy(self._holder)


def _items_add(items: list[tuple[object, ...]], value: object) -> None:
    if isinstance(value, bytes):
        items.append((_BYTES, len(value), _from_buffer(value)))
    elif isinstance(value, str):
        text = value.encode()
        items.append((_BYTES, len(text), _from_buffer(text), True))
    elif isinstance(value, int):
        items.append((_BOOL if isinstance(value, bool) else _INTEGER, value))
    elif isinstance(value, (list, tuple)):
        items.append((_ARRAY, len(value)))
        for each in value:
            _items_add(items, each)
    elif isinstance(value, dict):
        given = [pair for pair in value.items() if pair[1] is not None]
        items.append((_MAP, len(given)))
        for name, each in given:
            _items_add(items, name)
            _items_add(items, each)
    else:
        assert value is None
        items.append((_NIL,))


class Items:
    """A list or a dict as an `array` of items, which is valid as long as this object is. Entries of
    a dict that are None are omitted."""

    def __init__(self, value: object) -> None:
        self._buffers: list[tuple[object, ...]] = []
        _items_add(self._buffers, value)
        self.array = new(_ITEMS, self._buffers)


@functools.lru_cache(maxsize=128)
def option_items(*given: tuple[str, object]) -> Items:
    """Cached, because most requests repeat their options, which take longer than the rest."""
    return Items(dict(given))


def options(given: dict[str, Any]) -> Owned:
    """Options have their names in the protocol. Those that are None are omitted."""
    items = Items(given)
    pointer = lib.drax_options_new()
    owned = Owned(_OPTIONS, pointer)
    try:
        check(lib.drax_options_items_set(pointer, items.array))
    except BaseException:
        owned.__exit__()
        raise
    return owned


STALE = options({"stale": True}).__enter__()[0]  # shared by all direct gets, and never destroyed


def result_value(result: Any) -> bytes:
    size = new(_SIZE)
    return bytes_of(lib.drax_result_value(result, size), size[0])


def result_pair(result: Any) -> Pair:
    size = new(_SIZE)
    key = decode(bytes_of(lib.drax_result_key(result, size), size[0]))
    lease = lib.drax_result_lease(result) or None
    pair = Pair(key, result_value(result), lib.drax_result_index(result), lease=lease)
    return with_ttl(pair, lib.drax_result_ttl_ms(result))


def _pairs(field: Any, count: int) -> list[Pair]:
    """Copies a page of any length with a few calls into C, one column at a time."""
    numbers, absent = new(_NUMBERS, count), [None] * count

    def integers(name: bytes) -> list[Any]:
        found = lib.drax_field_column(field, name, numbers, ffi.NULL)
        return unpack(numbers, count) if found else absent

    def strings(name: bytes, capacity: int = _COLUMN_BYTES) -> tuple[bytes, list[int]]:
        joined = _new_uncleared(_CHARS, capacity)
        size = lib.drax_field_column_copy(field, name, numbers, joined, capacity)
        if size > capacity:
            return strings(name, size)
        return unpack(joined, size), unpack(numbers, count)

    names, sizes = strings(b"key")
    if names.isascii():
        keys = map(io.StringIO(names.decode(), newline="").read, sizes)
    else:
        keys = map(decode, map(io.BytesIO(names).read, sizes))
    contents, sizes = strings(b"value")
    values = map(io.BytesIO(contents).read, sizes)
    created = version = lease = integers(b"created")
    if created is not absent:  # a read with `full`
        version, lease = integers(b"version"), integers(b"lease")
    return pairs_from_columns(keys, values, integers(b"index"), created, version, lease)


def items_new(count: int = RESULT_ITEMS) -> Any:
    """Room for the items of a result."""
    return new(_ITEMS, count)


def _item_value(item: Any, name: str = "") -> Any:
    kind, number = item.kind, item.number
    if kind == _BYTES:
        data = unpack(item.bytes, number) if number else b""
        return data if name == "value" else data.decode("utf-8", "surrogateescape")
    if kind == _INTEGER:
        return number
    if kind == _BOOL:
        return bool(number)
    if kind == _ARRAY and name == "pairs":
        return _pairs(item.field, number)
    return field_value(item.field, 1 + 2 * number) if kind in (_ARRAY, _MAP) else None


def items_value(items: Any) -> Any:
    """Copies what drax_field_items has written into Python's types. Bytes become str, except in a
    field named "value". An array named "pairs" becomes a list of Pair."""
    head = items[0]
    if head.kind == _ARRAY:
        return [_item_value(item) for item in items[1 : 1 + head.number]]
    end = 1 + 2 * head.number
    if end > len(items):
        return field_value(head.field, end)
    found = {}
    for at in range(1, end, 2):
        label, item = items[at], items[at + 1]
        name = unpack(label.bytes, label.number).decode("utf-8", "surrogateescape")
        found[name] = item.number if item.kind == _INTEGER else _item_value(item, name)
    return found


def field_value(field: Any, count: int = RESULT_ITEMS) -> Any:
    """As `items_value`, for a map, or for an array that has fewer than `count` items."""
    items = items_new(count)
    lib.drax_field_items(field, items, count)
    return items_value(items)
