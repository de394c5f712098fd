"""The examples that talk to a node from other languages do what they say."""

import importlib.util
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import unittest

import msgpack
import zmq

from harness import DraxTestCase, wait_until

EXAMPLES = pathlib.Path(__file__).resolve().parents[3] / "docs" / "examples"
TIMEOUT_S = 60


class Examples(DraxTestCase):
    def process_start(self, *command, cwd):
        """Ends with the test, which fails if the program has printed a warning or an error."""
        errors = pathlib.Path(self.directory()) / "stderr"
        with errors.open("w") as file:
            process = subprocess.Popen(command, cwd=cwd, stdout=subprocess.PIPE, stderr=file,
                                       text=True)
        self.addCleanup(lambda: self.assertEqual(errors.read_text(), "", command))
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait, TIMEOUT_S)
        self.addCleanup(process.kill)
        return process

    def watch_check(self, *command, cwd=None):
        """Started on a directory with one key, it prints that, then each change."""
        node = self.node()
        client = self.client(node)
        client.call("revision_raise", 10**13)  # as after a restore
        client.call("put", "config/a", "1")
        client.call("put", "configuration", "beside")
        process = self.process_start(*command, node.addr, "config", cwd=cwd)
        lines = []
        threading.Thread(target=lambda: lines.extend(process.stdout), daemon=True).start()
        wait_until(lambda: lines, TIMEOUT_S, "what is there")
        for i in range(100):  # more than a watch has credit for at first
            client.call("put", "config/b", str(i))
        client.call("delete", "config/a")
        wait_until(lambda: len(lines) >= 102, TIMEOUT_S, "every change")
        self.assertEqual(lines, ["current config/a 1\n", *[f"put config/b {i}\n" for i in range(100)],
                                 "delete config/a \n"])

    def test_client_over_restarts(self):
        """A node that dies with a request under way costs the client time, and each write is applied once."""
        spec = importlib.util.spec_from_file_location("client", EXAMPLES / "client.py")
        example = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(example)
        node = self.node()
        drax = example.Drax(node.addr)
        self.addCleanup(drax.socket.close)
        results = []

        def write():
            while not over.is_set():
                results.append(drax.write("put", "counter", str(len(results))))

        over = threading.Event()
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        for _ in range(2):
            enough = len(results) + 100
            wait_until(lambda least=enough: len(results) > least, TIMEOUT_S, "writes")
            node.crash()
            node.start()
        over.set()
        writer.join(TIMEOUT_S)
        self.assertFalse(writer.is_alive())
        self.assertEqual([result["index"] for result in results], list(range(1, len(results) + 1)))
        with self.assertRaises(RuntimeError) as refused:
            drax.read("get", "missing")
        self.assertEqual(refused.exception.args[0], "KEY_NOT_FOUND")

    def silence_check(self, *command, cwd=None):
        """A request that gets no answer is sent again as it was; what comes after it is answered."""
        server = zmq.Context.instance().socket(zmq.ROUTER)
        self.addCleanup(server.close, 0)
        server.setsockopt(zmq.RCVTIMEO, 10000)
        port = server.bind_to_random_port("tcp://127.0.0.1")
        process = self.process_start(*command, f"127.0.0.1:{port}", cwd=cwd)
        lost, again = server.recv_multipart(), server.recv_multipart()
        self.assertEqual(lost[-1], again[-1])
        _, msgid, method, (*_, options) = msgpack.unpackb(again[-1])
        self.assertEqual((method, options["seq"], len(options["client"])), ("put", 1, 16))
        server.send_multipart([*again[:-1], msgpack.packb([1, msgid, None, {"index": 7, "revision": 7}])])
        later = server.recv_multipart()
        _, msgid, method, _ = msgpack.unpackb(later[-1])
        self.assertEqual(method, "get")
        server.send_multipart([*later[:-1], msgpack.packb([1, msgid, None, {"value": b"hello", "index": 7}])])
        printed = process.communicate(timeout=TIMEOUT_S)[0]
        self.assertIn("hello", printed)
        self.assertEqual((process.returncode, len(printed.splitlines())), (0, 2))

    def lock_check(self, *command, cwd):
        """Its node is killed while it waits, and while it holds: one grant, and each write once."""
        leader, node, _ = self.cluster(3).nodes
        client = self.client(leader)
        token = client.call("lock", "job", ttl_ms=600000)["token"]
        before = client.call("status")["digest"]
        process = self.process_start(*command, node.addr, cwd=cwd)
        wait_until(lambda: client.call("status")["digest"] != before, TIMEOUT_S, "its request")
        node.crash()
        node.start()
        revision = client.call("unlock", "job", token)["revision"]
        self.assertEqual(process.stdout.readline(), f"step 1 under token {token + 1}\n")
        node.crash()
        node.start()
        self.assertEqual(process.wait(TIMEOUT_S), 0)
        progress = client.call("get", "progress")
        self.assertEqual((progress["value"], progress["index"]), (b"5", revision + 5))
        self.assertFalse(client.call("exists", "job")["exists"])

    def test_python(self):
        self.watch_check(sys.executable, "-B", str(EXAMPLES / "watch.py"))
        self.silence_check(sys.executable, "-B", str(EXAMPLES / "client.py"))

    def test_node(self):
        self.assertTrue(shutil.which("node") and shutil.which("npm"), "./run check installs node and npm")
        folder = self.directory()
        for name in ("package.json", "watch.js", "client.js", "lock.js"):
            shutil.copy(EXAMPLES / name, folder)
        # The package brings its library built, so no script of a package is run.
        done = subprocess.run(["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock"],
                              cwd=folder, capture_output=True, text=True, timeout=300, check=False,
                              env=dict(os.environ, npm_config_update_notifier="false"))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.watch_check("node", "watch.js", cwd=folder)
        self.silence_check("node", "client.js", cwd=folder)
        self.lock_check("node", "lock.js", cwd=folder)


if __name__ == "__main__":
    unittest.main()
