"""Use extends a login's token, at every node and across restarts."""

import time
from collections.abc import Callable
from typing import Any

from etcd_harness import EtcdNode, EtcdTestCase, login
from grpc_client import error_of
from harness import wait_until
from user_client import INVALID_TOKEN, UserClient

TTL_S = 6
FLAGS = ["--etcd-token-ttl", str(TTL_S)]


def repeat(action: Callable[[], Any], seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        action()
        time.sleep(0.2)


def leases(node: EtcdNode) -> list[Any]:
    return list(node.call("lease_list")["leases"])


class TokenUse(EtcdTestCase):
    def test_a_token_in_use_is_valid_everywhere_and_an_idle_one_is_not(self) -> None:
        cluster = self.etcd_cluster(3, key=True, flags=FLAGS)
        home, (second, third) = cluster.leader(), cluster.followers()
        user, other = (cluster.user_add(name, write=["app"]) for name in ("app", "other"))
        lease = self.client(home, **other.keys).call("lease_grant", 600000)["lease"]
        idle = login(home, user)
        token = wait_until(lambda: {login(home, user)} - {idle}, 30, "another token", 0.2).pop()
        renewing = login(home, other)
        client = UserClient(self, home, token)
        renewals = UserClient(self, home, renewing).stream("LeaseKeepAlive")

        def use() -> None:
            client.put(b"app/k")
            renewals.send(ID=lease)
            self.assertEqual(renewals.next().TTL, 600)

        repeat(use, TTL_S + 1.5)
        UserClient(self, second, renewing).put(b"app/k")
        UserClient(self, second, token).put(b"app/k")
        stream = UserClient(self, third, token).stream()
        keys = b"app/a", b"app/b", b"app/c"
        for key in keys:  # they wait while the node asks about the token
            stream.send(create_request={"key": key})
        created = [stream.next() for _ in keys]
        self.assertEqual([(each.watch_id, each.canceled) for each in created],
                         [(0, False), (1, False), (2, False)])
        home.call("put", "app/a", "v")
        self.assertEqual(stream.next().watch_id, 0)
        for node in cluster.nodes:
            self.assertEqual(error_of(UserClient(self, node, idle).put, b"app/k"), INVALID_TOKEN)

    def test_it_outlives_a_restart_but_is_never_revived(self) -> None:
        node = self.etcd_node(key=True, flags=FLAGS)
        user = node.user_add("app", write=["app"])
        token = login(node, user)
        client = UserClient(self, node, token)
        lease = client.grant()
        repeat(lambda: client.put(b"app/k"), TTL_S + 1.5)
        self.assertEqual(len(leases(node)), 2)
        node.restart()
        client = UserClient(self, node, token)
        client.put(b"app/k")

        wait_until(lambda: len(leases(node)) == 1, 60, "the end of the token's lease", 0.2)
        time.sleep(TTL_S / 10)  # by which the lease may be behind
        stream, response = client.first_response("LeaseKeepAlive", ID=lease)
        stream.send(ID=lease)
        self.assertEqual((response.TTL, stream.next().TTL), (600, 600))
        self.assertEqual(error_of(client.put, b"app/k"), INVALID_TOKEN)
        self.assertEqual(len(leases(node)), 1)

    def test_a_rekey_ends_a_token_in_use(self) -> None:
        node = self.etcd_node(key=True, flags=FLAGS)
        user = node.user_add("app", write=["app"])
        client = UserClient(self, node, login(node, user))
        wait_until(lambda: client.put(b"app/k") and leases(node), 60, "the token's lease", 0.2)
        node.call("user_rekey", "app", keys=["ab" * 32])
        self.assertEqual(error_of(client.put, b"app/k"), INVALID_TOKEN)

    def test_a_lease_with_a_longer_ttl_does_not_keep_an_idle_token(self) -> None:
        """Such a lease also remains after --etcd-token-ttl has been lowered."""
        node = self.etcd_node(key=True, flags=FLAGS)
        admin = node.user_add("admin", admin=True)
        client = UserClient(self, node, login(node, admin))
        (lease,) = wait_until(lambda: client.put(b"k") and leases(node), 60, "its lease", 0.2)
        native = self.client(node, **admin.keys)  # the token's own calls would grant it again
        native.call("lease_revoke", lease["lease"])
        native.call("lease_grant", 3600000, alias=lease["alias"])
        time.sleep(TTL_S + 1)
        self.assertEqual(error_of(client.put, b"k"), INVALID_TOKEN)
