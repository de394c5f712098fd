"""`drax-cli import --from-etcd`. The source is another Drax, so that these tests need no etcd."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc

from etcd_harness import EtcdTestCase
from grpc_client import GrpcClient, error_of
from harness import CLI, Process, cli_run, ports_find, sanitizer_check, wait_until

EVERYTHING: dict[str, Any] = {"key": b"\0", "range_end": b"\0"}
MARKER = b"drax-import-unfinished"
LEASE = 0x694D77AA9E38260F
EXIT_NOT, EXIT_USAGE, EXIT_UNAVAILABLE, EXIT_PROTOCOL, EXIT_DENIED = 1, 64, 69, 76, 77


def contents(client: GrpcClient) -> list[tuple[bytes, bytes, int]]:
    return [(pair.key, pair.value, pair.lease) for pair in client.call("Range", **EVERYTHING).kvs]


class Import(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.source = self.etcd_node("source")
        self.target = self.etcd_node("target", flags=["--max-request", "100000"])
        self.old, self.new = GrpcClient(self, self.source), GrpcClient(self, self.target)
        self.command = ["import", "--from-etcd", self.source.etcd]

    def imports(self, *flags: str, code: int = 0) -> str:
        """Runs an import that must end with this exit code, and returns its messages."""
        got, _, err = cli_run(*self.command, "--observe=0", *flags, endpoints=self.target.addr)
        self.assertEqual(got, code, err)
        return str(err)

    def import_start(self, observe_s: int, last_key: bytes) -> Process:
        """Returns when the import has written `last_key`."""
        before = self.target.call("exists", MARKER)["revision"]
        process = Process([CLI, "--endpoints", self.target.addr, *self.command,
                           f"--observe={observe_s}s"])
        self.addCleanup(process.close)
        wait_until(lambda: self.new.keys(key=last_key, min_mod_revision=before + 1), 60, "the keys")
        return process

    def import_during(self, action: Callable[[], Any], undo: Callable[[], Any]) -> tuple[int, str]:
        """Runs the action after the keys were copied, and before the import checks the source."""
        for observe_s in (1, 4, 16, 64):
            start = time.monotonic()
            process = self.import_start(observe_s, b"z")
            action()
            in_time = time.monotonic() - start < observe_s
            code = process.wait(120)
            process.close()
            sanitizer_check("drax-cli", process.lines())
            undo()
            if in_time:
                return code, "\n".join(process.lines())
            self.target.call("delete_range", b"\0", "")
        raise AssertionError("the action never came in time")

    def test_keys_leases_and_revisions(self) -> None:
        self.source.call("revision_raise", 5_000_000)
        for lease in (LEASE, -7, 2):
            self.old.call("LeaseGrant", TTL=600, ID=lease)
        numbered = self.old.grant(900)
        self.old.put_all([b"many/%04d" % i for i in range(1500)], b"v" * 500)
        self.old.put_all([b"leased/%d" % i for i in range(3)], b"", lease=LEASE)
        self.old.put(b"\0\xff", b"\xff\0" * 40000, lease=-7)
        self.old.put(b"\xff" * 4096, lease=numbered)
        waiters = [b"lock/%x" % lease for lease in (LEASE, numbered)]  # the first sorts last
        self.old.put(waiters[0], lease=LEASE)
        revision = self.old.put(waiters[1], lease=numbered)

        self.assertRegex(self.imports(), r"imported 1507 keys.*\nimported 4 leases")
        self.assertEqual(contents(self.new), contents(self.old))
        self.assertEqual(self.new.keys(max_create_revision=revision, **EVERYTHING), [])
        holder, waiter = (self.new.call("Range", key=key).kvs[0] for key in waiters)
        self.assertLess(holder.create_revision, waiter.create_revision)
        self.assertCountEqual([lease.ID for lease in self.new.call("LeaseLeases").leases],
                              [LEASE, -7, 2, numbered])
        self.assertEqual(self.new.call("LeaseTimeToLive", ID=numbered).grantedTTL, 900)
        self.assertIn("compacted", error_of(self.new.call, "Range", key=b"k", revision=revision))
        self.assertIn("Drax already has the key", self.imports(code=EXIT_NOT))

    def test_the_keys_of_the_daily_backup_are_not_in_the_way(self) -> None:
        self.old.put_all([b"-", b".drax/backup-attempt", b"k"])
        self.new.put(b".drax/backup")
        self.imports()
        self.assertEqual(contents(self.new), contents(self.old))

    def test_an_interrupted_import_is_repeated(self) -> None:
        self.old.call("LeaseGrant", TTL=600, ID=LEASE)
        self.old.put(b"deleted")
        self.old.put(b"z", lease=LEASE)
        self.import_start(3600, b"z").close()
        self.assertEqual(self.new.keys(key=MARKER), [MARKER])
        self.assertIn("is unfinished", self.imports("--prefix=z", code=EXIT_NOT))
        self.new.put(b"foreign")
        self.assertIn("already has the key 'foreign'", self.imports(code=EXIT_NOT))
        self.new.call("DeleteRange", key=b"foreign")
        self.old.call("DeleteRange", key=b"deleted")
        self.imports()
        self.assertEqual(contents(self.new), [(b"z", b"v", LEASE)])

    def test_a_source_that_is_in_use(self) -> None:
        self.old.call("LeaseGrant", TTL=600, ID=LEASE)
        self.old.put(b"k")
        self.old.put(b"z", lease=LEASE)

        def fails(sign: str, action: Callable[[], Any]) -> None:
            code, err = self.import_during(action, lambda: self.old.put(b"k"))
            self.assertEqual(code, EXIT_NOT, err)
            self.assertIn(f"still in use: {sign}", err)

        fails("the key 'k' was written", lambda: self.old.put(b"k"))
        fails("a key was deleted", lambda: self.old.call("DeleteRange", key=b"k"))
        number = self.source.call("get", "z")["lease"]
        wait_until(lambda: self.old.call("LeaseTimeToLive", ID=LEASE).TTL < 597, 60, "time passes")
        fails(f"the lease {LEASE:#x} was renewed",
              lambda: self.source.call("lease_keepalive", number))

    def test_a_lease_that_ends_meanwhile_is_no_write(self) -> None:
        def lease_add() -> None:
            self.old.call("LeaseGrant", TTL=600, ID=LEASE)
            self.old.put(b"z", lease=LEASE)

        lease_add()
        code, err = self.import_during(lambda: self.old.call("LeaseRevoke", ID=LEASE), lease_add)
        self.assertEqual(code, 0, err)

    def test_an_import_yields_to_another_one(self) -> None:
        self.old.put(b"z")
        code, err = self.import_during(lambda: self.new.put(MARKER, b""), lambda: None)
        self.assertEqual((code, "another import has begun" in err), (EXIT_NOT, True), err)
        self.assertEqual(self.new.keys(key=MARKER), [MARKER])

    def test_a_prefix_joins_other_data(self) -> None:
        self.new.put(b"app")
        self.old.put_all([b"app", b"app/a", b"app0"], b"old")
        self.imports("--prefix=app/")
        self.assertEqual(contents(self.new), [(b"app", b"v", 0), (b"app/a", b"old", 0)])

    def test_what_cannot_be_imported_is_named(self) -> None:
        self.old.put_all([b"big1", b"big2"], b"v" * 100001)
        self.old.put(b"small")
        err = self.imports(code=EXIT_USAGE)
        self.assertRegex(err, r"(?s)'big1'.*'big2'.*2 keys cannot be imported.*unfinished")
        self.old.call("DeleteRange", key=b"big", range_end=b"c")
        self.old.call("LeaseGrant", TTL=600, ID=self.new.grant(60))
        self.assertIn("another lease in Drax has that id", self.imports(code=EXIT_NOT))

    def test_wrong_flags_change_nothing(self) -> None:
        for flag in ("file", "--etcd-cert=c", "--etcd-user=name", "--from-etcd=a:1,b:2"):
            self.imports(flag, code=EXIT_USAGE)
        self.imports(f"--from-etcd=127.0.0.1:{ports_find(1)[0]}", code=EXIT_UNAVAILABLE)
        self.assertEqual(self.target.call("exists", MARKER), {"exists": False, "revision": 0})


class FixedResponses(grpc.GenericRpcHandler):
    """An empty etcd at revision 1, except for the encoded responses that are given by method."""

    def __init__(self, responses: dict[str, bytes]) -> None:
        self.responses = {"Range": b"\x0a\x02\x18\x01", **responses}

    def service(self, details: Any) -> Any:
        response = self.responses.get(details.method.rpartition("/")[2], b"")
        return grpc.unary_unary_rpc_method_handler(lambda request, context: response)


class OddResponses(EtcdTestCase):
    def test_responses_are_decoded_safely(self) -> None:
        target = self.etcd_node("target")
        for responses, code, message in (
                ({"RoleList": b"\x12\x07admin\0x"}, 0, "role 'admin': its name .* NUL byte"),
                ({"RoleList": b"\x12\x07cut"}, EXIT_PROTOCOL, "not valid protobuf"),
                ({"LeaseLeases": b"\x12\0" * 9_000_000}, EXIT_PROTOCOL, "response is too large")):
            with self.subTest(message), ThreadPoolExecutor(1) as threads:
                server = grpc.server(threads, [FixedResponses(responses)])
                port = server.add_insecure_port(f"127.0.0.1:{ports_find(1)[0]}")
                server.start()
                try:
                    got, _, err = cli_run("import", f"--from-etcd=127.0.0.1:{port}", "--observe=0",
                                          endpoints=target.addr)
                finally:
                    server.stop(None).wait()
                self.assertEqual(got, code, err)
                self.assertRegex(err, message)
