"""What ./run installs, and when it asks. Its tools are scripts that only record their calls."""

import json
import os
import pty
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
RECORDED = ("cmake", "cc", "c++", "pkg-config", "ninja", "apt-get", "sudo")
DEBIAN_13 = 'ID=debian\nVERSION_ID="13"\n'


class Run(unittest.TestCase):
    def setUp(self) -> None:
        self.tools = Path(tempfile.mkdtemp(prefix="drax-test-"))
        self.addCleanup(shutil.rmtree, self.tools)
        for name in ("bash", "cat", "dirname", "nproc"):
            (self.tools / name).symlink_to(str(shutil.which(name)))
        for name in RECORDED:
            self.tool(name, f'echo "{name} $*" >>{self.tools}/calls; [ "$1" != tee ] || cat')
        release = f'"${{@/\\/etc\\/os-release/{self.tools}/os-release}}"'
        self.tool("grep", f"exec {shutil.which('grep')} {release}")
        self.tool("id", "echo 1000")
        self.tool("dpkg-query", "[[ $3 =~ ^(libzmq3-dev|.*clang.*)$ ]] || echo installed")

    def tool(self, name: str, script: str) -> None:
        (self.tools / name).write_text(f"#!{shutil.which('bash')}\n{script}\n")
        (self.tools / name).chmod(0o755)

    def build(self, system: str, typed: str | None = None, code: int = 0) -> tuple[str, str]:
        """Returns the messages and the calls of `./run build`. With `typed`, it has a terminal."""
        (self.tools / "os-release").write_text(system)
        (self.tools / "calls").write_text("")
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, (typed or "").encode())
        done = subprocess.run(
            [TOP / "run", "build"],
            env={"PATH": str(self.tools)},
            stdin=subprocess.DEVNULL if typed is None else terminal,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr, (self.tools / "calls").read_text()

    def test_a_build_installs_only_what_it_needs(self) -> None:
        for system in (DEBIAN_13, DEBIAN_13.replace("13", "12")):
            self.assertIn("--no-install-recommends libzmq3-dev\n", self.build(system)[1])

    def test_it_asks_before_sudo_on_a_terminal(self) -> None:
        messages, calls = self.build(DEBIAN_13, "y\n")
        self.assertIn("Install them with sudo", messages)
        self.assertRegex(calls, "sudo .* apt-get install")
        for answer in ("n\n", "\n"):
            messages, calls = self.build(DEBIAN_13, answer)
            self.assertIn("apt-get install --no-install-recommends libzmq3-dev", messages)
            self.assertNotIn("sudo", calls)

    def test_other_systems_build_with_what_they_have(self) -> None:
        for system in ('ID=ubuntu\nVERSION_ID="24.04"\n', 'ID="rhel"\nVERSION_ID="9.4"\n', ""):
            _, calls = self.build(system)
            self.assertNotIn("apt-get", calls)
            self.assertIn("--compile-no-warning-as-error", calls)
            self.assertIn("cmake --build", calls)

    def test_other_systems_are_told_all_missing_tools(self) -> None:
        for name in ("cmake", "c++"):
            (self.tools / name).unlink()
        self.assertIn("  cmake\n  c++\n", self.build("ID=fedora\n", code=1)[0])

    def test_warnings_do_not_stop_a_users_build(self) -> None:
        presets = json.loads((TOP / "CMakePresets.json").read_text())["configurePresets"]
        (release,) = (preset["cacheVariables"] for preset in presets if preset["name"] == "release")
        self.assertEqual(release["CMAKE_COMPILE_WARNING_AS_ERROR"], "$env{DRAX_WERROR}")
