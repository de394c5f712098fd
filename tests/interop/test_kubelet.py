"""The manual's recipes for containers, run as they are written on a real kubelet and in Docker.

kubeadm creates a Kubernetes of one node, whose etcd is Drax. The example application of FLEETS.md
is deployed there under load, and so is the StatefulSet of CONTAINERS.md. Each class has a Machine
(kubelet/machine.py), whose logs stay in build/programs/kubelet/logs.

With DRAX_TEST_DNS_CACHE=30, CoreDNS caches the cluster's names for 30 s, as in many clusters.
"""

import json
import os
import random
import re
import signal
import subprocess
import sys
import textwrap
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from kubelet.app import App
from kubelet.load import Load
from kubelet.node import DOCKERFILE, DRAX_IMAGE, ETCD_IMAGE, Node, eventually
from manual import page_blocks

FOLDER = Path(os.environ["DRAX_TEST_KUBELET"])
KEY = "/etc/kubernetes/pki/etcd/drax.key"
ROLLOUT = "kubectl rollout status deployment app --timeout 5m"
CLIENT = """
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  restartPolicy: Never
  containers:
    - name: client
      image: IMAGE
      command: [drax-cli, --timeout, 60s, put, app/color, red]
"""
VOLUME = """
apiVersion: v1
kind: PersistentVolume
metadata: {name: NAME}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 16Gi}
  local: {path: /srv/NAME}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]
"""


def setUpModule() -> None:
    """After Ctrl-C, Python would wait for the load's threads. The machine ends by itself."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def fleets(heading: str) -> list[str]:
    return page_blocks(f"### {heading}", "FLEETS.md")


def details(heading: str) -> list[str]:
    return page_blocks(heading, "reference/FLEET-DETAILS.md")


def containers(heading: str) -> list[str]:
    return page_blocks(heading, "reference/CONTAINERS.md")


class MachineTestCase(unittest.TestCase):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = node = Node(FOLDER / "root", FOLDER / "logs" / cls.__name__)
        cls.addClassCleanup(node.close)
        node.checkout_copy()
        node.images_load()
        node.run(*fleets("Build the example"))


class Kubelet(MachineTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node.kubeadm_init()

    def pods(self, name: str) -> dict[str, Any]:
        return {pod["metadata"]["name"]: pod for pod in self.node.objects(f"pods -l app={name}")}

    def ready(self, name: str) -> dict[str, Any]:
        return {key: pod for key, pod in self.pods(name).items()
                if any(each["ready"] for each in pod["status"].get("containerStatuses", []))}

    def size_wait(self, name: str, size: int) -> None:
        eventually(f"{name} has {size} Pods, which are ready",
                   lambda: len(self.pods(name)) == len(self.ready(name)) == size)

    def signal_send(self, pod: Any, name: str) -> None:
        container = pod["status"]["containerStatuses"][0]["containerID"].split("//")[1]
        self.node.run(f"ctr --namespace k8s.io tasks kill --signal {name} {container}")

    def remove(self, what: str) -> None:
        self.node.run(f"kubectl delete --ignore-not-found --cascade=foreground {what}")

    # ---- the Deployment ----

    def app_homes(self) -> dict[str, str]:
        return {name: f"/var/lib/kubelet/pods/{pod['metadata']['uid']}/volumes/*/work/data"
                for name, pod in self.ready("app").items()}

    def app_deploy(self) -> App:
        node = self.node
        node.run("for tag in 2 3 4 5 6; do docker tag app:1 app:$tag; done")
        node.image_build("app:broken", 'FROM app:1\nCMD ["python", "-c", "import missing"]')
        node.images_push("app")
        self.addCleanup(self.remove, "-f app/deployment.yml")
        node.run("cd app\n" + fleets("In Kubernetes")[0])
        address = node.run("kubectl get service app-http -o jsonpath={.spec.clusterIP}")
        load = Load(lambda: (address, 80))
        self.addCleanup(load.close)
        eventually("the Service answers", lambda: load.visits)
        return App(node, self.app_homes, load)

    def roll_out(self, tag: int) -> None:
        self.node.run(f"kubectl set image deployment/app app=app:{tag}; {ROLLOUT}")

    def evict(self, name: str) -> subprocess.CompletedProcess[str]:
        """As `kubectl drain` does."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return self.node.attempt(
            f"kubectl create --raw /api/v1/namespaces/default/pods/{name}/eviction -f -",
            json.dumps(eviction))

    def freeze(self, app: App, name: str) -> None:
        pod = self.pods("app")[name]
        self.signal_send(pod, "SIGSTOP")
        eventually("the Pod is not ready", lambda: name not in self.ready("app"))
        eventually("another instance has the job", lambda: app.job_host() != name)
        self.signal_send(pod, "SIGCONT")

    def stops_check(self, app: App) -> None:
        """Each of these steps stops a quorum of the voters, and deletes their disks."""
        node = self.node
        with app.step("all Pods deleted", 3):
            node.run("kubectl delete pod -l app=app")
        with app.step("scaling to 1 and back", 3):
            node.run("kubectl scale deployment app --replicas 1")
            self.size_wait("app", 1)
            (status,) = app.statuses().values()
            self.assertEqual(status["standing"], "paused")
            self.assertIsNone(app.load.write("POST", "/visits"))
            node.run("kubectl scale deployment app --replicas 3")
        node.run("kubectl delete poddisruptionbudget app")
        with app.step("two evictions without a budget", 3):
            leader = app.leader()
            evicted = {leader, min(self.pods("app").keys() - {leader})}
            with ThreadPoolExecutor() as pool:
                self.assertEqual([done.stderr for done in pool.map(self.evict, evicted)], ["", ""])
            eventually("those Pods are gone", lambda: not evicted & self.pods("app").keys())
        node.run("kubectl apply -f app/deployment.yml")

    def deploys_check(self, app: App) -> None:
        node = self.node
        self.assertIn("25%", node.run("kubectl get deployment app -o jsonpath={.spec.strategy}"))
        for tag in 2, 3, 4:
            with app.step(f"rollout {tag - 1}", 3):
                self.roll_out(tag)
        with app.step("scaling to 10", 10):
            node.run(f"kubectl scale deployment app --replicas 10; {ROLLOUT}")
        with app.step("rollout of 10", 10):
            self.roll_out(5)
        with app.step("scaling to 3", 3):
            node.run(f"kubectl scale deployment app --replicas 3; {ROLLOUT}")

    def faults_check(self, app: App) -> None:
        node = self.node
        with app.step("the leader's Pod deleted by force", 3):
            node.run(f"kubectl delete pod {app.leader()} --force --grace-period 0")
        with app.step("the leader killed, and its Pod deleted", 3):
            leader = app.leader()
            self.signal_send(self.pods("app")[leader], "SIGKILL")
            node.run(f"kubectl delete pod {leader} --force --grace-period 0")
        with app.step("the leader killed, and restarted", 3):
            self.signal_send(self.pods("app")[app.leader()], "SIGKILL")
        with app.step("the leader frozen", 3):
            self.freeze(app, app.leader())
        with app.step("the job's instance frozen", 3):
            self.freeze(app, app.job_host())
        with app.step("two evictions with a budget", 3):
            first, second, _ = self.pods("app")
            eventually("one Pod is evicted", lambda: self.evict(first).returncode == 0)
            self.assertIn("disruption budget", self.evict(second).stderr)
            eventually("that Pod is gone", lambda: first not in self.pods("app"))
        with app.step("an image that never starts", 3):
            before = set(self.ready("app"))
            node.run("kubectl set image deployment/app app=app:broken")
            eventually("its Pod is restarted twice", lambda: any(
                each["restartCount"] >= 2 for name, pod in self.pods("app").items()
                for each in pod["status"].get("containerStatuses", []) if name not in before))
            self.assertEqual(set(self.ready("app")), before)
        with app.step("rollout after that image", 3):
            self.roll_out(6)

    def test_deployment(self) -> None:
        node, app = self.node, self.app_deploy()
        self.assertNotRegex(node.run("cat app/fleet.py"), "signal|wait_ready")
        self.stops_check(app)
        self.deploys_check(app)
        self.faults_check(app)
        # This comes last, so that only the fleet itself has prevented an empty store until now.
        with app.step("the manual's rollout, to set `existing`", 3):
            node.run(*fleets("After the first deploy"))
        app.finish()

        (save,) = fleets("Back up")
        empty, restore = details("### Restore a Deployment")
        visits = app.cli("get visits")
        node.run(f"{save}drax-cli snapshot info app.snapshot\n{empty}")
        eventually("three Pods without data say that they wait", lambda: 3 == sum(
            "existing" in node.attempt(f"kubectl logs {name}").stdout for name in self.pods("app")))
        self.assertEqual(self.ready("app"), {})
        logged = node.run("cat /var/log/kept/default_app-*")
        self.assertEqual(set(map(int, re.findall(r" cluster=(\d+)", logged))), app.clusters)
        node.run(restore)
        app.clusters.clear()
        eventually("the restored fleet has three voters", lambda: app.is_settled(3))
        self.assertEqual(app.cli("get visits"), visits)

    # ---- the StatefulSet ----

    def cli(self, words: str, pod: int = 0) -> str:
        return self.node.run(f"kubectl exec drax-{pod} -- drax-cli --timeout 60s {words}").strip()

    def members_wait(self, voters: int, spares: int, color: str) -> None:
        def roles() -> list[str]:
            status = json.loads(self.cli("-o json status"))
            return sorted(member["role"] for member in status["members"])

        self.size_wait("drax", voters + spares)
        eventually(f"{voters} voters and {spares} spares",
                   lambda: roles() == ["learner"] * spares + ["voter"] * voters)
        for pod in range(voters + spares):
            self.assertEqual(self.cli("get app/color", pod), color)

    def set_create(self) -> None:
        """There is no provisioner, so this creates a volume for each claim that will come."""
        for number in range(8):
            self.node.run(f"mkdir /srv/volume{number}; kubectl apply -f -",
                          VOLUME.replace("NAME", f"volume{number}"))
        self.addCleanup(self.remove, "statefulset/drax cronjob/drax-backup")
        *start, doctor = containers("## Kubernetes")[0].splitlines()
        self.node.run("\n".join(start))
        eventually("doctor finds nothing", lambda: self.node.attempt(doctor).returncode == 0)

    def client_check(self) -> None:
        """A Pod in another namespace, which has only the manual's variable, writes app/color."""
        user, variable, *_ = containers("### Clients")
        self.node.run(f"kubectl create namespace shop\n{user}")
        image = self.pods("drax")["drax-0"]["spec"]["containers"][0]["image"]
        pod = CLIENT.replace("IMAGE", image) + textwrap.indent(variable, " " * 6)
        eventually("the Pod is created",
                   lambda: self.node.attempt("kubectl -n shop apply -f -", pod).returncode == 0)
        self.node.run("kubectl -n shop wait pod/client --timeout 2m "
                      "--for jsonpath={.status.phase}=Succeeded")

    def restore_check(self) -> None:
        node = self.node
        schedule, _, save = containers("### Backups")
        node.run(schedule)
        node.run("kubectl create job now --from cronjob/drax-backup; "
                 "kubectl wait job/now --for condition=Complete --timeout 3m")
        node.run(f"{save}drax-cli snapshot check drax.snapshot; rm drax.snapshot")
        self.cli("put app/color blue")
        stop, fetch, restore, start = containers("### Restore")
        node.run(stop)
        listing, copy = fetch.splitlines()
        name = max(re.findall(r"\S+\.snapshot", node.run(listing)))
        node.run(re.sub(r"drax-[-\d]+\.snapshot", name, copy))
        node.run(restore + start)
        self.members_wait(3, 0, "red")

    def test_statefulset(self) -> None:
        node = self.node
        self.set_create()
        self.client_check()
        node.run("kubectl scale statefulset drax --replicas 5")
        self.members_wait(5, 0, "red")
        node.run(*containers("### Scaling"))
        self.members_wait(3, 0, "red")
        self.restore_check()

        node.run(*containers("### Scaling with `voters`"))
        self.cli("put app/color 3")
        ids, roles = set(), set()  # of the Pods that come and go
        for before, size in (3, 5), (5, 3), (3, 5), (5, 3):
            node.run(f"kubectl scale statefulset drax --replicas {size}")
            self.members_wait(3, size - 3, str(before))
            if size == 5:  # moves votes to the Pods that will go
                node.run("kubectl rollout restart statefulset drax; "
                         "kubectl rollout status statefulset drax --timeout 5m")
                statuses = [json.loads(self.cli("-o json status", pod)) for pod in (3, 4)]
                ids |= {status["node"] for status in statuses}
                roles |= {status["role"] for status in statuses}
            self.cli(f"put app/color {size}")
        self.assertEqual(len(ids), 2)
        self.assertNotEqual(roles, {"learner"})

    # ---- Drax as kubeadm's etcd ----

    def etcd_pod(self) -> Any:
        (pod,) = self.node.objects("pods -n kube-system -l component=etcd")
        return pod

    def test_kubeadm(self) -> None:
        node = self.node
        self.assertIn("runs in the place of etcd", node.run("cat /var/log/kept/kube-system_etcd*"))
        node.run("kubectl create configmap kept --from-literal color=red")
        self.signal_send(self.etcd_pod(), "SIGKILL")
        eventually("Kubernetes accepts writes again", lambda: node.attempt(
            "kubectl annotate --overwrite configmap kept killed=yes").returncode == 0)

        newer = DRAX_IMAGE.replace("-0", "-1")
        node.image_build(newer, DOCKERFILE)
        node.images_push(newer)
        node.run("kubectl -n kube-system get configmap kubeadm-config -o yaml | "
                 "sed 's/imageTag: 3.5.30-0/imageTag: 3.5.30-1/' | kubectl replace -f -")
        node.run(f"kubeadm upgrade apply {node.version} --yes --config /etc/kubeadm-upgrade.yml")
        eventually("the new image runs",
                   lambda: self.etcd_pod()["spec"]["containers"][0]["image"] == newer)
        self.assertEqual(node.run("kubectl get configmap kept -o jsonpath={.data.color}"), "red")


class Takeover(MachineTestCase):
    def test_a_single_member_moves_from_etcd(self) -> None:
        node, manifests = self.node, "/etc/kubernetes/manifests"
        node.etcd_image_create()
        node.kubeadm_init("etcd: {local: {imageTag: 3.5.30-0}}")
        node.run("kubectl create configmap kept --from-literal color=red")
        before = node.run("kubectl get configmap kept -o yaml")
        for name in "kube-apiserver", "etcd":
            node.run(f"mv {manifests}/{name}.yaml .")
            eventually(f"{name} has ended",
                       lambda: name not in node.run("cat /proc/*/comm || true").split())
        image = rf"{DRAX_IMAGE}\n    env: [{{name: DRAX_KEY, value: {KEY}}}]"
        node.run(f"sed -i 's|{ETCD_IMAGE}|{image}|' etcd.yaml; "
                 f"mv etcd.yaml kube-apiserver.yaml {manifests}")
        eventually("Kubernetes accepts writes again",
                   lambda: node.attempt("kubectl create configmap new").returncode == 0)
        self.assertEqual(node.run("kubectl get configmap kept -o yaml"), before)
        self.assertEqual(node.run("drax-cli --endpoints /var/lib/etcd health"), "healthy\n")
        node.run(f"test -s {KEY}")


class Docker(MachineTestCase):
    """On a machine without Kubernetes, whose etcd would have the ports."""

    def compose_instances(self) -> list[Any]:
        ids = self.node.run("docker ps -q --filter name=fleet-app --filter health=healthy").split()
        return json.loads(self.node.attempt(f"docker inspect {' '.join(ids)}").stdout or "[]")

    def test_fleet_with_compose(self) -> None:
        node = self.node
        addresses: list[tuple[str, int]] = []

        def homes() -> dict[str, str]:
            """Also tells the load which instances there are."""
            found = self.compose_instances()
            links = [each["NetworkSettings"]["Networks"]["fleet_default"] for each in found]
            addresses[:] = [(link["IPAddress"], 8080) for link in links] or addresses
            return {each["Config"]["Hostname"]: f"{mount['Source']}/data" for each in found
                    for mount in each["Mounts"] if mount["Destination"] == "/srv"}

        (start,), (grow,) = fleets("With Compose"), details("## Compose")
        *first, visit = start.splitlines()
        self.addCleanup(node.run, "cd app; docker compose logs -t >/var/log/kept/compose.log; "
                                  "docker compose down --volumes")
        node.run("\n".join(["cd app", *first]))
        homes()
        app = App(node, homes, Load(lambda: random.choice(addresses)))
        self.addCleanup(app.load.close)
        with app.step("Compose: new containers, and scaling to 5", 5):
            node.run(f"cd app; {grow}")
        self.assertIn("FLEET_EXISTS=1", self.compose_instances()[0]["Config"]["Env"])
        for size in 4, 3:
            with app.step(f"Compose: scaling to {size}", size):
                node.run(f"cd app; {grow.replace('scale: 5', f'scale: {size}')}")
        app.finish()
        self.assertGreater(int(node.run(f"cd app; {visit}")), len(app.load.visits))

    def test_one_node(self) -> None:
        self.addCleanup(self.node.run, "docker rm --force drax")
        read = self.node.run(containers("## One node")[0] + "drax-cli get app/color")
        self.assertEqual(read.splitlines()[-1], "red")

    def test_compose(self) -> None:
        node, folder = self.node, "cd packaging/container\n"
        start, connect = containers("## Compose")
        save, restore = containers("### Back up and restore")
        self.addCleanup(node.run, f"{folder}docker compose down --volumes")
        self.assertTrue(node.run(start + connect).endswith("app/color\nred\n"))
        cli = "docker compose exec -T drax1 drax-cli --timeout 30s"
        node.run(f"{folder}{save}{cli} put app/color blue\n{restore}")
        self.assertEqual(node.run(f"{folder}{cli} get app/color"), "red\n")


class Kill(unittest.TestCase):
    def test_a_killed_test_leaves_nothing(self) -> None:
        program = ("import pathlib, sys, time; from kubelet.machine import Machine\n"
                   "machine = Machine(*map(pathlib.Path, sys.argv[1:]))\n"
                   "while machine.attempt('docker info').returncode: time.sleep(1)\n"
                   "print(machine.keeper.pid, machine.pid, machine.device, flush=True)\n"
                   "time.sleep(60)")
        with subprocess.Popen([sys.executable, "-Bc", program, FOLDER / "root", FOLDER / "unused"],
                              stdout=subprocess.PIPE, text=True, start_new_session=True) as test:
            assert test.stdout
            keeper, first, device = test.stdout.readline().split()
            disk = Path("/sys/block", Path(device).name, "loop/backing_file")

            def traces() -> list[Path]:
                found = [*Path("/sys/fs/cgroup").rglob(f"drax-kubelet-{keeper}"),
                         *Path("/proc").glob(first)]
                return found + [disk] * (disk.exists() and str(FOLDER) in disk.read_text())

            self.assertGreater(len(traces()), 2)
            os.killpg(test.pid, signal.SIGKILL)
        eventually("its cgroups, its processes and its disk are gone", lambda: not traces())
