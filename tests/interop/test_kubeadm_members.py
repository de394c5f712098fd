"""kubeadm's etcd phases create a control plane, join two and remove one, with Drax as `etcd`."""

import shutil

from apiserver import MAPS
from kubeadm_cluster import KEY, KubeadmTestCase
from programs import stop


class KubeadmMembers(KubeadmTestCase):
    def test_init_join_and_reset(self) -> None:
        self.first.run(f"drax-cli key new {KEY}")
        self.init()
        first, second, third = self.machines
        with self.writing():
            self.join(second)
            self.join(third)
        self.assertTrue(self.written)
        self.members_are(self.machines)
        first.run("etcdctl put private not-for-strangers")
        self.assertEqual(first.leaks("private", "not-for-strangers"), set())

        stop(self.pods[first])  # its flags list only itself, and kube-apiserver keeps calling it
        shutil.rmtree(first.moved("/var/lib/etcd"))
        self.etcd_start(first)
        self.members_are(self.machines)
        self.eventually("kube-apiserver is back", lambda: self.api(MAPS).ok)

        with self.writing():
            said = third.run(f"kubeadm --rootfs {third.root} reset phase remove-etcd-member")
        self.assertNotRegex(said, "(?i)failed to remove|unable to fetch")
        self.members_are([first, second])
