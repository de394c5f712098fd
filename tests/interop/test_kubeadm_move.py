"""Three control planes that `kubeadm upgrade node` has rewritten move from etcd to Drax in its
place, and back, with the commands of AS-ETCD.md. kube-apiserver must find all its objects."""

import re
import shutil
import textwrap
from typing import Any

from apiserver import MAPS
from kubeadm_cluster import DRAX_IMAGE, DRAX_SETTINGS, ENDPOINT, KEY, NEVER_NEW, KubeadmTestCase
from kubeadm_cluster import manifest, manifest_path
from kubeadm_machines import COUNT, Machine
from manual import page_blocks
from programs import PATIENCE_S, stop

ETCD_IMAGE = "registry.k8s.io/etcd:3.5.30-0"
# These phases need a kubelet, a container runtime or the add-ons.
SKIPPED_PHASES = "preflight,kubelet-config,addon,post-upgrade"
# kube-apiserver rewrites these resources by itself whenever it starts or stops.
VOLATILE = {"componentstatuses", "endpoints", "endpointslices", "events", "leases"}


def cluster_flags(machine: Machine) -> list[str]:
    return [flag for flag in machine.pod_flags("etcd") if flag.startswith("--initial-cluster")]


def pod_edit(machine: Machine, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, manifest(machine, "etcd"))
    assert count == 1, pattern
    manifest_path(machine, "etcd").write_text(text, encoding="utf-8")


def cluster_flags_set(machine: Machine, flags: str) -> None:
    words = flags.replace("$CLUSTER", machine.variables["CLUSTER"]).split()
    pod_edit(machine, r"( +- --initial-cluster.*\n)+", "".join(f"    - {word}\n" for word in words))


class KubeadmMove(KubeadmTestCase):
    settings = ENDPOINT + "etcd: {local: {imageTag: 3.5.30-0}}"

    def upgrade(self, machine: Machine) -> None:
        # kubeadm backs up the data with cp, after it has changed its root directory.
        machine.run(f"cp --parents /bin/cp $(ldd /bin/cp | grep -o '/[^ ]*') {machine.root}\n"
                    f"mkdir -p {machine.root}/dev; touch {machine.root}/dev/null")
        before = manifest(machine, "etcd")
        kubeadm = machine.start("env", "PATH=/bin", shutil.which("kubeadm") or "kubeadm",
                                f"--rootfs={machine.root}", "upgrade", "node",
                                f"--skip-phases={SKIPPED_PHASES}")
        self.eventually("kubeadm ends, or writes the Pod", lambda: (
            kubeadm.popen.poll() is not None or manifest(machine, "etcd") not in ("", before)))
        if manifest(machine, "etcd") != before:
            stop(self.pods[machine])
            self.etcd_start(machine)
            notes = {"kubernetes.io/config.hash": str(self.pods[machine].pid)}
            self.pod_patch(f"etcd-{machine.name}", {"metadata": {"annotations": notes}})
        self.assertNotIn("non fatal", self.finish(kubeadm).lower().replace("-", " "))
        self.assertIn(f"--initial-cluster={machine.name}={machine.variables['PEER_URL']}",
                      cluster_flags(machine))

    def objects(self) -> dict[str, Any]:
        """The objects of all resources, with their resourceVersions, by their uids."""
        groups = [f"/apis/{group['preferredVersion']['groupVersion']}"
                  for group in self.api("/apis").json()["groups"]]
        paths = [f"{group}/{resource['name']}" for group in ("/api/v1", *groups)
                 for resource in self.api(group).json()["resources"]
                 if "list" in resource["verbs"] and resource["name"] not in VOLATILE]
        return {item["metadata"]["uid"]: item
                for path in paths for item in self.api(path).json()["items"]}

    def pods_stop(self) -> None:
        for pod in self.pods.values():
            stop(pod)

    def drax_move(self) -> None:
        key_new, save, move_aside, restore, flags, listing = page_blocks(
            "## Move several members", "AS-ETCD.md")
        self.first.run(key_new + save)
        self.pods_stop()
        for machine in self.machines:
            machine.run(f"cp drax.key {KEY}\n{move_aside}")
            pod_edit(machine, ETCD_IMAGE,
                     f"{DRAX_IMAGE}\n    env:\n    - name: DRAX_KEY\n      value: {KEY}")
            cluster_flags_set(machine, flags)
        first, second, third = self.machines
        second.run(restore)  # so that kube-apiserver's own member has to fetch the data
        self.etcd_start(second)
        self.etcd_start(first, third)
        self.eventually("all are voters", lambda: first.run(listing).count("voter") == COUNT)

    def disk_lose(self, machine: Machine) -> None:
        """After an upgrade with the page's settings, an empty member refuses until replaced."""
        self.upgrade(machine)
        stop(self.pods[machine])
        shutil.rmtree(machine.moved("/var/lib/etcd"))
        self.assertEqual(self.pod_launch(machine).wait(PATIENCE_S), 78)
        _, add_again, flags = page_blocks("## Replace a member", "AS-ETCD.md")
        machine.run(f"export ETCDCTL_ENDPOINTS=https://m1:2379\n{add_again}")
        cluster_flags_set(machine, flags)
        self.etcd_start(machine)

    def etcd_move(self) -> None:
        save, restore = page_blocks("## Go back to etcd", "AS-ETCD.md")
        self.first.run(save)
        self.pods_stop()
        for machine in self.machines:
            machine.run(restore)
            pod_edit(machine, DRAX_IMAGE, ETCD_IMAGE)
        self.etcd_start(*self.machines)

    def apiserver_stop(self, settings: str) -> dict[str, Any]:
        """Changes kubeadm-config first. Returns the objects that must survive the move."""
        self.first.kubeadm("init phase upload-config kubeadm", settings)
        for _ in range(50):
            self.written.add(self.create(MAPS, {"generateName": "written-"}))
        objects = self.objects()
        self.assertGreater(len(objects), len(self.written))
        stop(self.server)
        return objects

    def arrival_check(self, objects: dict[str, Any]) -> None:
        self.members_are(self.machines)
        self.apiserver_start()
        found = self.objects()
        self.assertEqual([item for uid, item in objects.items() if found.get(uid) != item], [])
        print(f"kube-apiserver found all {len(objects)} objects", flush=True)

    def test_there_and_back(self) -> None:
        self.init()
        for machine in self.machines[1:]:
            self.join(machine)
        for machine in self.machines:
            self.upgrade(machine)

        objects = self.apiserver_stop(ENDPOINT + DRAX_SETTINGS + textwrap.indent(NEVER_NEW, "    "))
        self.drax_move()
        self.arrival_check(objects)
        self.disk_lose(self.machines[2])

        objects = self.apiserver_stop(self.settings)
        self.etcd_move()
        self.arrival_check(objects)
