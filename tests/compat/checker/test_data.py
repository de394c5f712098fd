"""The present build opens what the release stored, gives the same answers, and writes on top."""

import base64
import hashlib
import http.client
import json
import os
import ssl
from pathlib import Path

import keyed
from checker import project
from checker.answers import DAY_MS, differences, fits
from checker.members import Members
from checker.release import ETCD_OFFSET, EXPECTED, FIRST_CLUSTER, FOLDER, HOST, HTTP_OFFSET, Facts
from checker.release import MemberNode, OldNode, PythonNode, TakenOverNode
from checker.release import draxd_run, facts_of, health_wait, listens, member_copy, recorded, start
from harness import BIN, PATIENCE_S, cli_run, wait_until

NEWEST = 6  # a leader raises any lower cluster version to this one


def digests_at_one_index(nodes: list[OldNode]) -> set[int]:
    """Empty while the nodes have applied different entries."""
    statuses = [node.status() for node in nodes]
    if len({status["applied"] for status in statuses}) > 1:
        return set()
    return {status["digest"] for status in statuses}


def certificates_backdate() -> None:
    """Replaces the bundle's certificates with copies that are valid whatever the clock says."""
    packed = Path("packed").read_text()
    for backdated in FOLDER.glob("backdated/*.crt"):
        path = Path("bundle", backdated.name)
        packed = packed.replace(json.dumps(path.read_text()), json.dumps(backdated.read_text()))
        path.write_text(backdated.read_text())
    Path("packed").write_text(packed)


class DataTestCase(Members):
    def calls_check(self, node: OldNode, facts: Facts, phase: str) -> None:
        calls = [call for part in facts[phase] for call in facts[part]]
        if phase == "answers":
            calls = calls[: facts.get("first_answers")]
        if wrong := list(differences(node, calls)):
            self.fail("\n".join([f"{node.name} answers differently:", *wrong]))

    def last_writes_count(self, node: OldNode, facts: Facts) -> int:
        """A node that was killed while it wrote kill/N has all that it acknowledged, and no gap."""
        if "acknowledged" not in facts:
            return 0
        pairs = [(pair["key"], pair["value"]) for pair in node.call("list", "kill")["pairs"]]
        self.assertIn(len(pairs), range(facts["acknowledged"], facts["sent"] + 1))
        for number, (key, value) in enumerate(pairs, 1):
            self.assertEqual(key, f"kill/{number:05}")
            self.assertEqual(value.decode(), facts["last_values"].format(number))
        return len(pairs)

    def content_check(self, node: OldNode, facts: Facts) -> None:
        self.calls_check(node, facts, "answers")
        revision = facts["revision"] + self.last_writes_count(node, facts)
        self.assertEqual(node.call("exists", "x")["revision"], revision)
        self.assertEqual(node.status()["revision"], revision)
        if facts["export"]:
            lines = node.export()
            if "acknowledged" in facts:
                lines = [line for line in lines if not line.startswith(b'{"key": "kill/')]
            self.assertEqual(hashlib.sha256(b"".join(lines)).hexdigest(), facts["export"])

    def identity_check(self, node: OldNode, facts: Facts) -> None:
        wait_until(lambda: node.status()["level"] == NEWEST, PATIENCE_S, "the raise")
        then = {name: facts[name] for name in ("cluster", "members") if name in facts}
        then.update(upgrade_due=False, problem=None, keys="on" if node.keyed else "none")
        status = node.status()
        self.assertTrue(fits(then, status, 0), f"{status}, and was {then}")

    def routes_check(self, node: OldNode, facts: Facts) -> None:
        for path, status in facts.get("routes", {}).items():
            wait_until(lambda: listens(node.port + HTTP_OFFSET), PATIENCE_S, "the HTTP port")
            with node.http(HTTP_OFFSET, path) as response:
                self.assertEqual(response.status, status, path)

    def intact_check(self, node: OldNode, facts: Facts) -> None:
        """Right answers are not enough, because a node silently repairs what it cannot read."""
        if type(node) is OldNode:  # it may have a new port, and `verify` uses the listed one
            wait_until(lambda: node.addr in [each["addr"] for each in node.status()["members"]],
                       PATIENCE_S, f"the address of {node.name}")
        code, out, err = node.cli("verify")
        self.assertEqual(code, 0, (out, err))
        self.assertFalse(node.call("verify", 0, 0)["repaired_s"])
        before = node.call("get", facts["replace"])["value"]
        put = node.call("put", facts["replace"], before[::-1], previous=True)
        self.assertEqual(put["previous"]["value"], before)
        lease = node.call("lease_grant", DAY_MS)["lease"]
        self.assertIn(lease, range(facts.get("lease", 0) + 1, 2**53))

    def takeover_check(self, node: TakenOverNode, facts: Facts) -> None:
        self.etcd_database_check(node, facts)
        wait_until(node.client_socket.is_socket, PATIENCE_S, "the Unix socket for clients")

    def etcd_database_check(self, node: TakenOverNode, facts: Facts) -> None:
        if facts["etcd_database"]:
            kept = Path(node.home, "before-drax-1/member/snap/db").read_bytes()
            self.assertEqual(hashlib.sha256(kept).hexdigest(), facts["etcd_database"])

    def marks_check(self, node: OldNode, facts: Facts) -> None:
        """What keeps earlier releases and etcd out of the directory must stay."""
        nested = facts.get("nested") or node.name == facts.get("joins")
        home = Path(node.home, "member/snap/db" if nested else "")
        version = (home / "identity").read_text(encoding="utf-8").split()[1]
        self.assertEqual(int(version), NEWEST, node.name)
        if isinstance(node, (TakenOverNode, MemberNode)):
            self.assertEqual(Path(node.home, "member").is_file(), not nested, node.name)


class Data(DataTestCase):
    def cluster_check(self, nodes: list[OldNode], facts: Facts) -> None:
        """Reads, writes, and stops the nodes. The present build must also open what it has made of
        the data, so the nodes restart after the reads and after the writes."""
        for node in nodes:
            self.content_check(node, facts)
        self.stop(nodes)
        start(nodes)
        self.content_check(nodes[0], facts)
        self.routes_check(nodes[0], facts)
        self.calls_check(nodes[-1], facts, "changes")
        if "joins" in facts:  # `verify` needs every member
            nodes = [*nodes, self.reserved_start(nodes[0], facts)]
        for node in nodes:
            self.intact_check(node, facts)
        digests = wait_until(lambda: digests_at_one_index(nodes), PATIENCE_S, "one applied index")
        self.assertEqual(len(digests), 1)
        exported = nodes[0].export()
        self.stop(nodes)
        start(nodes)
        self.assertTrue(nodes[-1].export() == exported, "the export has changed")
        if "joins" in facts:
            self.member_calls_check(nodes[0], facts)
        self.stop(nodes)
        for node in nodes:
            self.marks_check(node, facts)
            if isinstance(node, TakenOverNode):
                self.etcd_database_check(node, facts)

    def save(self, home: str, revision: int) -> str:
        """Makes a snapshot of a data directory whose node does not run."""
        plain = keyed.cli("snapshot", "save", f"{home}.plain", "--home", home)
        self.assertRegex(plain, f"^revision\t{revision}\n")
        code, out, err = cli_run("-o", "json", "snapshot", "save", f"{home}.saved", "--home", home)
        self.assertEqual((code, err), (0, ""))
        self.assertEqual(json.loads(out)["revision"], revision)
        return f"{home}.saved"

    def restore(self, node: OldNode, facts: Facts) -> int:
        """Returns the revision of the new cluster."""
        file = facts.get("file") or self.save(facts["home"], facts["revision"])
        self.assertEqual(keyed.cli("snapshot", "check", file), "ok\n")
        if isinstance(node, PythonNode):
            revision = int(project.python_run("python_node.py", node.home, file))
            self.assertGreater(revision, 2**32)
            return revision
        flags = ["--skip", str(facts["skip"])] if "skip" in facts else []
        code, out, err = cli_run("snapshot", "restore", file, node.home, node.addr, *flags)
        self.assertEqual(code, 0, err)
        if not node.keyed:
            self.assertEqual(err, "")
        skipped = int(out) - facts["revision"]
        self.assertIn(skipped, [facts["skip"]] if flags else range(10**9, 10**14))
        return int(out)

    def test_data_directories(self) -> None:
        # Neither the snapshot nor the refusal may harm the data.
        first = facts_of(FIRST_CLUSTER)
        self.save(first["homes"][-1], first["revision"])
        if FIRST_CLUSTER == "three" and os.path.exists("drax.key"):
            code, said = draxd_run("--home", "node1", "--addr", self.old_node("node1", first).addr)
            self.assertEqual(code, os.EX_CONFIG, f"without --key: {said}")
        for facts in map(facts_of, EXPECTED["clusters"]):
            if "member_from" in facts:
                member_copy(facts["member_from"], *facts["homes"])
            nodes = [self.old_node(name, facts) for name in facts["homes"]]
            if "joins" in facts:
                self.members_file_check(facts)
                self.losses_accept(nodes)
            start(nodes)
            for node in nodes:
                self.identity_check(node, facts)
                if isinstance(node, (TakenOverNode, MemberNode)):
                    health_wait(node)
                if isinstance(node, TakenOverNode):
                    self.takeover_check(node, facts)
            self.cluster_check(nodes, facts)

    def test_upgrade_finish(self) -> None:
        facts = facts_of(FIRST_CLUSTER)
        nodes = self.old_cluster(facts)
        code, _, err = nodes[0].cli("upgrade", "finish")
        self.assertEqual(code, 0, err)
        for node in nodes:
            self.content_check(node, facts)
        for node in nodes:
            self.intact_check(node, facts)

    def test_snapshots(self) -> None:
        for number, snapshot in enumerate(EXPECTED["snapshots"]):
            with self.subTest(snapshot):
                answers = recorded()[snapshot["recorded"]] if "recorded" in snapshot else {}
                facts = {**facts_of(FIRST_CLUSTER), **answers, **snapshot}
                node = self.old_node(f"restored{number}", facts)
                facts["revision"] = self.restore(node, facts)
                start([node])
                if "restored_alone" in facts:
                    self.assertEqual(node.status()["restored_alone"], facts["restored_alone"])
                self.cluster_check([node], facts)
                if "bundle" in facts:
                    self.bundle_install(node)
                    self.bundle_check(node, facts["bundle"])

    def bundle_install(self, node: OldNode) -> None:
        """Installs the old packed file, and then one from the old bundle after a change."""
        certificates_backdate()
        config = Path("etc/drax.conf").resolve()
        config.parent.mkdir()
        config.write_text(f"home = {Path.cwd()}/none\naddr = {node.addr}\n")
        where = "--service", "none", "--config", str(config)
        for words in (
            ["install", "packed", *where],
            ["add", "bundle", "127.0.0.4"],
            ["pack", "bundle", HOST, "repacked"],
            ["install", "repacked", *where],
        ):
            code, _, err = cli_run("bundle", *words, env={"PATH": f"{BIN}:{os.environ['PATH']}"})
            self.assertEqual(code, 0, err)
        for name in "drax.key", "ca.crt", "backup.env":
            self.assertEqual(Path("etc", name).read_bytes(), Path("bundle", name).read_bytes())
        node.flags += ["--config", str(config)]  # the other flags keep it on loopback

    def bundle_check(self, node: OldNode, bundle: Facts) -> None:
        start([node])
        context = ssl.create_default_context(cafile="bundle/ca.crt")
        user = f"bundle/user-{bundle['user']}"
        context.load_cert_chain(f"{user}.crt", f"{user}.key")
        client = http.client.HTTPSConnection(node.address(ETCD_OFFSET), context=context, timeout=30)
        self.addCleanup(client.close)
        for key, status in bundle["reads"].items():
            body = {"key": base64.b64encode(key.encode()).decode()}
            client.request("POST", "/v3/kv/range", json.dumps(body))
            response = client.getresponse()
            self.assertEqual(response.status, status, response.read())
        client.request("GET", "/metrics")
        page = client.getresponse().read().decode()
        for name in bundle["metrics"]:
            self.assertIn(f"\n{name}", page)
