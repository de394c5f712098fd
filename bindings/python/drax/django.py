"""A cache backend for Django 3.2 and later. See docs/DJANGO.md.

    CACHES = {"default": {"BACKEND": "drax.django.DraxCache", "LOCATION": BASE_DIR / "data"}}

Django creates a backend for each thread or task, and its checks create one in every management
command. So a backend owns nothing: the process owns the clients, and opens each at its first use.
"""

import contextlib
import hashlib
import multiprocessing.util
import os
import pickle
import random
import re
import shutil
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Any

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from . import txn
from ._blocking import Client, connect, open
from ._sleep import now
from .errors import InvalidArgument, KeyExists, KeyNotFound, Timeout, TooLarge, UnknownMethod

__all__ = ["DraxCache"]

_KEY_BYTES_MAX = 4095  # one below the protocol's limit, because the key's range must end after it
_TXN_OPERATIONS_MAX = 1024
_INT64 = range(-(2**63), 2**63)
_CONFLICT_PAUSE_S = 0.002, 0.064  # the longest pause after the first conflict, and after any
_ADDRESS = re.compile(r"\w+://.*|[^/]*:\d+")

_clients: dict[Hashable, Client] = {}
_random = random.SystemRandom()  # it differs after a fork, and leaves the site's seed alone


class _Serializer:
    """Stores an integer as decimal text, so that a node can add to it, and pickles other values."""

    def dumps(self, value: object) -> bytes:
        if type(value) is int and value in _INT64:  # not a bool, which must come back as one
            return b"%d" % value
        return pickle.dumps(value, pickle.HIGHEST_PROTOCOL)

    def loads(self, data: bytes) -> Any:
        return pickle.loads(data) if data.startswith(pickle.PROTO) else int(data)


def _client_keep(name: Hashable, create: Callable[[], Client]) -> Client:
    """Takes no mutex, because a fork could leave that locked."""
    if name not in _clients:
        new = create()
        if _clients.setdefault(name, new) is not new:  # another thread was faster
            new.close()
    return _clients[name]


def _tests_run() -> bool:
    """Whether `setup_test_environment` is in effect, as in `manage.py test` and pytest-django.

    The public sign, `mail.outbox`, also appears when a site uses the email backend `locmem`.
    """
    return hasattr(getattr(sys.modules.get("django.test.utils"), "_TestState", None), "saved_data")


def _test_store_open(max_request: object) -> Client:
    """`atexit` would not remove the stores of the workers of `manage.py test --parallel`."""
    home = tempfile.mkdtemp(prefix="drax-test-")
    multiprocessing.util.Finalize(None, shutil.rmtree, [home], exitpriority=0)
    db = open(home, max_request=max_request, witness_dir="none", log_level="error")
    multiprocessing.util.Finalize(None, db.close, exitpriority=1)
    return db


def _range_of(key: bytes) -> tuple[bytes, bytes]:
    """In a transaction, a missing key is an error, but an empty range is not."""
    return key, key + b"\0"


class DraxCache(BaseCache):
    """LOCATION is the data directory, and OPTIONS are the other arguments of `drax.open`.

    Without LOCATION, OPTIONS are the arguments of `drax.connect`, and must include `endpoints`.
    The option `serializer` replaces pickle, as in Django's backend for Redis.
    """

    def __init__(self, location: str | os.PathLike[str], params: dict[str, Any]) -> None:
        super().__init__(params)
        self._home, self._options = os.fspath(location), dict(params.get("OPTIONS", {}))
        if bool(self._home) == ("endpoints" in self._options) or _ADDRESS.fullmatch(self._home):
            raise ImproperlyConfigured(
                "DraxCache needs either a data directory in LOCATION, or the addresses of a "
                'cluster in OPTIONS, such as {"endpoints": "10.0.0.1:2380"}'
            )
        if not self._options.pop("shared", True):
            raise ImproperlyConfigured("DraxCache always opens its store with shared=True")
        serializer = self._options.pop("serializer", _Serializer)
        serializer = import_string(serializer) if isinstance(serializer, str) else serializer
        self._serializer = serializer() if callable(serializer) else serializer
        self._store_name = self._home, repr(sorted(self._options.items()))
        prefix = urllib.parse.quote(str(self.key_prefix), safe="")
        self._directory = f"django-{prefix}/".encode() if prefix else b"django/"

    def get_client(self) -> Client:
        """Returns this process's client of the store, and opens it if necessary. Do not close it.

        Under Django's test runner, each process gets a temporary store instead.
        """
        if _tests_run():
            name = self._store_name, os.getpid()
            return _client_keep(name, lambda: _test_store_open(self._options.get("max_request")))
        return _client_keep(self._store_name, self._store_open)

    def _store_open(self) -> Client:
        if self._home:
            return open(self._home, shared=True, **self._options)
        return connect(**self._options)

    def _key(self, key: object, version: int | None) -> bytes:
        """A key that is too long ends in its hash, and is then longer than any key without one."""
        name = self.make_key(key, version=version)
        self.validate_key(name)
        whole = self._directory + name.encode("utf-8", "surrogatepass")
        if len(whole) < _KEY_BYTES_MAX:
            return whole
        digest = hashlib.sha256(whole).hexdigest().encode()
        return whole[: _KEY_BYTES_MAX - len(digest)] + digest

    def get_backend_timeout(self, timeout: Any = DEFAULT_TIMEOUT) -> float | None:
        """Returns the TTL in seconds, 0 if the key expires at once, or None if it never does."""
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return None if seconds is None else max(0.0, float(seconds))

    def _dumps(self, value: object) -> bytes:
        data = self._serializer.dumps(value)
        return b"%d" % data if isinstance(data, int) else data  # from a serializer for Redis

    def _batch_run(self, operations: list[txn.Operation]) -> list[Any]:
        """Returns their results. They run in one transaction if they fit, and else in several."""
        if len(operations) <= _TXN_OPERATIONS_MAX:
            try:
                return self.get_client().txn(then=operations).results if operations else []
            except TooLarge:
                if len(operations) == 1:
                    raise
        half = len(operations) // 2
        return self._batch_run(operations[:half]) + self._batch_run(operations[half:])

    def get(self, key: object, default: Any = None, version: int | None = None) -> Any:
        data = self.get_client().get(self._key(key, version))
        return default if data is None else self._serializer.loads(data)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        names = list(keys)
        reads = [txn.get_range(*_range_of(self._key(key, version))) for key in names]
        found = zip(names, self._batch_run(reads))
        return {key: self._serializer.loads(pairs[0].value) for key, pairs in found if pairs}

    def has_key(self, key: object, version: int | None = None) -> bool:
        return self.get_client().exists(self._key(key, version))

    def add(
        self, key: object, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None
    ) -> bool:
        ttl = self.get_backend_timeout(timeout)
        if ttl == 0:
            return not self.has_key(key, version)
        try:
            self.get_client().put(self._key(key, version), self._dumps(value), ttl=ttl, if_index=0)
        except KeyExists:
            return False
        return True

    def set(
        self, key: object, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None
    ) -> None:
        ttl = self.get_backend_timeout(timeout)
        if ttl == 0:
            self.delete(key, version)
        else:
            self.get_client().put(self._key(key, version), self._dumps(value), ttl=ttl)

    def set_many(
        self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: int | None = None
    ) -> list[Any]:
        ttl = self.get_backend_timeout(timeout)
        if ttl == 0:
            self.delete_many(data, version)
        else:
            pairs = [(self._key(key, version), self._dumps(value)) for key, value in data.items()]
            self._batch_run([txn.put(key, value, ttl=ttl) for key, value in pairs])
        return []

    def touch(
        self, key: object, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None
    ) -> bool:
        ttl = self.get_backend_timeout(timeout)
        if ttl == 0:
            return self.delete(key, version)
        try:
            self.get_client().touch(self._key(key, version), ttl=ttl)
        except KeyNotFound:
            return False
        return True

    def incr(self, key: object, delta: Any = 1, version: int | None = None) -> Any:
        """Atomically adds to the value, which keeps its TTL. A missing key raises ValueError."""
        db, name = self.get_client(), self._key(key, version)
        if type(delta) is int and delta in _INT64:
            # A node adds only 64-bit integers, and only after the upgrade to 0.10.0 is finished.
            with contextlib.suppress(InvalidArgument, UnknownMethod):
                if done := db.txn([txn.exists(name)], [txn.incr(name, delta)]):
                    return done.results[0]
                raise ValueError(f"Key '{key}' not found")
        pause, longest = _CONFLICT_PAUSE_S
        deadline = now() + db._engine.timeout
        while True:
            try:
                old = db.pair(name)
            except KeyNotFound:
                raise ValueError(f"Key '{key}' not found") from None
            total = self._serializer.loads(old.value) + delta
            write = txn.put(name, self._dumps(total), keep_lease=True)
            if db.txn([txn.index(name, "=", old.index)], [write]):
                return total
            if now() >= deadline:
                raise Timeout(f"other clients kept changing the key '{key}', so nothing was added")
            time.sleep(_random.uniform(0, pause))
            pause = min(2 * pause, longest)

    async def aincr(self, key: object, delta: Any = 1, version: int | None = None) -> Any:
        """Django's own `aincr` reads and then writes, and so is not atomic."""
        return await sync_to_async(self.incr)(key, delta, version)

    def delete(self, key: object, version: int | None = None) -> bool:
        return self.get_client().delete_range(*_range_of(self._key(key, version))) > 0

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        self._batch_run([txn.delete_range(*_range_of(self._key(key, version))) for key in keys])

    def clear(self) -> None:
        """Deletes only the keys of the caches that have this KEY_PREFIX."""
        self.get_client().delete_prefix(self._directory)
