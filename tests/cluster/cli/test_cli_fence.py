"""Conditional writes in scripts: --fence, and cas with a TTL."""

from harness import CLI, EmptyServerTestCase, Node, cli_run

INPUT = {"txn": b'{"then": [["put", ["d/k", "2"]]]}', "import": b'{"key": "d/k", "value": "2"}'}
WRITES = ("put d/k 2", "cas d/k 2 --index {index}", "cas d/new 2 --create",
          "cad d/k --index {index}", "del d/k", "del d/k --previous", "del d/ --prefix",
          "del d --prefix", "del d --before e", "rmtree d", "incr d/k", "decr d/k", "expire d/k 1h",
          "persist d/k", "txn", "import", "lease attach {lease} d/k", "lease revoke {lease}")


class Scripts(EmptyServerTestCase):
    server: Node

    def said(self, expected: int, line: str, **variables: str) -> str:
        words = line.split()
        code, _, said = cli_run(*words, endpoints=self.server.addr, env=variables,
                                stdin=INPUT.get(words[0], b""))
        self.assertEqual(code, expected, f"{line}: {said}")
        return str(said)

    def test_every_write_obeys_the_fence(self) -> None:
        lost = self.c.call("lock", "job", {"ttl_ms": 600000})["token"]
        self.c.call("unlock", "job", lost)
        held = self.c.call("lock", "job", {"ttl_ms": 600000})["token"]
        self.addCleanup(self.c.call, "unlock", "job", held)
        for write in WRITES:
            with self.subTest(write):
                lease = self.c.call("lease_grant", 600000)["lease"]
                index = self.c.call("put", "d/k", "1", {"lease": lease})["index"]
                line = write.format(index=index, lease=lease) + " --fence"
                before = self.c.call("range", "d", "e")["pairs"]
                said = self.said(1, line, DRAX_LOCK_KEY="job", DRAX_LOCK_TOKEN=str(lost))
                self.assertIn("LOCK_LOST", said)
                self.assertEqual(self.c.call("range", "d", "e")["pairs"], before)
                self.said(0, line, DRAX_LOCK_KEY="job", DRAX_LOCK_TOKEN=str(held))
                self.assertNotEqual(self.c.call("range", "d", "e")["pairs"], before)

    def test_a_fence_needs_the_flag_and_both_variables(self) -> None:
        self.said(0, f"lock job -- {CLI} put k v --fence")
        self.said(0, "put k v", DRAX_LOCK_KEY="job", DRAX_LOCK_TOKEN="1")
        self.assertIn("DRAX_LOCK_KEY", self.said(64, "del k --fence"))
        for key, token in ("", "1"), ("job", ""), ("job", "0"), ("job", "x"):
            self.said(64, "del k --fence", DRAX_LOCK_KEY=key, DRAX_LOCK_TOKEN=token)
        line = f"lock job -- {CLI} import --fence --from-etcd {self.server.addr}"
        self.assertIn("--fence cannot", self.said(64, line))

    def test_cas_takes_a_ttl_and_t_is_still_the_timeout(self) -> None:
        self.said(0, "cas expiring v --create --ttl 1h")
        self.assertIn(self.c.call("get", "expiring")["ttl_ms"], range(3000000, 3600001))
        self.said(0, "cas lasting v --create --t 1h")
        self.assertFalse(self.c.call("get", "lasting").get("ttl_ms"))
