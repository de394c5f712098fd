"""The Go binding's embedded clusters, and the examples that only it has."""

import signal

from harness import CLI, DraxTestCase, cli_run, wait_until
from stranger import PATIENCE_S, Program, go, run, timed, top, variables


def cluster_test(name: str, **env: str) -> None:
    flags = ("-test.v", "-test.parallel", "4", "-test.run", name)
    printed = run(go() / "drax.test", *flags, env=variables() | env)
    assert f"--- PASS: {name}" in printed and "--- SKIP" not in printed, printed


class Go(DraxTestCase):
    def test_clusters(self) -> None:
        key = str(top() / "go.key")
        code, _, error = cli_run("key", "new", key)
        self.assertEqual(code, 0, error)
        cluster_test("TestCluster", DRAX_TEST_KEY=key, DRAX_TEST_CLI=CLI)
        cluster_test("TestNode")

    def test_more_connections_than_descriptors(self) -> None:
        cluster_test("TestCrowd")  # in a process of its own, because it lowers the limit

    def test_libkv_on_three_nodes_over_tls(self) -> None:
        cluster_test("TestLibkvUntimedOverTLS")
        timed(lambda: cluster_test("TestLibkvTimedOverTLS"))

    def test_tunnels(self) -> None:
        self.assertIn("--- PASS", run(go() / "tunnel.test", "-test.v", env=variables()))

    def test_embed(self) -> None:
        self.assertEqual(run(go() / "embed", env=variables()), "hello\n")

    def test_service(self) -> None:
        node = self.node()
        first = Program(self, node.addr, go() / "service", "ann")
        self.assertEqual(first.line(), "workers/ann deleted: false")
        second = Program(self, node.addr, go() / "service", "bob")
        self.assertEqual(first.line(), "workers/bob deleted: false")
        self.assertEqual(second.line(), "workers/bob deleted: false")
        second.process.send_signal(signal.SIGTERM)
        self.assertEqual(first.line(), "workers/bob deleted: true")
        node.call("lease_revoke", node.call("get", "workers/ann")["lease"])
        wait_until(lambda: first.process.poll() == 0, PATIENCE_S)
