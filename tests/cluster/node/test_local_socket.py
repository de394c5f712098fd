"""The local socket of a draxd without --key, and actors that run without the supervisor."""

import os
import subprocess
import unittest

from harness import CLI, PATIENCE_S, DraxTestCase, Process, cli_run, environment, ports_find


class LocalSocket(DraxTestCase):
    def test_a_client_follows_its_node_when_that_gets_a_key(self) -> None:
        node = self.node()
        index = node.call("put", "k", "before")["index"]
        watch = Process(["sh", "-c", 'exec "$@" >&2', "sh", CLI, "--endpoints", node.home,
                         "--timeout", "60s", "watch", "k", "--from", str(index)])
        self.addCleanup(watch.close)
        watch.line_wait(lambda line: "before" in line, PATIENCE_S)
        key = f"{self.directory()}/drax.key"
        self.assertEqual(cli_run("key", "new", key)[0], 0)
        node.crash()
        node.flags += ["--key", key, "--open", "on"]
        node.start()
        self.assertFalse(os.path.exists(f"{node.home}/run/local.ipc"))
        node.call("put", "k", "afterwards")
        watch.line_wait(lambda line: "afterwards" in line, PATIENCE_S)

    @unittest.skipUnless(os.getuid() == 0, "needs root")
    def test_another_user_is_refused_whatever_the_file_modes_allow(self) -> None:
        other = ["setpriv", "--reuid=65534", "--inh-caps=+dac_override",
                 "--ambient-caps=+dac_override"]
        for actors in ("processes", "threads"):
            node = self.node(flags=["--actors", actors])
            for path in (node.base, node.home, f"{node.home}/run", f"{node.home}/run/local.ipc"):
                os.chmod(path, 0o777)
            self.assertEqual(cli_run("health", endpoints=node.home)[0], 0)
            done = subprocess.run([*other, CLI, "--endpoints", node.home, "health"],
                                  env=environment({"ASAN_OPTIONS": "detect_leaks=0"}),
                                  capture_output=True, timeout=60, check=False)
            self.assertIn(b"for root and the node's own user", done.stderr)


class SeparateActors(DraxTestCase):
    def test_an_actor_warns_about_the_settings_of_the_supervisor(self) -> None:
        flags = ["--http", f"127.0.0.1:{ports_find(1)[0]}", "--actors", "threads"]
        node = self.node(start=False, flags=flags)
        actor = Process(node.argv("gateway"), node.env)
        self.addCleanup(actor.close)
        actor.line_wait(lambda line: "--http is ignored" in line, PATIENCE_S)
        actor.line_wait(lambda line: "--actors threads is ignored" in line, PATIENCE_S)
        actor.close()
        self.assertNotIn("is ignored", "".join(node.start().log))


if __name__ == "__main__":
    unittest.main()
