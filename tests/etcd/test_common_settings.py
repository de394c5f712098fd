"""In the place of etcd: lists of addresses, and ports that are taken."""

import socket

from as_etcd import MembersTestCase, attempt
from harness import ports_find
from watched import fetch


class Ports(MembersTestCase):
    def test_metrics_are_served_at_each_url_of_a_list(self) -> None:
        [port] = ports_find(1)
        first, second = f"127.0.0.1:{port}", f"127.0.0.2:{port}"
        member = self.member(flags=[f"--listen-metrics-urls=http://{first},http://{second}"])
        with socket.create_server(("127.0.0.2", port)):
            self.assertEqual(member.start(wait=False).process.wait(60), 69)
            member.log_wait(f"cannot listen on {second}")
            member.process.close()
        member.start().log_wait(f"serving http://{second}")
        self.assertEqual([fetch(at, "/metrics").status for at in (first, second)], [200, 200])

    def test_each_metrics_url_is_checked(self) -> None:
        flag = "--listen-metrics-urls=http://127.0.0.1:5,"
        self.assertIn("overlap", attempt(flag + "http://0.0.0.0:5"))
        self.assertIn("they must differ", attempt(flag + "http://localhost:2379"))
        self.assertIn("not the path", attempt(DRAX_HTTP="/socket"))

    def test_a_taken_raft_port_names_the_variable_that_moves_it(self) -> None:
        member = self.several(2, env={"DRAX_KEY": self.secrets.key_file})[0]
        both, port = member.cluster, int(member.peer_url.rsplit(":", 1)[1]) + 1
        with socket.create_server(("127.0.0.1", port)):
            for cluster in both, [member], both:  # a first start, a single member, and a restart
                member.cluster = cluster
                member.start(wait=len(cluster) == 1).log_wait(f":{port}", "DRAX_RAFT_ADDR")
                member.process.close()
