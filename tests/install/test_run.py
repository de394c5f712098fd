"""What ./run installs, and when it asks. Its tools are scripts that only record their calls."""

import json
import os
import pty
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
RECORDED = ("cmake", "cc", "c++", "pkg-config", "ninja", "apt-get")
VERSIONS = {"cmake": "cmake version 4.4.0", "cc": "16.1.0", "c++": "16.1.0"}
DEBIAN_13 = 'ID=debian\nVERSION_ID="13"\n'
UBUNTU = 'ID=ubuntu\nVERSION_ID="24.04"\n'


class Run(unittest.TestCase):
    def setUp(self) -> None:
        self.tools = Path(tempfile.mkdtemp(prefix="drax-test-"))
        self.addCleanup(shutil.rmtree, self.tools)
        for name in ("bash", "cat", "dirname", "nproc", "awk", "sort", "chmod", "rm"):
            (self.tools / name).symlink_to(str(shutil.which(name)))
        for name in RECORDED:
            self.tool(name, f'echo "{name} $*" >>{self.tools}/calls')
        self.tool("sudo", f'echo "sudo $*" >>{self.tools}/calls; exec "$@"')
        self.tool("apt-cache", 'printf " %s | 1.0 | mirror Packages\\n" "${@:2}"')
        (self.tools / "usr/sbin").mkdir(parents=True)
        release = f'"${{@/\\/etc\\/os-release/{self.tools}/os-release}}"'
        self.tool("grep", f"exec {shutil.which('grep')} {release}")
        self.tool("id", "echo 1000")
        self.tool("dpkg-query", "[[ $3 =~ ^(libzmq3-dev|.*clang.*)$ ]] || echo installed")

    def tool(self, name: str, script: str, version: str = "") -> None:
        if version := version or VERSIONS.get(name, ""):
            script = f'[[ $1 != -*version ]] || {{ echo "{version}"; exit; }}\n{script}'
        (self.tools / name).write_text(f"#!{shutil.which('bash')}\n{script}\n")
        (self.tools / name).chmod(0o755)

    def build(
        self, system: str, typed: str | None = None, code: int = 0, command: str = "build"
    ) -> tuple[str, str]:
        """Returns the messages and the calls of `./run build`. With `typed`, it has a terminal."""
        (self.tools / "os-release").write_text(system)
        (self.tools / "calls").write_text("")
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, (typed or "").encode())
        done = subprocess.run(
            [TOP / "run", *command.split()],
            env={"PATH": str(self.tools), "DPKG_ROOT": str(self.tools)},
            stdin=subprocess.DEVNULL if typed is None else terminal,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr, (self.tools / "calls").read_text()

    def test_a_build_installs_only_what_it_needs(self) -> None:
        for system in (DEBIAN_13, DEBIAN_13.replace("13", "12"), UBUNTU):
            self.assertIn("--no-install-recommends libzmq3-dev\n", self.build(system)[1])

    def test_prepare_installs_what_a_command_lacks_and_builds_nothing(self) -> None:
        _, calls = self.build(DEBIAN_13, command="prepare fuzz")
        self.assertIn("--no-install-recommends clang-22 libclang-rt-22-dev libzmq3-dev\n", calls)
        self.assertNotIn("cmake", calls)

    def test_it_asks_before_sudo_on_a_terminal(self) -> None:
        messages, calls = self.build(DEBIAN_13, "y\n")
        self.assertIn("Install them with sudo", messages)
        self.assertRegex(calls, "(?s)sudo packaging/apt.sh.*apt-get install")
        for answer in ("n\n", "\n"):
            messages, calls = self.build(DEBIAN_13, answer)
            self.assertIn("apt-get install --no-install-recommends libzmq3-dev", messages)
            self.assertNotIn("sudo", calls)

    def test_a_package_that_the_system_lacks_does_not_stop_the_others(self) -> None:
        self.tool("dpkg-query", "[[ $3 =~ ^lib(zmq3|md)-dev$ ]] || echo installed")
        self.tool("apt-cache", "echo 'libzmq3-dev | 1.0 | mirror Packages'")
        messages, calls = self.build(UBUNTU)
        self.assertIn("without libmd-dev", messages)
        self.assertIn("--no-install-recommends libzmq3-dev\n", calls)
        self.assertFalse((self.tools / "usr/sbin/policy-rc.d").exists())

    def test_a_renamed_package_is_installed_by_its_new_name(self) -> None:
        shown = r"Reverse Depends: \n  other,old\nReverse Provides: \nlibzmq-dev 5 (= 5)\n"
        self.tool("apt-cache", f'[ "$1" != showpkg ] || printf "{shown}"')
        self.assertIn("--no-install-recommends libzmq-dev\n", self.build(DEBIAN_13)[1])

    def test_only_an_installed_provider_replaces_a_package(self) -> None:
        for provider, enough in (
            ("installed libzmq3-dev", True),
            ("installed other, libzmq3-dev (= 5), more", True),
            ("installed libzmq3-dev-doc, old-libzmq3-dev", False),
            ("config-files libzmq3-dev", False),
        ):
            alone = "[ $3 = libzmq3-dev ] || echo installed"
            self.tool("dpkg-query", f"if [ $# = 2 ]; then echo '{provider}'; else {alone}; fi")
            self.assertEqual("apt-get" not in self.build(DEBIAN_13)[1], enough, provider)

    def test_llhttp_is_installed_if_the_system_offers_it(self) -> None:
        self.tool("dpkg-query", "[[ $3 =~ ^lib(llhttp|http-parser)-dev$ ]] || echo installed")
        old = "echo 'libhttp-parser-dev | 1.0 | mirror Packages'"
        for offer, wanted in (
            (f"{old}; echo 'libllhttp-dev | 1.0 | mirror Packages'", "libllhttp-dev"),
            (f"{old}; [ $1 != show ]", "libhttp-parser-dev"),
        ):
            self.tool("apt-cache", offer)
            self.assertIn(f"--no-install-recommends {wanted}\n", self.build(DEBIAN_13)[1])
            self.assertIn(f"--no-install-recommends {wanted}\n", self.build(DEBIAN_13, "n\n")[0])
        self.tool("dpkg-query", "[ $3 = libllhttp-dev ] || echo installed")
        self.assertNotIn("apt-get", self.build(DEBIAN_13)[1])
        self.tool("apt-cache", "echo 'libllhttp-dev | 1.0 | mirror Packages'")
        self.assertIn("--no-install-recommends libllhttp-dev\n", self.build(DEBIAN_13)[1])

    def test_old_tools_are_named_before_anything_is_installed(self) -> None:
        self.tool("cmake", "", "cmake version 3.25.1")
        self.tool("cc", "", "12.2.0")
        self.tool("c++", "", "Debian clang version 21.1.8")
        self.tool("node", "", "v20.20.2")
        messages, calls = self.build(DEBIAN_13, code=1, command="lint")
        self.assertEqual(calls, "")
        self.assertIn(f"CMake 4.4 or later (found 3.25.1 at {self.tools}/cmake)", messages)
        self.assertIn("GCC 16 or later (found 12.2.0 at", messages)
        self.assertIn("clang 22 or later (found 21.1.8 at", messages)
        self.assertIn("Node.js 26 or later (found 20.20.2 at", messages)
        self.assertIn("docs/reference/INSTALL.md", messages)

    def test_a_build_takes_clang_and_later_versions_and_needs_no_node(self) -> None:
        self.tool("cmake", "", "cmake version 4.10.0")
        self.tool("cc", "", "Debian clang version 22.1.8")
        self.tool("c++", "", "17")
        self.tool("node", "", "v20.20.2")
        self.build(DEBIAN_13)

    def test_no_command_installs_debians_version_of_a_tool(self) -> None:
        rows = re.findall(r"(?m)^(\S+):", (TOP / "packaging/packages.txt").read_text())
        packages = subprocess.check_output([TOP / "run", "needs", *rows], text=True)
        self.assertNotRegex(packages, r"(?m)^(!.*|cmake|gcc|g\+\+.*|nodejs|npm|clang(-tidy)?)$")

    def test_the_table_has_a_row_for_each_command_and_reference(self) -> None:
        table = (TOP / "packaging/packages.txt").read_text()
        commands = subprocess.check_output([TOP / "run", "help", "all"], text=True)
        wanted = re.findall(r"(?m)^\./run (\S+)", commands) + re.findall(r"@([a-z]\S*)", table)
        rows = re.findall(r"(?m)^(\S+):", table)
        self.assertEqual(set(wanted) - set(rows), {"needs", "prepare"})  # they take others' rows

    def test_other_systems_build_with_what_they_have(self) -> None:
        (self.tools / "apt-get").unlink()
        for system in ('ID="rhel"\nVERSION_ID="9.4"\n', ""):
            _, calls = self.build(system)
            self.assertNotIn("sudo", calls)
            self.assertIn("-DCMAKE_COMPILE_WARNING_AS_ERROR=OFF", calls)
            self.assertIn("cmake --build", calls)

    def test_other_systems_are_told_all_missing_tools(self) -> None:
        for name in ("apt-get", "cmake", "c++"):
            (self.tools / name).unlink()
        messages, _ = self.build("ID=fedora\n", code=1)
        self.assertIn("  CMake 4.4 or later (found no cmake)\n", messages)
        self.assertIn("  GCC 16 or later (found no c++)\n", messages)

    def test_a_build_shows_its_progress_and_only_a_failure_shows_details(self) -> None:
        steps = '[ "$1" = --build ] || exit 0; printf "[%d/500] Building\\n" {1..500}; echo detail'
        self.tool("cmake", steps)
        messages, _ = self.build(DEBIAN_13)
        self.assertIn("building: 50%", messages)
        self.assertNotRegex(messages, "Building|detail")
        self.assertLess(len(messages.splitlines()), 20)
        self.tool("cmake", f"{steps}; exit 3")
        self.assertIn("detail\nbuilding has failed", self.build(DEBIAN_13, code=3)[0])

    def test_warnings_do_not_stop_a_users_build(self) -> None:
        presets = json.loads((TOP / "CMakePresets.json").read_text())["configurePresets"]
        (release,) = (preset["cacheVariables"] for preset in presets if preset["name"] == "release")
        self.assertEqual(release["CMAKE_COMPILE_WARNING_AS_ERROR"], "$env{DRAX_WERROR}")
