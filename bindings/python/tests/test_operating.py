"""The calls with which a program operates its node."""

import asyncio
import os

import drax
from test_direct import GREEN
from test_open import PATIENCE_S, until
from test_shared import SharedCase

PUTS = 'drax_requests_total{method="put",code="OK"} '
STOPPING = """
import signal, threading
db = drax.open(sys.argv[1], shared=True, timeout=3600)
cache = db.cache("d/", max_stale=1e-6)
calls = db.metrics, db.status, lambda: cache.get("d/k")
def stop():
    os.kill(HOST, signal.SIGSTOP)
    while open(f"/proc/{HOST}/stat").read().split()[2] != "T":
        pass
"""
RESUMED_BY_A_GREENLET = """
for call in calls:
    stop()
    threading.Timer(0.1, os.kill, [HOST, signal.SIGCONT]).start()
    call()
"""
CTRL_C = """
signal.signal(signal.SIGALRM, signal.default_int_handler)
stop()
for call in calls:
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.1)
        call()
    except KeyboardInterrupt:
        print("interrupted")
os.kill(HOST, signal.SIGCONT)
"""


def puts(metrics: str) -> int:
    return sum(int(line.removeprefix(PUTS)) for line in metrics.splitlines() if PUTS in line)


class Operating(SharedCase):
    def test_every_worker_gets_the_metrics_of_the_node(self) -> None:
        async def in_a_task() -> str:
            async with drax.aio.open(self.home, shared=True, timeout=PATIENCE_S) as node:
                return await node.metrics()

        self.home = self.top / ("long" * 30)
        host, db = self.process(), self.share()
        for _ in range(3):
            db.put("k", "v")
        self.assertEqual((puts(db.metrics()), puts(asyncio.run(in_a_task()))), (3, 3))
        self.assertEqual(host.ask(f"{PUTS + '3'!r} in db.metrics()"), "True")
        with host.frozen(), self.assertRaisesRegex(drax.Timeout, f"process {host.pid}"):
            db.metrics(timeout=0.05)
        host.kill()
        self.assertIn("\ndrax_direct_gets_total 0\n", db.metrics())
        db.close()
        self.assertRaises(drax.Closed, db.metrics)

    def test_a_wait_for_the_node_lets_greenlets_run_and_ends_with_ctrl_c(self) -> None:
        start = f"\nHOST = {self.process().pid}{STOPPING}"
        self.assertEqual(self.program(start + CTRL_C), "interrupted\n" * 3)
        for patch in GREEN.values():
            self.program(patch + start + RESUMED_BY_A_GREENLET)

    def test_reload_rereads_the_secret(self) -> None:
        for shared in False, True:
            self.home, key, other = (self.top / f"{name}{shared}" for name in ("d", "key", "other"))
            for file in key, other:
                drax.new_key(file)
            settings = {"addr": self.address(), "raft_addr": self.address(), "key": str(key)}
            if shared:
                self.process(**settings)
            db = self.open(shared=shared, log_level="error", **settings)
            before = db.status()["server_keys"]
            key.write_text("damaged\n")
            self.assertRaisesRegex(drax.Usage, key.name, db.reload)
            self.assertEqual(db.status()["server_keys"], before)
            os.replace(other, key)
            db.reload()
            until(lambda: db.status()["server_keys"] != before)

    def test_a_local_node_has_all_calls(self) -> None:
        with drax.local(timeout=PATIENCE_S) as db:
            self.assertIsInstance(db, drax.Node)
            db.wait_ready()
            db.put("k", "v")
            self.assertEqual(puts(db.metrics()), 1)
            self.assertTrue(db.explain())
            self.assertRaisesRegex(drax.Usage, "no cluster secret file", db.reload)
        self.assertRaises(drax.Closed, db.metrics)
