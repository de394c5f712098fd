"""What DraxCache promises beyond Django's own tests of caches. test_django.py runs this."""

import asyncio
import json
import multiprocessing
import pathlib
import tarfile
import tempfile
import types
import unittest.mock
import warnings
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from django.core.cache.backends.base import CacheKeyWarning
from django.core.exceptions import ImproperlyConfigured

import drax
from drax.django import DraxCache

HOME = tempfile.TemporaryDirectory()
OLD_STORES = pathlib.Path(__file__).resolve().parents[1] / "compat/releases/0.9.0/data.tar.gz"
CALLERS, ROUNDS = 4, 10


def backend(prefix: str = "", **options: Any) -> DraxCache:
    return DraxCache(HOME.name, {"KEY_PREFIX": prefix, "OPTIONS": {"timeout": 60, **options}})


def tearDownModule() -> None:
    backend().get_client().close()
    HOME.cleanup()


def race(_: int) -> list[tuple[bool, int, float]]:
    cache = backend()
    return [
        (cache.add(f"lock{number}", 1), cache.incr("integer"), cache.incr("float"))
        for number in range(ROUNDS)
    ]


class Json:
    dumps, loads = staticmethod(json.dumps), staticmethod(json.loads)


class Backend(unittest.TestCase):
    def setUp(self) -> None:
        self.cache = backend()
        self.db = self.cache.get_client()
        self.db.delete_range("\0", "")

    def keys(self) -> list[str]:
        return [pair.key for pair in self.db.get_range("", keys_only=True)]

    def test_add_and_incr_are_atomic_across_processes(self) -> None:
        self.cache.set_many({"integer": 0, "float": 0.0})
        with multiprocessing.get_context("fork").Pool(CALLERS) as pool:
            results = pool.map_async(race, range(CALLERS), 1).get(120)
        added, integers, floats = zip(*(each for result in results for each in result))
        self.assertEqual(sum(added), ROUNDS)
        for sums in integers, floats:
            self.assertCountEqual(sums, range(1, CALLERS * ROUNDS + 1))

    def test_aincr_is_atomic(self) -> None:
        async def sums() -> list[int]:
            return await asyncio.gather(*(self.cache.aincr("n") for _ in range(ROUNDS)))

        self.cache.set("n", 0)
        self.assertCountEqual(asyncio.run(sums()), range(1, ROUNDS + 1))

    def test_incr_keeps_the_ttl_of_any_number(self) -> None:
        for value, delta in (1, 2), (1, 0.5), (0.5, 1), (2**63 - 1, 1), (2**63, -1), (1, 2**64):
            for timeout in 5000, None:
                self.cache.set("n", value, timeout)
                self.assertEqual(self.cache.incr("n", delta), value + delta)
                self.assertEqual(self.cache.get("n"), value + delta)
                self.assertAlmostEqual(self.db.pair("django/:1:n").ttl or 0, timeout or 0, -3)

    def test_the_node_adds_integers(self) -> None:
        """So a busy counter has no conflicts to retry."""
        self.cache.set("n", 1)
        with unittest.mock.patch.object(drax.Client, "pair", side_effect=AssertionError):
            self.assertEqual(self.cache.decr("n", 3), -2)

    def test_a_store_of_cluster_version_5_adds_integers_without_an_operator(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        with tarfile.open(OLD_STORES) as archive:
            archive.extractall(folder, [each for each in archive if each.name.startswith("locks")])
        cache = DraxCache(f"{folder}/locks", {"OPTIONS": {"timeout": 60}})
        with cache.get_client() as db:
            cache.set("n", 1)
            self.assertEqual((cache.incr("n"), cache.get("n")), (2, 2))
            self.assertEqual(db.status()["level"], 6)

    def test_an_incr_that_always_loses_pauses_and_times_out(self) -> None:
        def overtaken(data: bytes) -> float:
            conflicts.append(self.db.put("django/:1:n", data))
            assert len(conflicts) < 200, "it neither pauses nor ends"
            return json.loads(data)

        conflicts: list[int] = []
        cache = backend(timeout=2, serializer=types.SimpleNamespace(dumps=str, loads=overtaken))
        self.db.put("django/:1:n", "0.5")
        with cache.get_client():
            self.assertRaises(drax.Timeout, cache.incr, "n")
        self.assertEqual(self.db.get("django/:1:n"), b"0.5")

    def test_a_failed_incr_changes_nothing(self) -> None:
        self.cache.set("text", "7")
        self.assertRaises(TypeError, self.cache.incr, "text")
        for delta in 1, 0.5:
            self.assertRaisesRegex(ValueError, "not found", self.cache.incr, "absent", delta)
        self.assertEqual(self.cache.get_many(["text", "absent"]), {"text": "7"})

    def test_values_keep_their_types(self) -> None:
        for value in True, 0, -1, "1", b"1", 1.0, None, 10**5000:
            self.cache.set("k", value)
            found = self.cache.get("k", "absent")
            self.assertTrue(found == value and type(found) is type(value), type(value))

    def test_clear_deletes_only_the_keys_of_its_prefix(self) -> None:
        own = ["django", "django0", "djangos/k", "settings/k"]
        for key in own:
            self.db.put(key, "1")
        caches = [backend(prefix) for prefix in ("", "/", "a", "a/b", "a%2Fb", "a:1")]
        for cache in caches:
            cache.set("k", 1)
            cache.set("k", 2, version=2)
        while caches:
            caches.pop(0).clear()
            self.assertEqual([cache.get("k") for cache in caches], [1] * len(caches))
        self.assertEqual(self.keys(), own)

    def test_keys_of_any_length_stay_distinct(self) -> None:
        keys = ["k" * length for length in range(4080, 4100)]
        keys += ["é" * 9000 + "a", "é" * 9000 + "b", "", "\0", "\ud800"]
        values = {key: number for number, key in enumerate(keys)}
        with warnings.catch_warnings(action="ignore", category=CacheKeyWarning):
            self.cache.set_many(values)
            self.assertEqual(self.cache.get_many(keys), values)
            self.assertEqual([self.cache.delete(key) for key in keys], [True] * len(keys))
        self.assertEqual(self.keys(), [])

    def test_a_value_that_is_too_large_raises_and_changes_nothing(self) -> None:
        self.cache.set("k", "old")
        for large in bytes(2 << 20), bytes(17 << 20):
            self.assertRaises(drax.TooLarge, self.cache.set, "k", large)
            self.assertRaises(drax.TooLarge, self.cache.add, "new", large)
            self.assertRaises(drax.TooLarge, self.cache.set_many, {"k": large})
        self.assertEqual(self.cache.get_many(["k", "new"]), {"k": "old"})

    def test_batches_can_exceed_a_transaction(self) -> None:
        for count, size in (0, 0), (1025, 1), (17, 1 << 20):
            values = {str(number): bytes([number % 256]) * size for number in range(count)}
            self.assertEqual(self.cache.set_many(values), [])
            self.assertTrue(self.cache.get_many(iter(values)) == values, count)
            self.cache.delete_many(iter(values))
            self.assertEqual(self.keys(), [])

    def test_threads_share_one_client_which_a_request_does_not_close(self) -> None:
        with ThreadPoolExecutor(CALLERS) as pool:
            (client,) = set(pool.map(lambda _: backend(timeout=61).get_client(), range(CALLERS)))
        with client:
            backend(timeout=61).close()
            self.assertIsNone(backend(timeout=61).get("k"))

    def test_a_serializer_replaces_pickle(self) -> None:
        for serializer in Json, Json(), f"{__name__}.Json":
            cache = backend(serializer=serializer)
            cache.set_many({"list": ["a"], "n": 1})
            self.assertEqual((cache.get("list"), cache.incr("n")), (["a"], 2))
            self.assertEqual(self.db.get("django/:1:list"), b'["a"]')

    def test_endpoints_name_a_node_that_runs_elsewhere(self) -> None:
        cache = DraxCache("", {"OPTIONS": {"endpoints": HOME.name, "timeout": 60}})
        with cache.get_client():
            cache.set("k", "v")
        self.assertEqual(self.cache.get("k"), "v")

    def test_bad_settings_are_named(self) -> None:
        for location in "", "127.0.0.1:2380", "redis://127.0.0.1/0":
            self.assertRaisesRegex(ImproperlyConfigured, "LOCATION", DraxCache, location, {})
        self.assertRaises(ImproperlyConfigured, backend, endpoints=HOME.name)
        self.assertRaisesRegex(ImproperlyConfigured, "shared", backend, shared=False)
        self.assertIs(backend(shared=True).get_client(), self.db)
        self.assertRaisesRegex(drax.Usage, "votres", backend(votres=3).get, "k")
