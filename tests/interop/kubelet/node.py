"""A single-node Kubernetes on a Machine, with Drax's image as its etcd, as in KUBERNETES.md."""

import json
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness import wait_until
from kubelet.machine import Machine
from manual import page_blocks

TOP = Path(__file__).resolve().parents[3]
CHECKOUT = "packaging/container", "bindings/python/examples", "build/dist", "build/wheel"
PATIENCE_S = 300
DOCKERFILE, DRAX_SETTINGS, _ = page_blocks("## Drop-in mode with kubeadm", "KUBERNETES.md")
DRAX_IMAGE = "registry.example.org/drax/etcd:3.5.30-0"
ETCD_IMAGE = "registry.k8s.io/etcd:3.5.30-0"
CONTROL_PLANE = "kube-apiserver", "kube-controller-manager", "kube-scheduler"


def eventually(what: str, condition: Callable[[], Any]) -> Any:
    return wait_until(condition, PATIENCE_S, what, interval=1)


class Node(Machine):
    def checkout_copy(self) -> None:
        """/root gets the parts of the checkout that the manual's commands name."""
        for folder in CHECKOUT:
            shutil.copytree(TOP / folder, self.root / "root" / folder)
        self.run("mkdir /opt/drax; tar -C /opt/drax --strip-components 1 -xf build/dist/*.tar.gz")
        self.run("install /dev/stdin /usr/local/bin/sudo", '#!/bin/sh\nexec "$@"\n')

    def image_build(self, name: str, dockerfile: str) -> None:
        self.run(f"docker build -t {name} -", dockerfile)

    def images_push(self, *names: str) -> None:
        """There is no registry, so this hands Docker's images to the kubelet's containerd."""
        self.run(f"docker save {' '.join(names)} | ctr --namespace k8s.io images import -")

    def images_load(self) -> None:
        """Docker gets Drax's own image, and a stand-in for Python's."""
        eventually("Docker runs", lambda: self.attempt("docker info").returncode == 0)
        self.run("docker load --input build/dist/*.oci.tar")
        self.run("docker import --change 'ENV PATH=/usr/local/bin:/usr/bin' /base.tar "
                 "python:3.11-slim")

    def kubernetes_images_create(self) -> None:
        """Stand-ins for the published images, with the same programs, and Drax's for kubeadm."""
        self.run("""mkdir -p /tmp/busybox/bin; cd /tmp/busybox; cp /bin/busybox bin
                    chroot . /bin/busybox --install -s /bin
                    tar -c . | docker import - busybox:1.37""")
        pause = json.dumps(["sh", "-c", '[ "$0" = -v ] || { trap exit TERM; sleep 1d & wait; }'])
        self.image_build("registry.k8s.io/pause:3.10.1", f"FROM busybox:1.37\nENTRYPOINT {pause}")
        self.version = self.run("kubeadm version -o short").strip()
        plane = [f"registry.k8s.io/{name}:{self.version}" for name in CONTROL_PLANE]
        self.run(f"""mkdir /tmp/plane; cd /tmp/plane
                     for name in {' '.join(CONTROL_PLANE)}; do ln /usr/local/bin/$name .; done
                     cat >Dockerfile; docker build -t {' -t '.join(plane)} .""",
                 "FROM python:3.11-slim\nCOPY kube-* /usr/local/bin/")
        self.image_build(DRAX_IMAGE, DOCKERFILE)
        self.images_push(*plane, DRAX_IMAGE, "registry.k8s.io/pause:3.10.1", "busybox:1.37",
                         "$(docker images drax --format 'drax:{{.Tag}}')")

    def etcd_image_create(self) -> None:
        """A stand-in for etcd's image, with the real etcd."""
        (self.root / "tmp/etcd").mkdir()
        shutil.copy(os.environ["DRAX_TEST_ETCD"], self.root / "tmp/etcd")
        self.run(f"cd /tmp/etcd; cat >Dockerfile; docker build -t {ETCD_IMAGE} .",
                 "FROM python:3.11-slim\nCOPY etcd /usr/local/bin/")
        self.images_push(ETCD_IMAGE)

    def kubeadm_init(self, etcd_settings: str = DRAX_SETTINGS) -> None:
        self.kubernetes_images_create()
        self.run("cat /etc/kubeadm.yml - >kubeadm.yml",
                 f"kubernetesVersion: {self.version}\n{etcd_settings}")
        if seconds := os.environ.get("DRAX_TEST_DNS_CACHE"):
            self.run(f"sed -i '/loadbalance/i cache {int(seconds)}' /etc/Corefile")
        self.run("kubeadm init --config kubeadm.yml; touch /etc/kubernetes/initialized")
        self.run("kubectl wait --for=condition=Ready node/node --timeout 5m")
        eventually("Pods can be created", lambda: self.objects("serviceaccounts"))

    def objects(self, selection: str) -> list[Any]:
        items: list[Any] = json.loads(self.run(f"kubectl get {selection} -o json"))["items"]
        return items
