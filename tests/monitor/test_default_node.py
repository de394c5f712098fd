"""Without endpoints, drax-cli does not seem to reach a member in drop-in mode."""

import os

import kernel
from as_etcd import MembersTestCase, ctl
from harness import cli_run
from keyed import key_give

ADVICE = "--endpoints DATA_DIR"
START = "start one with draxd"
EMPTY = "has never had a key"


def setUpModule() -> None:
    """Hides any node that this machine has at the default address or data directory."""
    kernel.require("mount-namespaces", kernel.mounts_enter)
    kernel.require("network-namespaces", kernel.network_enter)
    if os.path.isdir("/var/lib/drax"):
        kernel.command("mount", "-t", "tmpfs", "none", "/var/lib/drax")


class DefaultNode(MembersTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.variables = {"HOME": self.directory()}
        self.file = os.path.join(self.directory(), "file")

    def said(self, expected: int, line: str) -> str:
        code, out, err = cli_run(*line.split(), env=self.variables, stdin=b"K=v\n")
        self.assertEqual(code, expected, f"{line}: {err}")
        return str(out.decode() + err)

    def test_a_failure_of_the_default_address_names_the_way(self) -> None:
        for command in ("doctor", "get k", "watch k", "health", "status --all", "import", "verify",
                        "key on --keep-logins", f"snapshot save {self.file}",
                        f"user add app --file {self.file}"):
            with self.subTest(command):
                code, line = 1 if command == "doctor" else 69, f"--timeout 200ms {command}"
                self.assertRegex(self.said(code, line), f"{START}.*{ADVICE}")
        self.assertNotIn(ADVICE, self.said(69, "--timeout 200ms --endpoints 127.0.0.1:2380 get k"))

    def test_an_empty_variable_does_not_choose_the_default_node(self) -> None:
        self.variables["DRAX_ENDPOINTS"] = ""
        self.assertIn("DRAX_ENDPOINTS is empty", self.said(78, "--timeout 200ms put k v"))

    def test_an_unused_default_node_gets_a_warning(self) -> None:
        node = key_give(self.node(start=False), self.secrets.key_file).start()
        self.variables["DRAX_HOME"] = node.home
        commands = f"snapshot save --for-etcd {self.file}", "key on --keep-logins"
        for command in commands:
            self.assertRegex(self.said(0, command), f"{EMPTY}; [^;]*{ADVICE}")
        self.assertIn(ADVICE, cli_run("doctor", env=self.variables)[2])
        self.assertNotIn(ADVICE, self.said(1, "get k"))
        node.stop()
        self.assertIn(ADVICE, self.said(69, "--timeout 200ms get k"))
        self.assertIn(EMPTY, self.said(0, f"snapshot save {self.file} --home {node.home}"))
        node.start()
        for write in "put k v", "del k":
            self.said(0, write)
            for command in commands:
                self.assertNotIn(EMPTY, self.said(0, command))

    def test_a_read_of_an_etcd_client_is_no_write(self) -> None:
        member = self.member().start()
        ctl(member, "get k")
        said = self.said(0, f"--endpoints {member.home} snapshot save {self.file}")
        self.assertIn(EMPTY, said)
        self.assertNotIn(ADVICE, said)
