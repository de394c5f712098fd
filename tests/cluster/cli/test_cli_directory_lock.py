"""The commands that write certificates take turns, and do not wait for a running node."""

import subprocess
from pathlib import Path

from harness import CLI, PATIENCE_S, DraxTestCase, Process, cli_run


class DirectoryLock(DraxTestCase):
    def cert_new(self, folder: str, name: str) -> Process:
        process = Process([CLI, "cert", "new", folder, "--server", name])
        self.addCleanup(process.close)
        return process

    def test_commands_take_turns_in_the_directory_of_a_running_node(self) -> None:
        """Without turns, several of them would create the authority."""
        node = self.node()
        for _ in range(5):
            names = [f"m{number}" for number in range(8)]
            for process in [self.cert_new(node.home, name) for name in names]:
                self.assertEqual(process.wait(PATIENCE_S), 0, process.lines())
            verify = ["openssl", "verify", "-CAfile", "ca.crt"]
            verify += [f"server-{name}.crt" for name in names]
            subprocess.run(verify, cwd=node.home, check=True, capture_output=True)
            for pattern in "ca.*", "server-*":
                for path in Path(node.home).glob(pattern):
                    path.unlink()

    def test_bundles_do_not_wait_for_a_running_node(self) -> None:
        node = self.node()
        code, _, error = cli_run("bundle", "new", node.home, "m1", "m2", timeout=PATIENCE_S)
        self.assertEqual(code, 0, error)
