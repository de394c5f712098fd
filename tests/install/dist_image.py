"""The image, run alone and as the files in packaging/container describe.

No container engine and no Kubernetes takes part. These tests read the commands, the environment,
the volumes and the probes from those files, and containers.py provides what they ask for.
"""

import json
import os
import re
import signal
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import]
from containers import DIST, TOP, Container, ContainerTestCase, documented, roles, run, wait_for

FOLDER = TOP / "packaging/container"
ADD_USER = "drax-cli user add app --write app --file -"
SAVE = "drax-cli snapshot save -"
ETCD_GET = (
    "etcdctl --endpoints https://{host}:2379 "
    "--cacert {pki}/ca.crt --cert {pki}/user-app.crt --key {pki}/user-app.key get app/color"
)
PATIENCE = ("--dial-timeout=30s", "--command-timeout=30s")


def manifest(file: str, kind: str) -> Any:
    (found,) = (m for m in yaml.safe_load_all((FOLDER / file).read_text()) if m["kind"] == kind)
    return found


class Image(ContainerTestCase):
    def test_docker_finds_its_own_manifest(self) -> None:
        (file,) = DIST.glob("*.oci.tar")
        source = f"docker-archive:{file}:{self.image['Name']}"
        run("skopeo", "copy", "--insecure-policy", source, f"dir:{self.work}/copy")

    def test_without_arguments_it_serves_other_containers(self) -> None:
        node, client = self.from_image("node"), self.from_image("client")
        node.start(*self.image["Entrypoint"])
        node.ready_wait()
        stranger = client.attempt("drax-cli", "--endpoints", "node:2380", "get", "app/color")
        self.assertEqual(stranger.returncode, 77)
        client.environment["DRAX_CREDENTIALS"] = node.exec(*documented(ADD_USER)).rstrip()
        client.exec("drax-cli", "put", "app/color", "red")
        node.recreate(*self.image["Entrypoint"])
        node.ready_wait()
        client.environment["DRAX_ENDPOINTS"] = f"{node.address}:2380"
        self.assertEqual(client.exec("drax-cli", "get", "app/color"), "red\n")
        self.assertNotIn(" warning ", node.log.read_text())

    def test_an_empty_variable_and_open_turn_encryption_off(self) -> None:
        node, client = self.from_image("node"), self.from_image("client")
        node.environment |= {"DRAX_KEY": "", "DRAX_OPEN": "on", "DRAX_ETCD": "0.0.0.0:2379"}
        node.start(*self.image["Entrypoint"])
        node.ready_wait()
        client.exec("drax-cli", "--endpoints", "node:2380", "put", "color", "red")
        self.assertEqual(node.exec("drax-cli", "get", "color"), "red\n")

    def test_in_the_place_of_etcd(self) -> None:
        """Kubernetes replaces the entry point by the command, and Compose appends it."""
        flags = ["--data-dir=/etcd-data", "--listen-client-urls=http://0.0.0.0:2379"]
        node = self.from_image("node")
        node.start("etcd", *flags)
        node.ready_wait()
        run("etcdctl", f"--endpoints={node.address}:2379", *PATIENCE, "put", "color", "red")
        self.assertEqual(os.listdir(node.root / "var/lib/drax"), [])
        node.recreate(*self.image["Entrypoint"], "/usr/local/bin/etcd", *flags)
        node.ready_wait()
        self.assertEqual(node.exec("drax-cli", "--endpoints=/etcd-data", "get", "color"), "red\n")


class Compose(ContainerTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.services = yaml.safe_load((FOLDER / "compose.yml").read_text())["services"]
        self.nodes = []
        for name, service in self.services.items():
            self.assertEqual((service["image"], service["hostname"]), (self.image["Name"], name))
            self.assertIn("secret:/etc/drax", service["volumes"])
            self.nodes.append(self.from_image(name))
            self.nodes[-1].environment |= service["environment"]
        first, names = self.nodes[0], "drax1,drax2,drax3,localhost,127.0.0.1"
        first.exec("drax-cli", *documented("key new /etc/drax/drax.key"))
        first.exec("drax-cli", *documented(f"cert new /etc/drax --server {names} --user app"))
        for node in self.nodes[1:]:  # the volume that they share
            run("cp", "-a", first.root / "etc/drax", node.root / "etc")
        for node in self.nodes:
            node.start(*self.image["Entrypoint"])
        self.healthy_wait()
        self.credentials = first.exec(*documented(ADD_USER))

    def healthy_wait(self) -> None:
        for node, service in zip(self.nodes, self.services.values()):
            check = service["healthcheck"]["test"][1:]
            wait_for(lambda: node.attempt(*check).returncode == 0, f"a healthy {node.name}")
        wait_for(lambda: roles(self.nodes[0]) == ["voter"] * 3, "three voters")

    def test_clients_on_the_host(self) -> None:
        # Like the host, this client cannot resolve the services' names.
        host = self.from_image("host")
        (host.root / "etc/resolv.conf").write_text("")
        host.environment["DRAX_CREDENTIALS"] = self.credentials
        host.environment["DRAX_ENDPOINTS"] = ",".join(f"{n.address}:2380" for n in self.nodes)
        host.exec("drax-cli", "put", "app/color", "red")

        # No port is published here, so etcdctl reaches 127.0.0.1 from the node's own container.
        for node, service in zip(self.nodes, self.services.values()):
            self.assertTrue(any(port.endswith(":2379") for port in service["ports"]))
            node.program_add("etcdctl")
            run("cp", "-a", node.root / "etc/drax", node.root / "var/lib/drax/pki")
            get = documented(ETCD_GET.format(host="127.0.0.1", pki="pki"))
            self.assertEqual(node.exec(*get, *PATIENCE), "app/color\nred\n")

    def test_restore(self) -> None:
        first = self.nodes[0]
        first.exec("drax-cli", "put", "app/color", "red")
        snapshot = first.attempt(*documented(SAVE)).stdout
        first.exec("drax-cli", "put", "app/color", "blue")
        for node in self.nodes:
            self.assertEqual(node.stop(), 0)
        for node in self.nodes:  # `docker compose run` does not put the service's name into DNS
            node.sandbox_create()
            self.network.forget(node.name)
            node.exec(*self.image["Entrypoint"], documented("run --rm $node set-aside")[-1])
        restore = documented("snapshot restore - /var/lib/drax/home drax1:2380")
        first.exec("drax-cli", *restore, stdin=snapshot)
        for node in reversed(self.nodes):
            node.recreate(*self.image["Entrypoint"])
        self.healthy_wait()
        for node in self.nodes:
            self.assertEqual(node.exec("drax-cli", "--timeout=30s", "get", "app/color"), "red\n")


class Kubernetes(ContainerTestCase):
    NAMESPACE = "storage"

    def setUp(self) -> None:
        super().setUp()
        self.set = manifest("statefulset.yml", "StatefulSet")["spec"]
        self.secrets: dict[str, dict[str, str]] = {}
        self.operator = self.from_image("operator")
        names = "drax.default.svc,*.drax.default.svc"
        self.operator.exec(*self.manual(f"drax-cli cert new pki --server '{names}'"))
        self.operator.exec(*documented("drax-cli key new pki/drax.key"))
        self.secret_create("drax", "pki/drax.key")
        pair = (f"tls.{kind}=pki/server-drax.default.svc.{kind}" for kind in ("crt", "key"))
        self.secret_create("drax-tls", "pki/ca.crt", *pair)

    def manual(self, command: str) -> list[str]:
        """A command of the manual, in the namespace of these tests."""
        return [word.replace("default", self.NAMESPACE) for word in documented(command)]

    def secret_create(self, name: str, *sources: str) -> None:
        command = " --from-file ".join([f"create secret generic {name}", *sources])
        self.secrets[name] = {}
        for source in self.manual(command)[5::2]:
            key, _, path = source.rpartition("=")
            file = self.operator.root / self.operator.directory.lstrip("/") / path
            self.secrets[name][key or file.name] = file.read_text()

    def bare_pod(self, name: str, namespace: str, subdomain: str = "pods") -> Container:
        search = [f"{namespace}.svc.cluster.local", "svc.cluster.local", "cluster.local"]
        return self.from_image(f"{name}.{subdomain}.{search[0]}", search)

    def secret_mount(self, folder: Path, source: Any, group: int) -> None:
        """As the kubelet does: links into a directory that it can replace atomically."""
        (folder / "..2026_01_01_00_00_00.1").mkdir()
        (folder / "..data").symlink_to("..2026_01_01_00_00_00.1")
        for name, text in self.secrets[source["secretName"]].items():
            file = folder / "..data" / name
            file.write_text(text)
            os.chown(file, 0, group)
            file.chmod(source.get("defaultMode", 0o644) | 0o440)
            (folder / name).symlink_to(f"..data/{name}")
        folder.chmod(0o755)

    def variable(self, entry: Any, name: str, known: dict[str, str]) -> str:
        if "value" in entry:
            return re.sub(r"\$\((\w+)\)", lambda match: known[match[1]], entry["value"])
        if secret := entry["valueFrom"].get("secretKeyRef"):
            return self.secrets[secret["name"]][secret["key"]]
        fields = {"metadata.name": name, "metadata.namespace": self.NAMESPACE}
        return fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]

    def pod(self, name: str, spec: Any, subdomain: str = "pods") -> Container:
        (container,) = spec["containers"]
        self.assertEqual(container["image"], self.image["Name"])
        pod = self.bare_pod(name, self.NAMESPACE, subdomain)
        for path in ("tmp", "etc/drax", "var/lib/drax", "var/backups/drax"):
            (pod.root / path).chmod(0o555)  # readOnlyRootFilesystem
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        for mount in container["volumeMounts"]:
            folder = pod.volume(mount["mountPath"])
            if secret := volumes.get(mount["name"], {}).get("secret"):
                self.secret_mount(folder, secret, spec["securityContext"]["fsGroup"])
        known: dict[str, str] = {}
        for entry in container.get("env", []):
            known[entry["name"]] = self.variable(entry, name, known)
        pod.environment |= known
        return pod

    def probe(self, pod: Container, kind: str) -> bool:
        (container,) = self.set["template"]["spec"]["containers"]
        request = container[kind]["httpGet"]
        (port,) = (p["containerPort"] for p in container["ports"] if p["name"] == request["port"])
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{pod.address}:{port}{request['path']}", timeout=5):
                return True
        except OSError:
            return False

    def pods_start(self, *ordinals: int) -> list[Container]:
        spec, service = self.set["template"]["spec"], self.set["serviceName"]
        pods = []
        for ordinal in ordinals:  # the later pods' names do not exist yet
            pods.append(self.pod(f"drax-{ordinal}", spec, service))
            pods[-1].start(*self.image["Entrypoint"])
        for pod in pods:
            self.pod_wait(pod)
        return pods

    def pod_wait(self, pod: Container) -> None:
        pod.ready_wait()
        for kind in ("livenessProbe", "readinessProbe"):
            wait_for(lambda: self.probe(pod, kind), f"the {kind} of {pod.name}")

    def client(self, node: Container) -> Container:
        """A pod in another namespace, with the user app's credentials and its certificate."""
        client = self.bare_pod("app", "shop")
        client.environment["DRAX_CREDENTIALS"] = node.exec(*documented(ADD_USER))
        self.operator.exec(*documented("drax-cli cert new pki --user app"))
        self.secret_create("drax-app-tls", "pki/ca.crt", "pki/user-app.crt", "pki/user-app.key")
        self.secret_mount(client.volume("/pki"), {"secretName": "drax-app-tls"}, 900)
        client.program_add("etcdctl")
        return client

    def etcd_get(self, client: Container, ordinal: int) -> str:
        get = self.manual(ETCD_GET.format(host="drax-0.drax.default.svc", pki="/pki"))
        return client.exec(*(word.replace("drax-0", f"drax-{ordinal}") for word in get), *PATIENCE)

    def test_a_client_in_another_namespace_survives_a_rolling_restart(self) -> None:
        pods = self.pods_start(*range(self.set["replicas"]))
        client = self.client(pods[0])
        for number, pod in enumerate(reversed(pods)):
            client.exec("drax-cli", "--timeout", "30s", "put", f"app/{number}", "x")
            pod.recreate(*self.image["Entrypoint"])
            self.pod_wait(pod)
        self.assertEqual(client.exec("drax-cli", "ls", "app"), "app/0\tx\napp/1\tx\napp/2\tx\n")
        wait_for(lambda: pods[0].attempt("drax-cli", "doctor").returncode == 0, "doctor")

    def test_backups(self) -> None:
        first = self.pods_start(0, 1, 2)[0]
        first.exec("drax-cli", "put", "color", "red")
        credentials = first.exec(*documented("drax-cli user add backup --backup --file -"))
        self.secrets["drax-backup"] = {"credentials": credentials}
        spec = manifest("backup.yml", "CronJob")["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        job = self.pod("drax-backup-1", spec)
        command = spec["containers"][0]["command"]
        self.assertEqual(job.attempt(*command, "--", "no-such-tool").returncode, 74)
        file = job.exec(*command, "--", "drax-cli", "snapshot", "check", "{}").strip()
        self.assertEqual(job.exec("drax-cli", "snapshot", "check", file), "ok\n")
        self.assertEqual(json.loads(first.exec("drax-cli", "get", ".drax/backup"))["file"], file)
        self.assertEqual(job.exec(*command), "")
        self.assertEqual(job.attempt("drax-cli", "get", "color").returncode, 77)

        saved = first.attempt(*documented(SAVE))
        self.assertEqual(saved.returncode, 0, saved.stderr)
        verdict = first.exec("drax-cli", "snapshot", "check", "-", stdin=saved.stdout)
        self.assertEqual(verdict, "ok\n")

    def maintenance_start(self, pods: list[Container]) -> list[Container]:
        """Starts the idle pods, each with the volume of one of the stopped `pods`."""
        items = manifest("maintenance.yml", "List")["items"]
        idle = []
        for ordinal, (item, pod) in enumerate(zip(items, pods)):
            self.assertEqual(item["metadata"]["name"], f"drax-maintenance-{ordinal}")
            claim = item["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"]
            template = self.set["volumeClaimTemplates"][0]["metadata"]["name"]
            self.assertEqual(claim, f"{template}-drax-{ordinal}")
            (container,) = item["spec"]["containers"]
            idle.append(self.pod(item["metadata"]["name"], item["spec"]))
            idle[-1].volume_take("/var/lib/drax", pod)
            stdin = subprocess.PIPE if container["stdin"] else subprocess.DEVNULL
            idle[-1].start(*container["command"], stdin=stdin)
        return idle

    def test_etcd_clients_keep_their_certificates_across_a_restore(self) -> None:
        pods = self.pods_start(0, 1, 2)
        client = self.client(pods[0])
        client.exec("drax-cli", "--timeout=30s", "put", "app/color", "red")
        self.assertEqual(self.etcd_get(client, 0), "app/color\nred\n")
        snapshot = pods[0].attempt(*documented(SAVE)).stdout
        client.exec("drax-cli", "--timeout=30s", "put", "app/color", "blue")

        self.assertEqual([pod.stop() for pod in pods], [0, 0, 0])
        idle = self.maintenance_start(pods)
        for pod in idle:
            self.assertEqual(pod.exec(*documented("draxd set-aside")), "/var/lib/drax/home/old-1\n")
        restore = "drax-cli snapshot restore - /var/lib/drax/home drax-0.drax.default.svc:2380"
        self.assertGreater(int(idle[0].exec(*self.manual(restore), stdin=snapshot)), 10**9)
        for pod, helper in zip(pods, idle):
            assert helper.process and helper.process.poll() is None, helper.log.read_text()
            helper.stop(signal.SIGKILL)
            pod.volume_take("/var/lib/drax", helper)

        # The two empty nodes start first, and must not form a cluster of their own.
        for pod in pods[1:]:
            pod.recreate(*self.image["Entrypoint"])
        for pod in pods[1:]:
            wait_for(lambda: self.probe(pod, "livenessProbe"), f"the start of {pod.name}")
        pods[0].recreate(*self.image["Entrypoint"])
        for pod in pods:
            self.pod_wait(pod)
        wait_for(lambda: roles(pods[0]) == ["voter"] * 3, "three voters")
        for ordinal in range(3):
            self.assertEqual(self.etcd_get(client, ordinal), "app/color\nred\n")
        self.assertEqual(client.exec("drax-cli", "--timeout=30s", "get", "app/color"), "red\n")

    def test_scaling_up_and_down(self) -> None:
        first, second, _ = self.pods_start(0, 1, 2)
        first.exec("drax-cli", "put", "color", "red")
        added = self.pods_start(3, 4)
        wait_for(lambda: roles(first) == ["voter"] * 5, "five voters")
        for ordinal in (4, 3):
            first.exec(*self.manual(f"drax-cli member remove drax-{ordinal}.drax.default.svc:2380"))
        for pod in added:
            pod.stop()
        self.assertEqual(roles(first), ["voter"] * 3)
        second.stop()  # two of three are a quorum, which two of five would not be
        first.exec("drax-cli", "--timeout", "30s", "put", "color", "blue")
