"""Three members of Drax or of etcd behind one interface. Clients need certificates, and the
traffic between members is encrypted too."""

import json
import shutil
from collections.abc import Callable
from typing import Any, NamedTuple

from etcd_harness import EtcdError, EtcdNode, EtcdTestCase, EtcdUser, Secrets, b64, call, unb64
from etcd_member import EtcdMember, members_start
from harness import session_pids, wait_until
from programs import HTTP_ERRORS, PATIENCE_S
from real_etcd import tls_flags
from wire import NoAnswer, RpcError

MEMBERS = 3
PAGE = 1000
USER = "kubernetes"


class Pair(NamedTuple):
    key: str
    revision: int
    value: bytes


class Member(EtcdNode):
    def actors(self) -> dict[str, int]:
        """All its processes, so that a fault strikes the whole node, as it does with etcd."""
        return {str(pid): pid for pid in session_pids(self.pid) if pid != self.pid}


class Store:
    nodes: list[Any]
    user: EtcdUser
    idle: Callable[[], None]  # called while it waits

    def member_remove(self, through: Any, member: int) -> None:
        raise NotImplementedError

    def join_prepare(self, through: Any, node: Any) -> None:
        raise NotImplementedError

    def patiently(self, what: str, attempt: Callable[[], Any]) -> Any:
        """Repeats `attempt` until it returns something."""
        errors = ["no error"]

        def guarded() -> Any:
            self.idle()
            try:
                return attempt()
            except (EtcdError, RpcError, NoAnswer, json.JSONDecodeError, *HTTP_ERRORS) as error:
                errors[0] = repr(error)
                return None

        try:
            return wait_until(guarded, PATIENCE_S, what, 0.25)
        except AssertionError as error:
            raise AssertionError(f"{error} ({errors[0]})") from None

    def call(self, node: Any, path: str, **fields: Any) -> Any:
        return call(node, path, cert_of=self.user, **fields)

    def ask(self, node: Any, path: str, **fields: Any) -> Any:
        return self.patiently(f"{path} on {node.name}", lambda: self.call(node, path, **fields))

    def revision(self, node: Any) -> int:
        """A linearizable read, so the node has caught up when it returns."""
        return int(self.ask(node, "kv/range", key=b64("/registry/health"))["header"]["revision"])

    def read(self, node: Any, prefix: str, revision: int = 0) -> list[Pair]:
        """`prefix` ends with a slash."""
        pairs: list[Pair] = []
        while True:
            first = pairs[-1].key + "\0" if pairs else prefix
            page = self.ask(node, "kv/range", key=b64(first), range_end=b64(prefix[:-1] + "0"),
                            limit=PAGE, revision=revision)
            pairs += [Pair(unb64(kv["key"]).decode(), int(kv["mod_revision"]), unb64(kv["value"]))
                      for kv in page.get("kvs", [])]
            if not page.get("more"):
                return pairs

    def leader(self) -> Any:
        def leads(node: Any) -> bool:
            status = self.call(node, "maintenance/status")
            return bool(status.get("leader") == status["header"]["member_id"])

        return self.patiently("a leader", lambda: next(filter(leads, self.nodes), None))

    def members(self, node: Any) -> list[Any]:
        return list(self.call(node, "cluster/member/list")["members"])

    def member_id(self, node: Any) -> int:
        return int(self.ask(node, "maintenance/status")["header"]["member_id"])

    def whole_wait(self, nodes: list[Any]) -> None:
        """Waits until exactly these nodes are voters, and all of them serve."""
        for node in nodes:
            self.revision(node)
            self.patiently(f"{node.name} knows {len(nodes)} voters", lambda: [
                bool(member.get("isLearner")) for member in self.members(node)
            ] == [False] * len(nodes))

    def replace(self, node: Any, member: int) -> None:
        """Removes the member of a dead node, and starts an empty node at the same address."""
        through = next(other for other in self.nodes if other is not node)

        def removed() -> bool:
            if all(int(listed["ID"]) != member for listed in self.members(through)):
                return True
            self.member_remove(through, member)
            return False

        self.patiently(f"the removal of {node.name}", removed)
        node.wipe()
        shutil.rmtree(node.env["XDG_STATE_HOME"], ignore_errors=True)
        self.join_prepare(through, node)
        node.start(wait=False)


class Drax(Store):
    def __init__(self, test: EtcdTestCase, secrets: Secrets, idle: Callable[[], None]) -> None:
        self.idle = idle
        self.nodes = [test.own(Member(f"node{number}", key=True, tls=True, secrets=secrets))
                      for number in range(MEMBERS)]
        first = self.nodes[0].start()
        self.user = first.user_add(USER, write=["/registry", "compact_rev_key"], compact=True)
        for count, node in enumerate(self.nodes[1:], 2):
            node.peers = [first.addr]
            node.start()
            self.whole_wait(self.nodes[:count])

    def member_remove(self, through: Any, member: int) -> None:
        through.call("member_remove", member)

    def join_prepare(self, through: Any, node: Any) -> None:
        node.peers = [other.addr for other in self.nodes if other is not node]


class KubeadmEtcd(EtcdMember, Member):
    def __init__(self, name: str, secrets: Secrets) -> None:
        cert, key = secrets.certificate(USER)  # its JSON API is a client of its gRPC API
        flags = [*tls_flags(secrets), "--peer-auto-tls",
                 f"--client-cert-file={cert}", f"--client-key-file={key}",
                 # kubeadm sets these two.
                 "--snapshot-count=10000", "--experimental-watch-progress-notify-interval=5s"]
        super().__init__(name, tls=True, peer_tls=True, secrets=secrets, flags=flags)


class Etcd(Store):
    def __init__(self, test: EtcdTestCase, secrets: Secrets, idle: Callable[[], None]) -> None:
        self.idle = idle
        self.user = EtcdUser(secrets, USER)
        self.nodes = [test.own(KubeadmEtcd(f"node{number}", secrets))
                      for number in range(MEMBERS)]
        members_start(self.nodes)
        self.whole_wait(self.nodes)

    def member_remove(self, through: Any, member: int) -> None:
        self.call(through, "cluster/member/remove", ID=str(member))

    def join_prepare(self, through: Any, node: Any) -> None:
        self.patiently(f"the addition of {node.name}", lambda: (
            len(self.members(through)) == MEMBERS
            or self.call(through, "cluster/member/add", peerURLs=[node.peer_url])))
        for other in self.nodes:  # the new node exits if it asks one that does not know it yet
            if other is not node:
                self.revision(other)
        node.joins = True


STORES: dict[str, type[Drax] | type[Etcd]] = {"drax": Drax, "etcd": Etcd}
