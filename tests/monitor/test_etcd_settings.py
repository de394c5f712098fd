"""What draxd says to an operator who starts it with etcd's configuration."""

import re
import subprocess
from pathlib import Path

from harness import DRAXD, DraxTestCase, environment

MANUAL = Path(__file__).resolve().parents[2] / "docs/reference/MIGRATING.md"
# The flags of the etcd that kubeadm starts, and the settings that replace them.
KUBEADM = {
    "advertise-client-urls": "--etcd-advertise (DRAX_ETCD_ADVERTISE)",
    "cert-file": "--etcd-cert ",
    "client-cert-auth": "--etcd-client-cert-auth on ",
    "feature-gates": "no such setting",
    "initial-advertise-peer-urls": "--raft-advertise ",
    "initial-cluster": "--peer ",
    "key-file": "--etcd-key ",
    "listen-client-urls": "--etcd ",
    "listen-metrics-urls": "--http ",
    "listen-peer-urls": "--raft-addr ",
    "name": "does not need it",
    "peer-cert-file": "--key ",
    "peer-client-cert-auth": "--key ",
    "snapshot-count": "does not need it",
    "trusted-ca-file": "--etcd-ca ",
    "watch-progress-notify-interval": "--etcd-progress-interval ",
}
NOT_ETCDS = """ETCD_PORT ETCD_PORT_2379_TCP_ADDR ETCD_SERVICE_HOST ETCD_SERVICE_PORT_CLIENT
ETCD_PEER_SERVICE_HOST ETCD_PEER_PORT ETCD_PEER_PORT_2380_TCP ETCDCTL_API""".split()


class EtcdSettings(DraxTestCase):
    def refusal(self, *flags: str, code: int = 64) -> str:
        argv = [DRAXD, "check-config", "--home", self.directory(), *flags]
        done = subprocess.run(argv, env=environment(), capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def test_one_attempt_explains_every_flag(self) -> None:
        said = self.refusal("--data-dir=d", "--log-level=info", *(f"--{n}=secret" for n in KUBEADM))
        advice = re.findall(r"draxd: --(\S+) is a flag of etcd: (.*)", said)
        self.assertEqual([name for name, _ in advice], list(KUBEADM))
        for name, text in advice:
            self.assertIn(KUBEADM[name], text)
        self.assertNotIn("=secret", said)

    def test_a_single_dash_and_other_unknown_flags(self) -> None:
        self.assertIn("draxd: -name is a flag of etcd", self.refusal("-name", "a"))
        self.assertIn("unknown flag '--colour'", self.refusal("--colour"))
        self.assertIn("unknown flag '-colour'", self.refusal("-colour"))

    def test_an_environment_file_as_the_configuration_file(self) -> None:
        path = Path(self.directory(), "etcd.conf")
        path.write_text('ETCD_DATA_DIR="/var/lib/etcd"\n')
        self.assertIn("setting of etcd: use --home", self.refusal(f"--config={path}", code=78))

    def test_variables_get_one_warning_each_and_the_node_starts(self) -> None:
        names = {"ETCD_" + name.upper().replace("-", "_"): text for name, text in KUBEADM.items()}
        names |= {"ETCD_DATA_DIR": "--home (DRAX_HOME)", "ETCD_COLOUR": "draxd --help",
                  "ETCD_ROOT_PASSWORD": "etcdctl user add root"}
        variables = dict.fromkeys([*names, *NOT_ETCDS], "hidden")
        log = "\n".join(self.node(env={**variables, "DRAX_LOG_LEVEL": "error"}).log)
        warnings = re.findall(r"ignoring etcd's environment variable (\w+): (.*)", log)
        self.assertCountEqual([name for name, _ in warnings], names)
        for name, text in warnings:
            self.assertIn(names[name], text)
        self.assertNotIn("hidden", log)

    def test_draxd_knows_the_flags_in_the_manual(self) -> None:
        section = MANUAL.read_text().split("### etcd's settings")[1].split("\n#")[0]
        rows = [line.split("|")[1] for line in section.splitlines() if line.startswith("| `")]
        flags = re.findall(r"`-(-[a-z-]*[a-z])`", " ".join(rows))
        self.assertGreater(len(flags), 20)
        self.assertEqual(self.refusal(*flags).count("is a flag of etcd"), len(flags))
