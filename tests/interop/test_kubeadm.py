"""kubeadm's preflight checks accept three nodes as its external etcd.

The process enters a network namespace that has only loopback, so kubeadm can reach nothing else."""

import json
import shutil
from typing import Any

import kernel
from etcd_harness import EtcdUser
from programs import PATIENCE_S, ProgramTestCase

# The checks that say whether this machine could run a control plane. None of them concerns etcd.
OF_THE_MACHINE = ",".join("""Swap Mem NumCPU SystemVerification KubeletVersion FileExisting-losetup
FileExisting-mount FileExisting-cp FileContent--proc-sys-net-ipv4-ip_forward""".split())


class Kubeadm(ProgramTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        kernel.require("network-namespaces", kernel.network_enter)

    def drax_start(self) -> Any:
        return self.etcd_cluster(3, tls=True)

    def preflight(self) -> tuple[int, str]:
        client = EtcdUser(self.drax.secrets, "kube-apiserver-etcd-client")
        external = {"endpoints": self.urls, "caFile": self.drax.secrets.ca,
                    "certFile": client.cert, "keyFile": client.key}
        release = self.finish(self.start("kubeadm", "version", "-o", "short")).split()[-1]
        documents = [
            {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": "10.77.0.1"},
             "nodeRegistration": {"name": "localhost", "criSocket": f"unix://{self.folder}/none"}},
            {"kind": "ClusterConfiguration", "kubernetesVersion": release,
             "certificatesDir": f"{self.folder}/pki", "etcd": {"external": external}},
        ]
        text = "\n---\n".join(json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4", **document})
                              for document in documents)
        # Without a PATH, it finds neither systemctl nor a kubelet that it could ask. A dry run
        # makes all checks, but pulls no images.
        process = self.start("env", "PATH=", shutil.which("kubeadm") or "",
                             "init", "phase", "preflight", "--dry-run", "--v=1",
                             f"--config={self.file_write('kubeadm.yaml', text)}",
                             f"--ignore-preflight-errors={OF_THE_MACHINE}",
                             env={"KUBEADM_INIT_DRYRUN_DIR": self.folder})
        code = process.wait(PATIENCE_S)
        process.close()
        return code, "\n".join(process.lines())

    def test_preflight(self) -> None:
        code, said = self.preflight()
        self.assertEqual(code, 0, said)
        self.assertIn("validating the external etcd version", said)
        self.assertNotRegex(said, r"\[\w+ ExternalEtcd")

        # It asks every node.
        self.drax.nodes[2].flags = ["--etcd-version=3.5.16"]
        self.drax.nodes[2].restart()
        code, said = self.preflight()
        self.assertNotEqual(code, 0, said)
        self.assertRegex(said, "ERROR ExternalEtcdVersion.*Current version: 3.5.16")
