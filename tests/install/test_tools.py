"""The tools of packaging/tools.txt: how CMake refuses older ones, how tools.sh installs them, and
how portable.sh finds a program that depends on them."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
MINIMUMS = dict(re.findall(r"(?m)^([^# ]+) (.+)", (TOP / "packaging/tools.txt").read_text()))


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(tempfile.mkdtemp(prefix="drax-test-"))
        self.addCleanup(shutil.rmtree, self.top)

    def call(self, *command: str | Path, code: int = 0, **variables: str) -> str:
        """Returns the messages, on one line."""
        done = subprocess.run(command, cwd=self.top, env=os.environ | variables, text=True,
                              capture_output=True, timeout=300, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return " ".join(done.stderr.split())

    def script(self, name: str, text: str) -> str:
        (self.top / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.top / name).chmod(0o755)
        return str(self.top / name)


class Minimums(Case):
    def test_cmake_names_an_old_compiler_and_how_to_leave_it(self) -> None:
        for variable, compiler in ("CC", "cc"), ("CXX", "c++"):
            old = self.script(compiler, f'exec {compiler} -w -U__GNUC__ -D__GNUC__=15 "$@"')
            build = self.top / variable
            attempts: list[dict[str, str]] = [{variable: old}, {}]
            for variables in attempts:  # the tree keeps it
                said = self.call("cmake", "-S", TOP, "-B", build, code=1, **variables)
                self.assertRegex(said, rf"GCC 16 or later \(found 15\.\S+ at {re.escape(old)}\)")
                self.assertRegex(said, f"INSTALL.md.* {build}/CMakeCache.txt")
        (build / "CMakeCache.txt").unlink()
        self.call("cmake", "-S", TOP, "-B", build, "-DDRAX_LIBRARIES_ONLY=ON", "-DDRAX_QUICK=ON")

    def test_cmake_names_its_own_version(self) -> None:
        (self.top / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.22)\nproject(host NONE)\n"
            f'set(CMAKE_VERSION 4.3.9)\nadd_subdirectory("{TOP}" drax)\n'
        )
        said = self.call("cmake", "-B", "build", code=1)
        self.assertRegex(said, r"CMake 4.4 or later \(found 4.3.9 .*INSTALL.md")

    def test_the_other_places_agree(self) -> None:
        manual = (TOP / "docs/reference/INSTALL.md").read_text()
        for name, minimum in MINIMUMS.items():
            self.assertIn(f"| {name} | {minimum} |", manual)
        both = "GCC {GCC} and CMake {CMake}".format(**MINIMUMS)
        for page in "README.md", "docs/EMBEDDING.md":
            self.assertIn(both, (TOP / page).read_text())
        self.assertIn(f"(VERSION {MINIMUMS['CMake']})", (TOP / "CMakeLists.txt").read_text())


class Installation(Case):
    """./run debian shows that it works with the real micromamba."""

    def install(self, folder: str) -> str:
        self.script("micromamba", "echo no such package >&2; exit 1")
        path = f"{self.top}:{os.environ['PATH']}"
        self.script("uname", "echo x86_64")
        return self.call(TOP / "packaging/tools.sh", folder, code=1, PATH=path)

    def test_it_leaves_alone_what_exists(self) -> None:
        (self.top / "mine").mkdir()
        (self.top / "mine/file").write_text("mine")
        (self.top / "link").symlink_to("nowhere")
        for name in "mine", "mine/file", "link":
            self.assertIn("exists already", self.install(name))
        self.assertEqual((self.top / "mine/file").read_text(), "mine")
        self.assertTrue((self.top / "link").is_symlink())

    def test_a_failure_leaves_no_folder(self) -> None:
        self.assertIn("no such package", self.install("tools"))
        self.assertIn("spaces", self.install("the tools"))
        self.assertEqual(list(self.top.glob("*tools")), [])


class Portable(Case):
    def check(self, version: str, *flags: str, code: int) -> str:
        """Checks a library that needs this version of a stub."""
        (self.top / "stub.c").write_text("void stub(void) {}")
        (self.top / "stub.map").write_text(f"{version} {{ stub; }};")
        (self.top / "user.c").write_text("void stub(void); void user(void) { stub(); }")
        link = "cc", "-shared", "-fPIC", "-o"
        self.call(*link, "stub.so", "stub.c", "-Wl,--version-script=stub.map")
        self.call(*link, "user.so", "user.c", "./stub.so", *flags)
        return self.call(TOP / "packaging/portable.sh", "user.so", code=code)

    def test_versions_after_those_of_debian_12_fail(self) -> None:
        for version in "GLIBCXX_3.4.9", "GLIBCXX_3.4.30", "CXXABI_1.3.13", "GCC_3.0":
            self.check(version, code=0)
        for version in "GLIBCXX_3.4.31", "CXXABI_1.3.15", "GCC_13.0.0":
            self.assertIn(f"user.so needs {version}", self.check(version, code=1))

    def test_a_run_path_must_stay_in_the_tree(self) -> None:
        self.check("V1", "-Wl,-rpath,$ORIGIN/../lib", code=0)
        for tags in "--enable-new-dtags", "--disable-new-dtags":
            said = self.check("V1", f"-Wl,{tags},-rpath,$ORIGIN:/tools/lib", code=1)
            self.assertIn("has the run path /tools/lib", said)

    def test_it_does_not_pass_without_a_file(self) -> None:
        self.call(TOP / "packaging/portable.sh", ".", code=1)
