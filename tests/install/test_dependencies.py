"""packaging/dependencies.cmake, with the pkg-config files of other systems."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
MODULE = TOP / "packaging/dependencies.cmake"
PROJECT = f"""cmake_minimum_required(VERSION 4.4)
project(probe LANGUAGES C)
include("{MODULE}")
add_library(probe STATIC "{TOP}/packaging/archive/launcher.c")
target_link_libraries(probe PkgConfig::DRAX_MSGPACK)
"""
UBUNTU_22_04 = {
    "libzmq": "4.3.4", "libczmq": "4.2.1", "msgpack-c": "3.3.0", "libxxhash": "0.8.1",
    "libbsd": "0.11.5", "libmd": "1.0.4", "jansson": "2.13.1", "libedit": "3.1",
    "libmicrohttpd": "0.9.75", "libcurl": "7.81.0", "libnghttp2": "1.43.0",
    "libprotobuf-c": "1.3.3", "zlib": "1.2.11", "libxcrypt": "4.4.27", "yaml-0.1": "0.2.2",
}


class Dependencies(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(tempfile.mkdtemp(prefix="drax-test-"))
        self.addCleanup(shutil.rmtree, self.top)
        (self.top / "CMakeLists.txt").write_text(PROJECT)

    def package(self, name: str, version: str, flags: str = "") -> None:
        fields = f"Name: {name}\nDescription: -\nVersion: {version}\nCflags: {flags}\n"
        (self.top / f"{name}.pc").write_text(f"prefix={self.top}\n{fields}")

    def configure(self, *options: str) -> "subprocess.CompletedProcess[str]":
        search = f"{self.top}:{os.environ.get('PKG_CONFIG_PATH', '')}"
        return subprocess.run(
            ["cmake", "-S", self.top, "-B", self.top / "build", *options],
            env={**os.environ, "PKG_CONFIG_PATH": search},
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )

    def test_a_relative_include_directory(self) -> None:
        (self.top / "include").mkdir()
        self.package("msgpack-c", "6.0.1", "-Iinclude")
        done = self.configure()
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_old_versions_are_named_together_until_they_are_upgraded(self) -> None:
        self.package("libxxhash", "0.7.3")
        self.package("jansson", "2.9")
        done = self.configure()
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("libxxhash 0.8 or later (found 0.7.3)", done.stderr)
        self.assertIn("jansson 2.13 or later (found 2.9)", done.stderr)
        for name in ("libxxhash", "jansson"):
            (self.top / f"{name}.pc").unlink()
        done = self.configure()
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_versions_of_ubuntu_22_04(self) -> None:
        for name, version in UBUNTU_22_04.items():
            self.package(name, version)
        done = self.configure()
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_no_program_calls_a_function_of_jansson_2_14(self) -> None:
        programs = Path(os.environ["DRAX_BIN"]).glob("drax*")
        symbols = subprocess.check_output(["nm", "-Du", *programs], text=True)
        self.assertIn("json_object_get", symbols)
        self.assertEqual(re.findall(r"json_object_(?:getn|setn|deln|iter_key_len)", symbols), [])

    def test_protoc_with_the_plugin_replaces_protoc_c(self) -> None:
        (self.top / "a.proto").write_text('syntax = "proto3"; message Probe {}')
        generate = "add_library(drax_options INTERFACE)\ndrax_proto_library(messages a)\n"
        (self.top / "CMakeLists.txt").write_text(PROJECT + generate)
        done = self.configure("-DDRAX_PROTOC_C=OFF")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("probe__pack", (self.top / "build/generated/a.pb-c.h").read_text())
        self.assertIn("or protoc with", self.configure("-DDRAX_PROTOC_GEN_C=OFF").stderr)

    def test_the_manual_has_the_same_minimums(self) -> None:
        page = (TOP / "docs/reference/INSTALL.md").read_text()
        call = r"^ *drax_(?:package|library)\(\w+ (\S+) (\S+)"
        wanted = re.findall(call, MODULE.read_text(), re.M)
        self.assertGreater(len(wanted), 10)
        for minimum, package in wanted:
            self.assertIn(f"| {minimum} | `{package}` |", page)
