"""The log names members that are unreachable, and changes of the membership."""

import signal

from harness import DraxTestCase, wait_until
from keyed import cli


class Members(DraxTestCase):
    def test_a_dead_member_a_hung_member_and_a_removal(self) -> None:
        first, second, _, hung, dead = self.cluster(5).nodes
        hung_id, dead_id = hung.status()["node"], dead.status()["node"]
        first.log_wait(f"member added: id={dead_id} ", dead.addr)
        first.log_wait(f": id={dead_id} role=voter addr={dead.addr}")  # added or promoted
        dead.crash()
        hung.kill("supervisor", signal.SIGSTOP)
        hung.kill("raft", signal.SIGSTOP)
        for node in first, second:
            node.log_wait("warning", f"member id={dead_id} addr={dead.addr} has been unreachable")
        self.somebody_logs(f"member id={hung_id} addr={hung.addr} has been unreachable")
        hung.kill("raft", signal.SIGCONT)
        dead.start()
        second.log_wait(f"member id={dead_id} addr={dead.addr} is reachable again")
        cli("member", "remove", str(dead_id), endpoints=first.addr)
        second.log_wait(f"member removed: id={dead_id} role=voter addr={dead.addr}")
        self.somebody_logs(f"request to remove a member id={dead_id}: ")

    def somebody_logs(self, text: str) -> None:
        """For what only the leader logs."""
        wait_until(lambda: any(text in line for n in self.nodes for line in n.log), 60, text, 0.1)
