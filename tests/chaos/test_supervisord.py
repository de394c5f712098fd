"""Three nodes run from the shipped file under the real supervisord, and lose each actor under load.
"""

import os
import re
from pathlib import Path

from harness import ACTORS, DRAXD, PATIENCE_S, Node, put_until_done, wait_until
from workload import LoadTestCase

SHIPPED = Path(__file__).resolve().parents[2] / "packaging/actors/supervisord.conf"


class Supervised(Node):
    """Its main process is supervisord. Only the paths and the user differ from the shipped file."""

    def argv(self, *command: str) -> list[str]:
        base = Path(self.base)
        (base / "drax.conf").write_text(
            f"home = {self.home}\naddr = {self.addr}\nraft-addr = {self.raft_addr}\n"
            f"peer = {','.join(self.peers)}\n"
        )
        text = SHIPPED.read_text()
        for shipped, here in (
            ("/usr/bin/draxd", DRAXD),
            ("/etc/drax", base),
            ("/var/lib/drax-witness", base / "witness"),
            ("user=drax", f"user={os.getuid()}"),
        ):
            assert shipped in text
            text = text.replace(shipped, str(here))
        (base / "supervisord.conf").write_text(
            f"[supervisord]\nlogfile={base}/events\npidfile={base}/pid\nchildlogdir={base}\n{text}"
        )
        return ["supervisord", "--nodaemon", f"--configuration={base}/supervisord.conf"]

    def actor_log(self, actor: str) -> str:
        return "".join(path.read_text() for path in Path(self.base).glob(f"drax-{actor}-*.log"))

    def close(self) -> None:
        for actor in ACTORS:
            self.log += self.actor_log(actor).splitlines()
        super().close()


class Supervisord(LoadTestCase):
    def test_each_actor_is_killed_and_the_nodes_stop_in_order(self) -> None:
        nodes = [self.own(Supervised(name)) for name in "abc"]
        for node in nodes:
            node.peers = [each.addr for each in nodes]
            node.start(wait=False)
        for node in nodes:
            wait_until(lambda: "ready addr=" in node.actor_log("gateway"), PATIENCE_S, "readiness")
        self.load_start(nodes)
        for actor in ACTORS:
            for node in nodes:
                self.progress_wait(20)
                killed = node.kill(actor)
                wait_until(lambda: node.actors().get(actor, killed) != killed, PATIENCE_S, actor)
        for node in nodes:
            put_until_done(node, "back", "v", PATIENCE_S)
        self.load_end()
        for node in nodes:
            self.assertEqual(node.stop()[0], 0)
            events = Path(node.base, "events").read_text()
            stopped = re.findall(r"stopped: drax-(\w+) \(exit status 0\)", events)
            self.assertEqual(stopped, ["gateway", "raft", "storage"], events)
