"""CoreDNS answers queries from the records that a native client keeps in Drax."""

import json
import socket
import struct

from harness import ports_find
from programs import ProgramTestCase

COREFILE = """example.test:{port} {{
    bind 127.0.0.1
    errors
    etcd {{
        path /skydns
        endpoint {endpoints}
    }}
}}
"""
NXDOMAIN = 3


def resolve(port: int, name: str) -> set[str] | None:
    """The IPv4 addresses of a name, or None if the server fails or does not answer."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, 1, 1)
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(2)
        try:
            client.connect(("127.0.0.1", port))
            client.send(query)
            response = client.recv(512)
        except OSError:
            return None
    _, flags, _, count = struct.unpack_from("!4H", response)
    if flags & 15 not in (0, NXDOMAIN):
        return None
    # The records follow the question. All have the same size, and each ends with its address.
    records = response[len(query):]
    ends = [len(records) * (index + 1) // count for index in range(count)]
    return {socket.inet_ntoa(records[end - 4:end]) for end in ends}


class CoreDns(ProgramTestCase):
    def record_put(self, path: str, address: str) -> None:
        record = json.dumps({"host": address})
        self.drax.leader().call("put", f"/skydns/test/example/{path}", record)

    def answer_wait(self, name: str, addresses: set[str]) -> None:
        self.eventually(f"{name} resolves to {addresses}",
                        lambda: resolve(self.port, f"{name}.example.test") == addresses)

    def test_answers_follow_the_keys(self) -> None:
        self.port = ports_find(1)[0]
        corefile = COREFILE.format(port=self.port, endpoints=" ".join(self.urls))
        self.start("coredns", "-conf", self.file_write("Corefile", corefile))
        self.record_put("db", "192.0.2.1")
        self.record_put("web/a", "192.0.2.2")
        self.record_put("web/b", "192.0.2.3")
        self.answer_wait("db", {"192.0.2.1"})
        self.answer_wait("web", {"192.0.2.2", "192.0.2.3"})
        self.answer_wait("missing", set())

        self.drax_leader_kill()
        self.drax.leader().call("delete", "/skydns/test/example/web/a")
        self.answer_wait("web", {"192.0.2.3"})
