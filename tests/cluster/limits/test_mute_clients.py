"""Clients that request a lot and read nothing do not keep other clients from being served."""

from harness import DraxTestCase, Node, pid_rss
from wire import Client

MUTE = 20
ASKED = 200
VALUE_BYTES = 200000
GETS = 100
MOST_BYTES = 500 << 20  # of the gateway, with a sanitizer's own; the answers have 800 MB


class MuteClients(DraxTestCase):
    def mute(self, node: Node, known: bool) -> Client:
        client: Client = self.client(node, RCVHWM=1)
        if known:
            client.call("watch", "quiet")  # the node remembers clients with open requests
            for _ in range(ASKED):
                client.call("get", "small")
        return client

    def test_others_are_served(self) -> None:
        self.others_are_served(known=False)

    def test_others_are_served_though_these_read_little_before(self) -> None:
        self.others_are_served(known=True)

    def others_are_served(self, known: bool) -> None:
        node = self.node()
        client = self.client(node)
        client.call("put", "large", b"x" * VALUE_BYTES)
        client.call("put", "small", b"x")
        mute = [self.mute(node, known) for _ in range(MUTE)]
        for one in mute:
            for _ in range(ASKED):
                one.send("get", "large")
        for _ in range(GETS):
            self.assertEqual(client.call("get", "small")["value"], b"x")
        self.assertLess(pid_rss(node.pid_of("gateway")), MOST_BYTES)
