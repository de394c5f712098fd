"""The actors of one node run the release in DRAX_RELEASED and the present build, as after an
upgrade in which only one of them has restarted."""

import os

from harness import ACTORS, PATIENCE_S, DraxTestCase, cli_run, put_until_done, wait_until
from separate import SeparateNode
from test_rolling import RELEASED, released_version

MIX = "the actors run different releases"


class Mix(DraxTestCase):
    def test_they_say_so_and_serve_once_all_have_restarted(self) -> None:
        node = self.own(SeparateNode())
        for actor in ACTORS:
            node.actor_start(actor, draxd=os.path.join(RELEASED, "draxd"))
        put_until_done(node, "k", "v", PATIENCE_S)
        for upgraded, older in ("gateway", "raft"), ("raft", "storage"):
            node.actor_end(upgraded)
            started = node.actor_start(upgraded)
            started.line_wait(lambda line: f"{upgraded}: {MIX}" in line, PATIENCE_S)
            said = f"{older} runs {released_version()}. Restart all three"
            wait_until(lambda: said in (node.status()["problem"] or ""), PATIENCE_S, said)
            self.assertIn(said, cli_run("doctor", endpoints=node.addr)[1].decode())
        node.actor_end("storage")
        node.actor_start("storage")
        node.actor_end("raft")
        said = "the raft actor does not respond"
        wait_until(lambda: said in (node.status()["problem"] or ""), PATIENCE_S, said)
        node.actor_start("raft")
        wait_until(lambda: not node.status()["problem"], PATIENCE_S, "the end of the mix")
        put_until_done(node, "elected", "", PATIENCE_S)
        self.assertEqual(node.call("get", "k")["value"], b"v")
        self.assertFalse(node.log_has("unexpected message"))
