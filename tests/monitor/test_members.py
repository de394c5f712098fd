"""The log names members that are unreachable, and changes of the membership."""

import signal

from harness import DraxTestCase, Node, wait_until
from keyed import cli


def logs(node: Node, *texts: str) -> None:
    assert node.process
    node.process.line_wait(lambda line: all(text in line for text in texts), 60)


class Members(DraxTestCase):
    def test_a_dead_member_a_hung_member_and_a_removal(self) -> None:
        first, second, _, hung, dead = self.cluster(5).nodes
        hung_id, dead_id = hung.status()["node"], dead.status()["node"]
        logs(first, f"member added: id={dead_id} ", dead.addr)
        logs(first, f": id={dead_id} role=voter addr={dead.addr}")  # added or promoted
        dead.crash()
        hung.kill("supervisor", signal.SIGSTOP)
        hung.kill("raft", signal.SIGSTOP)
        for node in first, second:
            logs(node, "warning", f"member id={dead_id} addr={dead.addr} has been unreachable")
        self.somebody_logs(f"member id={hung_id} addr={hung.addr} has been unreachable")
        hung.kill("raft", signal.SIGCONT)
        dead.start()
        logs(second, f"member id={dead_id} addr={dead.addr} is reachable again")
        cli("member", "remove", str(dead_id), endpoints=first.addr)
        logs(second, f"member removed: id={dead_id} role=voter addr={dead.addr}")
        self.somebody_logs(f"request to remove a member id={dead_id}: ")

    def somebody_logs(self, text: str) -> None:
        """For what only the leader logs."""
        wait_until(lambda: any(text in line for n in self.nodes for line in n.log), 60, text, 0.1)
