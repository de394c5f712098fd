"""Authentication is enabled and secrets are rotated under load, and no libdrax request fails."""

import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import subprocess
import threading
from collections.abc import Iterator

from harness import CLI, Cluster, Node, cli_run, environment, wait_until
from keyed import KeyedTestCase, cli, key_give, keys_reload
from wire import Client, RpcError


class Writer(threading.Thread):
    """One shell of drax-cli, and so one client, that writes and reads without a pause."""

    def __init__(self, endpoints: str, key: str) -> None:
        super().__init__(daemon=True)
        self.key, self.count, self.wanted = key, 0, True
        self.wrong: list[str] = []
        self.shell = subprocess.Popen(
            [CLI, "--endpoints", endpoints, "--timeout", "30s", "shell"],
            env=environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.start()

    def say(self, line: str) -> str:
        assert self.shell.stdout
        print(line, file=self.shell.stdin, flush=True)
        return self.shell.stdout.readline().strip()

    def run(self) -> None:
        while self.wanted and not self.wrong:
            index, value = self.say(f"put {self.key} {self.count}"), self.say(f"get {self.key}")
            if not index.isdigit() or value != str(self.count):
                self.wrong = [index, value]
            self.count += 1

    def progress_wait(self) -> None:
        goal = self.count + 5
        wait_until(lambda: self.count >= goal or self.wrong, 60, "more writes")
        assert not self.wrong, self.wrong

    def close(self) -> None:
        self.wanted = False
        self.join(60)
        self.shell.kill()
        self.shell.communicate()


@contextlib.contextmanager
def load(path: str, nodes: list[Node]) -> Iterator[list[Writer]]:
    """Runs a writer at each node. In the end each write must have been applied exactly once."""
    with contextlib.ExitStack() as stack:
        writers = [
            stack.enter_context(
                contextlib.closing(Writer(f"{path},{node.addr}", f"app/{node.name}"))
            )
            for node in nodes
        ]
        progress_wait(writers)
        yield writers
        progress_wait(writers)
    for writer in writers:
        assert not writer.wrong, writer.wrong
        assert len(cli("history", writer.key, endpoints=path).splitlines()) == writer.count


def progress_wait(writers: list[Writer]) -> None:
    for writer in writers:
        writer.progress_wait()


def on_wait(node: Node) -> None:
    wait_until(
        lambda: "no key was given" in cli_run("get", "k", endpoints=node.addr)[2],
        30,
        "that keys are on",
    )


class SwitchingOn(KeyedTestCase):
    count = 0

    def prepared(self) -> Cluster:
        """An unencrypted cluster whose nodes were given the cluster secret file, one after the
        other."""
        cluster: Cluster = self.cluster(3)
        for node in cluster.nodes:
            self.fails("INVALID_ARGUMENT", cluster.leader().call, "key_on")
            node.flags += ["--key", self.key_file, "--open", "on"]
            node.restart().call("put", "plain", node.name)
        return cluster

    def test_under_load(self) -> None:
        nodes = self.prepared().nodes
        path = self.credentials(nodes[0], "--write", "app")[1]
        lease = nodes[0].call("lease_grant", 600000)["lease"]
        with load(path, nodes):
            cli("key", "on", endpoints=nodes[1].home)
            for node in nodes:
                on_wait(node)
        cli("put", "app/leased", "v", "--lease", str(lease), endpoints=path)
        self.assertIn("may not get plain", cli_run("get", "plain", endpoints=path)[2])

    def test_no_later_write_reaches_a_client_without_credentials(self) -> None:
        nodes = self.prepared().nodes
        path = self.credentials(nodes[0], "--read", "k")[1]
        watchers = [self.client(node) for node in nodes]
        for watcher in watchers:
            start = watcher.call("watch", "k")["next"]
            watcher.send("watch", "k", {"from": start, "wait_ms": 60000})
            watcher.call("exists", "k")  # so the long poll has begun
        admin = Client(f"ipc://{nodes[0].home}/run/admin.ipc")
        self.addCleanup(admin.close)
        admin.call("ping")
        # The write must follow the commit closely, while the ports are still unencrypted.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            switch = pool.submit(cli, "key", "on", endpoints=nodes[1].home)
            wait_until(pathlib.Path(nodes[0].home, "keyed").exists, 60, "the commit", 0.002)
            with contextlib.suppress(RpcError):  # the nodes reconnect to each other meanwhile
                admin.call("put", "k", "secret")
            switch.result()
        refresh = ["--timeout", "60s", "key", "refresh", path]
        errors = [cli_run(*refresh, endpoints=node.home)[2] for node in nodes]
        cli("--timeout", "60s", "put", "k", "secret", endpoints=nodes[0].home)
        for node in nodes:
            value = cli("--timeout", "60s", "get", "k", endpoints=f"{path},{node.addr}")
            self.assertEqual(value, "secret\n")
        for watcher in watchers:
            while watcher.socket.poll(0):
                self.assertNotIn(b"secret", watcher.raw_receive())
        self.assertEqual(errors, [""] * len(nodes))

    def test_a_watch_that_has_credentials_goes_on(self) -> None:
        node = self.node()
        node.flags += ["--key", self.key_file, "--open", "on"]
        node.restart().call("put", "k", "before")
        path = self.credentials(node, "--read", "k")[1]
        with subprocess.Popen([CLI, "--endpoints", path, "watch", "k"], env=environment(),
                              stdout=subprocess.PIPE, text=True) as watch:
            try:
                assert watch.stdout
                self.assertIn("before", watch.stdout.readline())
                cli("key", "on", endpoints=node.home)
                self.assertIn("no key was given", cli_run("get", "k", endpoints=node.addr)[2])
                cli("put", "k", "after", endpoints=node.home)
                self.assertIn("after", watch.stdout.readline())  # it resumed with its credentials
            finally:
                watch.kill()

    def test_a_running_program_stops_believing_a_plain_node(self) -> None:
        node = self.node()
        node.flags += ["--key", self.key_file, "--open", "on"]
        node.restart().call("put", "k", "v")
        path = pathlib.Path(self.credentials(node, "--write", "app")[1])
        with contextlib.closing(Writer(str(path), "app/a")) as writer:
            writer.progress_wait()
            writer.wanted = False
            writer.join(60)
            path.write_text(path.read_text().replace('plain = "yes"', ""))
            node.restart()
            self.assertIn("does not have authentication enabled", writer.say("get app/a"))

    def test_a_node_that_missed_it_follows(self) -> None:
        """Every member must answer `key on`, so this one gets its earlier files back afterwards."""
        cluster = self.prepared()
        leader, away = cluster.leader(), cluster.followers()[0]
        away.stop()
        earlier = shutil.copytree(away.home, away.home + ".old", ignore=lambda *_: ["run"])
        away.start()
        cli("key", "on", endpoints=leader.home)
        away.crash()
        shutil.rmtree(away.home)
        os.rename(earlier, away.home)
        cli("put", "k", "v", endpoints=leader.home)
        on_wait(away.start())
        self.assertEqual(cli("get", "k", endpoints=away.home), "v\n")


class Changing(KeyedTestCase):
    count = 3

    def test_both_pairs_under_load(self) -> None:
        path = self.credentials(self.first, "--write", "app")[1]
        old_keys, old_credentials = (
            shutil.copy(file, file + ".old") for file in (self.key_file, path)
        )
        with load(path, self.all.nodes) as writers:
            for pair in ("node", "server"):
                for step in ("add", "swap", "drop"):
                    cli("key", step, pair, self.key_file)
                    for node in self.all.nodes:
                        keys_reload(node)
                        progress_wait(writers)
                    cli("key", "refresh", endpoints=path)
                self.assertIn(
                    "no user has the key" if pair == "node" else "wrong server key",
                    cli_run("whoami", endpoints=f"{old_keys},{self.first.addr}")[2],
                )
        self.assertIn("wrong server key", cli_run("whoami", endpoints=old_credentials)[2])
        newcomer = key_give(self.node(peers=[self.first.addr], start=False), self.key_file).start()
        self.assertTrue(newcomer.call("exists", f"app/{self.first.name}")["exists"])
