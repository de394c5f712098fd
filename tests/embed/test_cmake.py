"""Drax in another CMake project: as a subproject, and installed.

Of the subproject, only the client is compiled here, because the node takes too long.
tests/package/test_embedding.py builds and runs that in a clean root.
"""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(os.environ["DRAX_SOURCE"])
BUILD = Path(os.environ["DRAX_BUILD"])
SANITIZERS = os.environ["DRAX_CFLAGS"]
HEAD = "cmake_minimum_required(VERSION 3.22)\nproject(host C)\n"

# Drax has an internal function of this name.
CLASH = "#include <stdlib.h>\nvoid buffer_append(void) { abort(); }\n"
CLIENT = """#include <drax.h>
int main(void) {
    drax_t *drax;
    int error = drax_new(&drax, "ipc:///dev/null/nobody");
    drax_destroy(&drax);
    return error;
}
"""
NODE = re.findall(r"```c\n(.*?)```", (SOURCE / "docs/EMBEDDING.md").read_text(), re.S)[0]

# Settings that are fine for the host, and would break Drax or turn its assertions off.
HOST_SETTINGS = """add_compile_options(-Wall -Wpedantic -Wdeclaration-after-statement -Werror)
add_compile_definitions(NDEBUG)
include_directories(headers)
add_library(common INTERFACE)
target_include_directories(common INTERFACE headers)
link_libraries(common)
set(CMAKE_C_CPPCHECK false)
set(CMAKE_INCLUDE_CURRENT_DIR ON)
set(CMAKE_UNITY_BUILD ON)
set(BUILD_SHARED_LIBS ON)
add_library(PkgConfig::ZMQ INTERFACE IMPORTED)
"""
# Drax's own entries, and CMake's records of the tools and features that it has found.
CACHE_ADDITIONS = re.compile(
    r".*(DRAX|drax)|CMAKE_CXX_|CMAKE_HAVE_|CMAKE_NUMBER_OF_MAKEFILES|PKG_CONFIG_|prefix_result"
    r"|FIND_PACKAGE_MESSAGE_"
)


def run(*command: str | Path, cwd: Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=500)
    assert done.returncode == 0, f"{command}\n{done.stdout[-3000:]}{done.stderr}"
    return done.stdout


def exported(*arguments: str | Path) -> set[str]:
    listing = run("nm", "--extern-only", "--defined-only", *arguments)
    return set(re.findall(r"^\w+ \w (\S+)$", listing, re.M))


def programs(library: str) -> str:
    """CMake code for a program with each form of the library."""
    return "".join(
        f"add_executable({name} {library}.c clash.c)\ntarget_link_libraries({name} drax::{name})\n"
        for name in (library, f"{library}_static")
    )


class Host(unittest.TestCase):
    top: Path
    build: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.top = Path(tempfile.mkdtemp(prefix="drax-test-"))
        cls.addClassCleanup(shutil.rmtree, cls.top)
        cls.build = cls.top / "the build"
        for name, text in {"clash.c": CLASH, "client.c": CLIENT, "node.c": NODE}.items():
            (cls.top / name).write_text(text)

    @classmethod
    def configure(cls, text: str, *options: str) -> set[str]:
        """Returns the entries of the cache."""
        (cls.top / "CMakeLists.txt").write_text(HEAD + text)
        run("cmake", "-G", "Ninja", "-S", cls.top, "-B", cls.build, *options)
        return set(re.findall(r"^\w.*", (cls.build / "CMakeCache.txt").read_text(), re.M))

    def program_check(self, program: Path, printed: str) -> None:
        self.assertEqual(run(program, cwd=self.top), printed)
        loads_drax = "[libdrax" in run("readelf", "--dynamic", program)
        self.assertEqual(loads_drax, not program.name.endswith("_static"))


class Subproject(Host):
    cache: set[str]
    changed: set[str]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (cls.top / "headers/broker").mkdir(parents=True)
        (cls.top / "headers/broker/limits.h").write_text("#error this header is the host's\n")
        (cls.top / "the drax").symlink_to(SOURCE)
        alone = cls.configure(HOST_SETTINGS, "-DCMAKE_C_FLAGS=-O0")  # compiles sooner
        drax = 'add_subdirectory("the drax")\nunset(CMAKE_C_CPPCHECK)\n'
        cls.cache = cls.configure(HOST_SETTINGS + drax + programs("client"))
        cls.changed = cls.cache ^ alone
        run("cmake", "--build", cls.build)

    def test_programs_run(self) -> None:
        for name in ("client", "client_static"):
            self.program_check(self.build / name, "")

    def test_the_cache_of_the_host_is_unchanged(self) -> None:
        names = {entry.partition(":")[0] for entry in self.changed}
        self.assertEqual([name for name in names if not CACHE_ADDITIONS.match(name)], [])
        self.assertFalse((self.build / "compile_commands.json").exists())

    def test_the_host_gets_no_compiler_flag_but_the_public_headers(self) -> None:
        commands = run("ninja", "-C", self.build, "-t", "commands")
        own = re.findall(r".* -o CMakeFiles/client.* -c .*", commands)
        self.assertEqual(len(own), 2)
        for command in own:
            command = command.replace(f"{self.top}/the drax/include", "")
            self.assertNotRegex(command, r"the drax| -(D(?!NDEBUG)|O2|[Ufgw]|std|isystem|Wextra)")

    def test_only_the_libraries_of_a_node_are_looked_for(self) -> None:
        names = " ".join(entry.partition(":")[0] for entry in self.cache)
        self.assertIn("DRAX_ZMQ", names)
        self.assertNotRegex(names, "OPENSSL|HTTP|PROTO|CURL|DRAX_(EDIT|JANSSON|ZLIB|CRYPT)")

    def test_only_what_the_host_links_is_built_and_nothing_is_installed(self) -> None:
        self.assertEqual(list(self.build.rglob("libdrax_node*")), [])
        run("cmake", "--install", self.build, "--prefix", self.top / "usr")
        self.assertFalse((self.top / "usr").exists())

    def test_it_is_optimized_unless_the_host_says_otherwise(self) -> None:
        self.assertIn(" -O2 -O0 ", run("ninja", "-C", self.build, "-t", "commands", "drax_text"))

    def test_assertions_stay_on(self) -> None:
        self.assertIn("__assert_fail", run("nm", "-u", self.build / "client_static"))


class Installed(Host):
    prefix: Path
    lib: Path

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        run("cmake", "--install", BUILD, "--prefix", cls.top / "first")
        cls.prefix = (cls.top / "first").rename(cls.top / "moved")
        cls.lib = next(cls.prefix.rglob("libdrax.so")).parent

    def test_find_package(self) -> None:
        text = "find_package(drax 0.5 REQUIRED)\n" + programs("client") + programs("node")
        self.configure(text, f"-DCMAKE_PREFIX_PATH={self.prefix}", f"-DCMAKE_C_FLAGS={SANITIZERS}")
        run("cmake", "--build", self.build)
        for form in ("", "_static"):
            self.program_check(self.build / f"client{form}", "")
            self.program_check(self.build / f"node{form}", "ok\n")

    def test_the_headers_compile_as_c11_and_cpp11(self) -> None:
        strict = "-pedantic", "-Wall", "-Wextra", "-Werror", "-fsyntax-only"
        for header in "drax.h", "drax_node.h":
            (self.top / "header.c").write_text(f"#include <{header}>\n")
            for language, standard in ("c", "-std=c11"), ("c++", "-std=c++11"):
                for source in "header.c", "node.c":
                    include = f"-I{self.prefix}/include"
                    run("cc", "-x", language, standard, *strict, include, source, cwd=self.top)

    def test_the_host_keeps_its_standard(self) -> None:
        for file in *self.lib.glob("cmake/drax/*"), *self.lib.glob("pkgconfig/*"):
            self.assertNotRegex(file.read_text(), "COMPILE_FEATURES|-std=|_asneeded", file.name)

    def test_pkg_config_names_what_the_static_libraries_need(self) -> None:
        search = f"PKG_CONFIG_PATH={self.lib}/pkgconfig"
        flags = run("env", search, "pkg-config", "--static", "--cflags", "--libs", "drax_node")
        flags = re.sub(r"-l(drax\w*)", r"-l:lib\1.a", flags)
        run("cc", "node.c", "-o", "node_static", *SANITIZERS.split(), *flags.split(), cwd=self.top)
        self.program_check(self.top / "node_static", "ok\n")

    def test_static_and_shared_libraries_export_the_same(self) -> None:
        for name in ("libdrax", "libdrax_node"):
            shared = exported("--dynamic", self.lib / f"{name}.so")
            self.assertGreater(len(shared), 10)
            self.assertEqual(exported(self.lib / f"{name}.a"), shared)

    def test_a_cpp_host_cannot_displace_the_inline_functions_of_the_static_node(self) -> None:
        groups = run("readelf", "--section-groups", self.lib / "libdrax_node.a")
        self.assertNotIn("COMDAT", groups)

    def test_a_node_does_not_link_openssl(self) -> None:
        self.assertNotIn("libcrypto", run("readelf", "--dynamic", self.lib / "libdrax_node.so"))
