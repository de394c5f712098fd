"""Secrets in files, on standard output and in core files, and where a client sends them."""

import base64
import os
import pathlib
import resource
import shutil
import signal
import subprocess
import time

from harness import (ACTORS, BIN, CLI, DRAXD, Node, Process, cli_run, environment,
                     pid_takes_sigterm, ports_find, wait_until)
from keyed import KeyedTestCase, cli, key_give, keys_reload, pair_read

EX_CONFIG = 78


class Files(KeyedTestCase):
    def mount(self, volume: pathlib.Path, source: str, mode: int) -> str:
        """Creates or updates a volume in the way that Kubernetes mounts a Secret."""
        version = volume / f"..{time.monotonic_ns()}"
        version.mkdir()
        os.chmod(shutil.copy(source, version / "drax.key"), mode)
        (volume / "..data_tmp").symlink_to(version.name)
        (volume / "..data_tmp").rename(volume / "..data")
        if not (volume / "drax.key").exists():
            (volume / "drax.key").symlink_to("..data/drax.key")
        return str(volume / "drax.key")

    def test_a_mounted_secret_is_accepted_and_reloaded(self) -> None:
        volume = pathlib.Path(self.directory())
        path = self.mount(volume, self.key_file, 0o644)
        node = key_give(self.node(start=False), path).start()
        self.assertTrue(any("mount the file with mode 0440" in line for line in node.log))
        rotated = shutil.copy(self.key_file, self.directory())
        cli("key", "add", "server", rotated)
        self.mount(volume, rotated, 0o440)
        keys_reload(node)
        self.assertEqual(len(node.status()["server_keys"]), 2)
        cli("whoami", endpoints=f"{path},{node.addr}")

    def test_other_files_that_others_can_access_are_refused(self) -> None:
        ordinary = shutil.copy(self.key_file, self.directory())
        os.chmod(ordinary, 0o644)
        for path in (ordinary, self.mount(pathlib.Path(self.directory()), self.key_file, 0o664)):
            code, _, error = cli_run("whoami", endpoints=f"{path},{self.first.addr}")
            self.assertEqual(code, EX_CONFIG)
            self.assertIn("chmod 600", error)

    def test_contents_in_place_of_a_path_are_not_repeated(self) -> None:
        credentials, folder = self.credentials(self.first)[1], self.directory()
        user, cluster = (pathlib.Path(path).read_text() for path in (credentials, self.key_file))
        encoded = base64.b64encode(cluster.encode()).decode()
        secret = pair_read(self.key_file, "node")[1].decode()
        check = [DRAXD, "check-config", "--home", "new"]
        for argv, variables, hidden in (
            ([*check, "--key", cluster], {}, secret),
            (check, {"DRAX_KEY": " ".join(cluster.split())}, secret),
            (check, {"DRAX_KEY": encoded}, encoded[:40]),
            ([CLI, "key", "add", "node", cluster], {}, secret),
            ([CLI, "whoami"], {"DRAX_ENDPOINTS": user},
             pair_read(credentials, "secret-key")[0].decode()),
        ):
            done = subprocess.run(argv, env=environment(variables), cwd=folder, text=True,
                                  capture_output=True, timeout=60, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("looks like the contents of a secret file", done.stderr)
            self.assertNotIn(hidden[:12], done.stdout + done.stderr)
        self.assertEqual(os.listdir(folder), [])

    def test_rekey_keeps_the_owner_and_the_mode(self) -> None:
        name, path = self.credentials(self.first)
        file, owner = pathlib.Path(path), (4711, 4712) if os.getuid() == 0 else (-1, -1)
        os.chown(file, *owner)
        file.chmod(0o640)
        before = file.stat()
        for _ in range(2):
            old = file.read_text()
            cli("user", "rekey", name, "--file", path, endpoints=self.first.home)
            after = file.stat()
            self.assertEqual((after.st_uid, after.st_gid, after.st_mode),
                             (before.st_uid, before.st_gid, before.st_mode))
            self.assertEqual(pathlib.Path(path + ".old").read_text(), old)
            self.assertIn(name, cli("whoami", endpoints=path))
        self.assertFalse(os.path.exists(path + ".new"))

    def test_rekey_does_not_replace_a_cluster_secret_file(self) -> None:
        name, path = self.credentials(self.first)
        secrets = pathlib.Path(self.key_new("kept.key"))
        before = secrets.read_text()
        error = cli_run("user", "rekey", name, "--file", str(secrets), endpoints=self.first.home)[2]
        self.assertIn("cluster secret file", error)
        self.assertEqual(secrets.read_text(), before)
        cli("whoami", endpoints=path)

    def test_secrets_go_to_standard_output_and_nothing_else_does(self) -> None:
        file = pathlib.Path(self.directory(), "piped")
        for words in (["user", "add"], ["user", "rekey"], ["--output", "json", "user", "rekey"]):
            file.write_text(cli(*words, "piped", "--file", "-", endpoints=self.first.home))
            self.assertIn("piped", cli("whoami", endpoints=str(file)))
        file.write_text(cli("key", "new", "-"))
        file.chmod(0o600)
        cli("key", "add", "node", str(file))


class CoreFiles(KeyedTestCase):
    count = 0

    def dumps_core(self, argv: list[str], env: dict[str, str]) -> bool:
        """Crashes the program while core files are allowed, and reports whether it wrote one."""
        most = resource.getrlimit(resource.RLIMIT_CORE)[1]
        process = Process(argv, {**env, "ASAN_OPTIONS": "handle_abort=0"}, cwd=self.directory())
        self.addCleanup(process.close)
        wait_until(lambda: pid_takes_sigterm(process.pid), 60, "the start of the program")
        # The limit keeps the file small if this test fails.
        limit = 1 << 20 if most == resource.RLIM_INFINITY else min(most, 1 << 20)
        resource.prlimit(process.pid, resource.RLIMIT_CORE, (limit, limit))
        os.kill(process.pid, signal.SIGABRT)
        ended = os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert ended and ended.si_status == signal.SIGABRT
        return ended.si_code == os.CLD_DUMPED

    def test_no_process_with_secrets_writes_one(self) -> None:
        node = key_give(self.node(start=False), self.key_file)
        programs = [node.argv(), *(node.argv(actor) for actor in ACTORS)]
        etcd = f"127.0.0.1:{ports_find(1)[0]}"
        programs.append([os.path.join(BIN, "drax-etcd"), *node.argv("gateway")[1:], "--etcd", etcd])
        programs.append([CLI, "--endpoints", node.addr, "--timeout", "60s", "watch", "k"])
        for argv in programs:
            with self.subTest(argv[:2]):
                self.assertFalse(self.dumps_core(argv, node.env))


class DefaultEndpoints(KeyedTestCase):
    count = 0

    def put_error(self, node: Node) -> str:
        """Runs a put with DRAX_HOME, in namespaces where no other node can be found."""
        # A chroot allows neither a user namespace nor private mounts, so use them only if needed.
        flags, script = ["--net"], "ip link set lo up"
        if os.geteuid() != 0:
            flags.append("--map-root-user")
        if os.path.exists("/var/lib/drax"):
            flags.append("--mount")
            script += "; mount -t tmpfs none /var/lib"
        alone = ["unshare", *flags, "sh", "-ec", script + '; exec "$@"', "sh"]
        done = subprocess.run([*alone, CLI, "--timeout", "300ms", "put", "k", "v"],
                              env=environment({"DRAX_HOME": node.home, "HOME": self.directory()}),
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertNotEqual(done.returncode, 0)
        return done.stderr

    def test_an_encrypted_node_that_is_down_is_reported(self) -> None:
        node = key_give(self.node(start=False), self.key_file).start()
        node.stop()
        error = self.put_error(node)
        self.assertIn(f"{node.home}: the node is down", error)
        self.assertNotIn("127.0.0.1", error)

    def test_an_unencrypted_node_keeps_the_default_address(self) -> None:
        node = self.node()
        node.stop()
        self.assertIn("127.0.0.1:2380", self.put_error(node))
