"""The image, run alone and as the files in packaging/container describe.

No container engine and no Kubernetes takes part. These tests read the commands, the environment,
the volumes and the probes from those files, and containers.py provides what they ask for.
"""

import json
import os
import re
import urllib.request
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import]
from containers import DIST, TOP, Container, ContainerTestCase, documented, roles, run, wait_for

FOLDER = TOP / "packaging/container"
ADD_USER = "drax-cli user add app --write app --file -"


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

    def test_an_empty_variable_turns_encryption_off(self) -> None:
        node, client = self.from_image("node"), self.from_image("client")
        node.environment |= {"DRAX_KEY": "", "DRAX_ETCD": "0.0.0.0:2379"}
        node.start(*self.image["Entrypoint"])
        node.ready_wait()
        client.exec("drax-cli", "--endpoints", "node:2380", "put", "color", "red")
        self.assertEqual(node.exec("drax-cli", "get", "color"), "red\n")

    def test_compose(self) -> None:
        services = yaml.safe_load((FOLDER / "compose.yml").read_text())["services"]
        nodes = []
        for name, service in services.items():
            self.assertEqual((service["image"], service["hostname"]), (self.image["Name"], name))
            self.assertIn("secret:/etc/drax", service["volumes"])
            nodes.append(self.from_image(name))
            nodes[-1].environment |= service["environment"]
        nodes[0].exec("drax-cli", *documented("key new /etc/drax/drax.key"))
        for node in nodes[1:]:  # the volume that they share
            run("cp", "-p", nodes[0].root / "etc/drax/drax.key", node.root / "etc/drax")
        for node in nodes:
            node.start(*self.image["Entrypoint"])
        for node, service in zip(nodes, services.values()):
            check = service["healthcheck"]["test"][1:]
            wait_for(lambda: node.attempt(*check).returncode == 0, f"a healthy {node.name}")
        wait_for(lambda: roles(nodes[0]) == ["voter"] * 3, "three voters")

        # Like the host, this client cannot resolve the services' names.
        host = self.from_image("host")
        (host.root / "etc/resolv.conf").write_text("")
        host.environment["DRAX_CREDENTIALS"] = nodes[0].exec(*documented(ADD_USER))
        host.environment["DRAX_ENDPOINTS"] = ",".join(f"{node.address}:2380" for node in nodes)
        host.exec("drax-cli", "put", "app/color", "red")
        self.assertEqual(nodes[2].exec("drax-cli", "get", "app/color"), "red\n")


class Kubernetes(ContainerTestCase):
    NAMESPACE = "storage"

    def setUp(self) -> None:
        super().setUp()
        self.set = manifest("statefulset.yml", "StatefulSet")["spec"]
        tool = self.from_image("tool")
        self.secrets = {"drax": {"drax.key": tool.exec(*documented("drax-cli key new -"))}}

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
        for entry in container["env"]:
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

    def test_a_client_in_another_namespace_survives_a_rolling_restart(self) -> None:
        pods = self.pods_start(*range(self.set["replicas"]))
        client = self.bare_pod("app", "shop")
        client.environment["DRAX_CREDENTIALS"] = pods[0].exec(*documented(ADD_USER))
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
        file = job.exec(*spec["containers"][0]["command"]).strip()
        self.assertEqual(job.exec("drax-cli", "snapshot", "check", file), "ok\n")
        self.assertEqual(json.loads(first.exec("drax-cli", "get", ".drax/backup"))["file"], file)
        self.assertEqual(job.exec(*spec["containers"][0]["command"]), "")
        self.assertEqual(job.attempt("drax-cli", "get", "color").returncode, 77)

        saved = first.attempt(*documented("drax-cli snapshot save -"))
        self.assertEqual(saved.returncode, 0, saved.stderr)
        verdict = first.exec("drax-cli", "snapshot", "check", "-", stdin=saved.stdout)
        self.assertEqual(verdict, "ok\n")

    def test_scaling_up_and_down(self) -> None:
        first, second, _ = self.pods_start(0, 1, 2)
        first.exec("drax-cli", "put", "color", "red")
        added = self.pods_start(3, 4)
        wait_for(lambda: roles(first) == ["voter"] * 5, "five voters")
        for ordinal in (4, 3):
            command = documented(f"drax-cli member remove drax-{ordinal}.drax.default.svc:2380")
            first.exec(*(word.replace("default", self.NAMESPACE) for word in command))
        for pod in added:
            pod.stop()
        self.assertEqual(roles(first), ["voter"] * 3)
        second.stop()  # two of three are a quorum, which two of five would not be
        first.exec("drax-cli", "--timeout", "30s", "put", "color", "blue")
