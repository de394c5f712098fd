"""Opens the data of release 0.4.0 and checks it against home-v4.txt. check-v4.sh runs this."""

import base64
import hashlib
import http.client
import json
import ssl
from pathlib import Path

import interface
import recorded
from nodes import BUILD, ENV, PORTS, TOP, YEARS_10, Node, run, wait
from recorded import ETCD_OFFSET, Facts, Json, answers, post, start
from verdict import expect, judge

HERE = Path(__file__).resolve().parent
HOST, PORT = "127.0.0.1", PORTS["killed"]  # of every single node

interface.LINES += """; du; du values --depth 2 --limit 3; verify; role add ~;
role grant ~ read a b; role grant ~ write-only c --prefix; role get ~; role list; role revoke ~ a b;
role remove ~; user get tenant; user passwd app --remove; snapshot info snapshot.drax;
snapshot info snapshot.etcd; snapshot check snapshot.etcd;
snapshot convert snapshot.drax ~.converted; snapshot save ~.etcd --for-etcd;
bundle new ~.bundle 127.0.0.1 127.0.0.2; bundle add ~.bundle 127.0.0.3;
bundle remove ~.bundle 127.0.0.3; bundle pack ~.bundle 127.0.0.1 ~.packed"""
interface.LATER_CALLS += [
    ["role_add", "r"],
    ["role_grant", "r", "a", "b", {"right": "read"}],
    ["role_get", "r"],
    ["role_list"],
    ["role_revoke", "r", "a", "b"],
    ["role_remove", "r"],
    ["user_get", "tenant", {"full": True}],
    ["user_password", "app"],
    ["verify", 0, 0],
    ["list", "r", {"sizes": True}],
]


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def whole_check(node: Node, facts: Facts) -> None:
    """Right answers are not enough, because a node silently repairs what it cannot read. Then the
    node writes on top of the old data."""
    said = node.cli("admin", "verify")
    expect(f"{node.home}: verify", said[0] == 0, said)
    expect(f"{node.home}: needed no repair", not node.do("admin", "verify", 0, 0)["repaired_s"])
    before = node.do("admin", "get", "values/4097")["value"]
    put = node.do("admin", "put", "values/4097", before[::-1], {"previous": True})
    expect(f"{node.home}: replaces a value", put["previous"]["value"] == before)
    lease = node.do("admin", "lease_grant", YEARS_10)["lease"]
    expect(f"{node.home}: lease ids go on", facts.get("lease", 0) < lease < 2**53, lease)


def single_check(node: Node, facts: Facts, *parts: str) -> None:
    wait(f"service of {node.home}", node.serves)
    answers(node, facts, *parts)
    whole_check(node, facts)
    expect(f"{node.home}: stops", node.stop() == 0)


def certificates_backdate() -> None:
    """Replaces the archive's certificates with copies that are valid whatever the clock says."""
    packed = Path("packed").read_text()
    for path in Path("bundle").glob("*.crt"):
        backdated = (HERE / "backdated" / path.name).read_text()
        packed = packed.replace(json.dumps(path.read_text()), json.dumps(backdated))
        path.write_text(backdated)
    Path("packed").write_text(packed)


def bundle_install() -> None:
    """Installs the old packed file, and then one from the old bundle after a change."""
    Path("etc").mkdir()
    Path("etc/drax.conf").write_text(f"home = {TOP}/none\naddr = {HOST}:{PORT}\n")
    where = "--service", "none", "--config", f"{TOP}/etc/drax.conf"
    for words in (
        ["install", "packed", *where],
        ["add", "bundle", "127.0.0.4"],
        ["pack", "bundle", HOST, "repacked"],
        ["install", "repacked", *where],
    ):
        said = run("drax-cli", "bundle", *words, PATH=f"{BUILD}/bin:{ENV['PATH']}")
        expect(f"bundle {words[0]} {words[1]}", said[0] == 0, said)
    for name in "drax.key", "ca.crt", "backup.env":
        same = Path("etc", name).read_bytes() == Path("bundle", name).read_bytes()
        expect(f"bundle: {name} is installed", same)


def bundle_check() -> None:
    certificates_backdate()
    bundle_install()
    node = start("restored", PORT, "--config", "etc/drax.conf")  # the flags keep it on loopback
    wait("service with the bundle", node.serves)
    context = ssl.create_default_context(cafile="bundle/ca.crt")
    context.load_cert_chain("bundle/user-tenant.crt", "bundle/user-tenant.key")
    client = http.client.HTTPSConnection(HOST, PORT + ETCD_OFFSET, context=context, timeout=30)
    for key, status in ("tenant/a", 200), ("inbox/a", 403):
        client.request("POST", "/v3/kv/range", json.dumps({"key": b64(key)}))
        answer = client.getresponse()
        expect(f"bundle: {key} with a certificate", answer.status == status, answer.read())
    client.request("GET", "/metrics")
    page = client.getresponse().read().decode()
    for name in (
        "drax_etcd_tls_handshakes_failed_total",
        "drax_etcd_certificate_expiry_timestamp_seconds",
        "drax_etcd_certificate_reload_failed",
    ):
        expect(f"metric {name}", f"\n{name}" in page)
    node.stop()


def data_check(expected: dict[str, Facts]) -> list[Node]:
    nodes = recorded.data_check(expected, cluster_version=3)
    for node in nodes:
        whole_check(node, expected["three"])
    single_check(start("killed", PORT), expected["killed"])
    single_check(Node("native", PORT), expected["native"], "current", "history")
    single_check(start("restored", PORT), expected["three"], "history")
    single_check(recorded.restore("snapshot.etcd", "from-etcd"), expected["three"], "current")
    bundle_check()
    return nodes


def etcd_calls_check(node: Node) -> None:
    """The calls that are new in 0.4.0, apart from those with recorded answers."""
    calls: dict[str, Json] = {
        "auth/role/add": {"name": "e"},
        "auth/role/grant": {"name": "e", "perm": {"key": b64("e")}},
        "auth/user/add": {"name": "e", "password": "1"},
        "auth/user/grant": {"user": "e", "role": "e"},
        "auth/user/changepw": {"name": "e", "password": "2"},
        "auth/user/revoke": {"name": "e", "role": "e"},
        "auth/role/revoke": {"role": "e", "key": b64("e")},
        "auth/user/delete": {"name": "e"},
        "auth/role/delete": {"role": "e"},
        "auth/enable": {},
        "maintenance/hashkv": {},
    }
    for path, body in calls.items():
        said = recorded.etcd_ask(node, "admin", path, body)
        expect(f"etcd {path}", said[0] is None, said)
    token = recorded.login(node, "admin")
    with post(node, "kv/rangestream", {"key": b64("greeting")}, token) as stream:
        expect("etcd kv/rangestream", b64("hello").encode() in stream.read())
    with post(node, "maintenance/snapshot", {}, token) as stream:
        blobs = [json.loads(line)["result"].get("blob", "") for line in stream]
    saved = b"".join(map(base64.b64decode, blobs))
    expect("etcd maintenance/snapshot", hashlib.sha256(saved[:-32]).digest() == saved[-32:])


def surface_check(nodes: list[Node]) -> None:
    etcd_calls_check(nodes[0])
    recorded.options_check(nodes[0], HERE / "options-v4.txt")
    interface.check(nodes, HERE / "surface-v4.txt")


judge("0.4.0", HERE / "home-v4.tar.gz", data_check, surface_check)
