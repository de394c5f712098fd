"""The archive, unpacked in roots that have no C library, no shell and no /etc/passwd."""

import os
import re
import signal
import subprocess
import urllib.request
from pathlib import Path

from containers import DIST, Container, ContainerTestCase
from containers import children, documented, roles, run, wait_for

(ARCHIVE,) = DIST.glob("*.tar.gz")
PEERS = "m1:2380,m2:2380,m3:2380"


def unpack(folder: Path) -> Path:
    folder.mkdir(parents=True)
    run("tar", "-xzf", ARCHIVE, "-C", folder)
    return next(folder.iterdir())


class Archive(ContainerTestCase):
    def machine(self, name: str) -> Container:
        """The programs are found through links, and their directory has a space in its name."""
        root = self.work / name
        top = unpack(root / "any where")
        (root / "bin").mkdir()
        for program in (top / "bin").iterdir():
            (root / "bin" / program.name).symlink_to(f"/{program.relative_to(root)}")
        machine = self.container(root, name)
        machine.volume("/home")
        machine.directory = "/home"
        machine.environment = {"PATH": "/bin", "HOME": "/home"}
        return machine

    def test_three_nodes_form_an_encrypted_cluster(self) -> None:
        m1, m2, m3 = nodes = [self.machine(name) for name in ("m1", "m2", "m3")]
        m1.exec("drax-cli", "key", "new", "drax.key")
        for node in m2, m3:
            run("cp", "-p", m1.root / "home/drax.key", node.root / "home")
        for node in nodes:
            node.start(*documented(f"draxd --key drax.key --peer {PEERS}"))
        wait_for(lambda: roles(m1) == ["voter"] * 3, "three voters")
        self.assertIn("keys\ton\n", m2.exec("drax-cli", "status"))

        m1.exec("drax-cli", "user", "add", "app", "--write", "config")
        client = self.machine("client")
        run("cp", "-p", m1.root / "home/app.drax", client.root / "home")
        app = ["drax-cli", "--endpoints", "./app.drax", "--timeout", "30s"]
        client.exec(*app, "put", "config/color", "red")
        stranger = client.attempt("drax-cli", "--endpoints", PEERS, "get", "config/color")
        self.assertEqual((stranger.returncode, stranger.stdout), (77, b""))

        m1.stop(signal.SIGKILL)
        self.assertEqual(client.exec(*app, "get", "config/color"), "red\n")
        client.exec(*app, "put", "config/color", "blue")
        self.assertEqual([m2.stop(), m3.stop()], [0, 0])

    def test_every_process_of_a_node_starts_and_restarts(self) -> None:
        node = self.machine("m1")
        ports = "--http", f"{node.address}:2382", "--etcd", f"{node.address}:2379"
        node.start("draxd", "--open=on", *ports)
        node.ready_wait()
        first = children(node.pid())
        self.assertEqual(len(first), 4)  # the three actors and drax-web
        self.assertEqual(Path(f"/proc/{node.pid()}/comm").read_text(), "draxd\n")
        for pid in first:
            os.kill(pid, signal.SIGKILL)
        wait_for(lambda: len(set(children(node.pid())) - set(first)) == 4, "new processes")
        node.exec("drax-cli", "--timeout", "30s", "put", "color", "red")

        def answers(url: str) -> bool:
            try:
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url):
                    return True
            except OSError:
                return False

        wait_for(lambda: answers(f"http://{node.address}:2382/readyz"), "drax-web")
        wait_for(lambda: answers(f"http://{node.address}:2379/health"), "the etcd port")

        other = self.machine("m2")
        other.start("draxd", "--actors", "threads")
        other.ready_wait()
        other.exec("drax-cli", "import", "--from-etcd", "m1:2379")  # loads libcurl
        self.assertEqual(other.exec("drax-cli", "get", "color"), "red\n")

    def test_the_link_named_etcd(self) -> None:
        top = unpack(self.work / "opt")
        self.assertRegex(run(top / "libexec/drax/as-etcd/etcd", "--version"), "^etcd Version: ")
        self.assertFalse((top / "bin/etcd").exists())

    def test_a_command_gets_the_libraries_of_the_system(self) -> None:
        """This test runs outside a root, where the system has a C library of its own."""
        top = unpack(self.work / "opt")
        environment = {"PATH": "/usr/bin:/bin"}
        command: list[str | Path] = [top / "bin/draxd", "--home", self.work / "home"]
        with subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as node:
            try:
                cli: list[str | Path] = [top / "bin/drax-cli", "--timeout", "30s"]
                wait_for(lambda: run("ss", "-Hltn", "sport = :2380"), "the node")
                self.assertNotIn(str(top), run(*cli, "lock", "a", "--", "cat", "/proc/self/maps"))
                maps = Path(f"/proc/{node.pid}/maps").read_text().splitlines()
                self.assertEqual([m for m in maps if ".so" in m and str(top) not in m], [])
            finally:
                node.terminate()

    def test_it_has_the_pages_that_draxd_refers_to(self) -> None:
        manual = unpack(self.work / "opt") / "share/man"
        source = (manual / "man8/draxd.8").read_text()
        pages = re.findall(r"(drax-[a-z]+)\\f\[?R\]?\((\d)\)", source.replace("\\-", "-"))
        self.assertIn(("drax-recovery", "7"), pages)
        for name, section in pages:
            self.assertIn("DESCRIPTION", (manual / f"man{section}/{name}.{section}").read_text())

    def test_it_names_the_origin_of_its_libraries(self) -> None:
        licenses = unpack(self.work / "opt") / "share/doc/drax/licenses"
        packages = (licenses / "packages.txt").read_text().splitlines()
        for name in "libc6", "libzmq5", "libstdc++6", "libgcc-s1":
            self.assertIn(name, {line.split()[0] for line in packages})
            self.assertTrue((licenses / name).exists())
        runtime = licenses.parents[3] / "lib/drax/libstdc++.so.6"
        self.assertLess(runtime.stat().st_size, 4 << 20)
