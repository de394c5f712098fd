"""Each binding's own tests, and libkv's suite through the Go binding against each kind of node."""

import concurrent.futures
import threading

from harness import DraxTestCase, wait_until
from stranger import PATIENCE_S, SOURCE, go, python, run, timed, variables

RESTORED_REVISION = 10**13
SWAP = """
import drax, sys
with drax.connect(sys.argv[1], timeout=60) as db:
    index = db.put("k", "new", if_index=db.put("k", "old"))
    print(db.pair("k").index, db.watch("k", since=index).get(60).index)
"""


def go_test(name: str, endpoints: str = "") -> None:
    printed = run(go() / "client.test", "-test.v", "-test.run", name, env=variables(endpoints))
    assert f"--- PASS: {name}" in printed, printed


def libkv_timed(endpoints: str = "") -> None:
    timed(lambda: go_test("TestLibkvTimed", endpoints))


class Suites(DraxTestCase):
    def test_python(self) -> None:
        tests = SOURCE / "bindings/python/tests"
        modules = {path.stem for path in tests.glob("test_*.py")} - {"test_fork"}  # see forks.py
        env = variables()
        env["PYTHONPATH"] += f":{tests}"
        run(*python(), "-m", "unittest", *sorted(modules), env=env)

    def test_python_with_revisions_beyond_32_bits(self) -> None:
        node = self.node()
        node.call("revision_raise", RESTORED_REVISION)
        printed = run(*python(), "-c", SWAP, node.addr, env=variables())
        self.assertEqual(printed.split(), [str(RESTORED_REVISION + 2)] * 2)

    def test_go(self) -> None:
        go_test("TestClient")

    def test_libkv_embedded(self) -> None:
        go_test("TestLibkvUntimed")
        libkv_timed()

    def test_libkv_on_three_nodes(self) -> None:
        cluster = self.cluster(3)
        cluster.leader().call("revision_raise", RESTORED_REVISION)
        endpoints = ",".join(reversed(cluster.addrs()))
        go_test("TestLibkvUntimed", endpoints)
        libkv_timed(endpoints)

    def test_libkv_while_leaders_are_killed(self) -> None:
        """The timed part allows less than an election takes, so it begins with the last one."""
        go()
        cluster = self.cluster(3)
        endpoints, over = ",".join(cluster.addrs()), threading.Event()

        def repeat() -> None:
            while not over.is_set():
                go_test("TestLibkvUntimed", endpoints)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            rounds = pool.submit(repeat)
            try:
                for _ in range(2):
                    leader = cluster.leader()
                    least = leader.status()["revision"] + 5
                    wait_until(
                        lambda: rounds.done() or leader.status()["revision"] > least, PATIENCE_S
                    )
                    leader.crash()
                    leader.start()
            finally:
                over.set()
            rounds.result()
        cluster.leader().crash()
        libkv_timed(endpoints)
