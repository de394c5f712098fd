"""The native requests that the etcd port makes on behalf of users."""

import msgpack

from etcd_harness import EtcdTestCase, b64, call, login


class OnBehalf(EtcdTestCase):
    def test_each_write_has_the_name_of_its_sender(self) -> None:
        node = self.etcd_node(key=True, tls=True)
        one, two = (node.user_add(name, write=["shared"]) for name in ("one", "two"))
        call(node, "kv/put", login(node, one), key=b64("shared/k"))
        for user in one, two:
            call(node, "kv/put", cert_of=user, key=b64("shared/k"))
        events = node.call("history", "shared/k")["events"]
        self.assertEqual([event["by"] for event in events], ["one", "one", "two"])

    def test_the_client_port_takes_no_sender(self) -> None:
        node = self.etcd_node(key=True)
        client = self.client(node, **node.user_add("remote").keys)
        for sender in b"\xc1\x01", b"\xc1\x04\x06remote":
            error = client.raw_call(sender + msgpack.packb([0, 1, "whoami", []]))[1]
            self.assertEqual(error.code, "INVALID_ARGUMENT")
