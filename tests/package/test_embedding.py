"""CMake projects in clean roots take Drax in as EMBEDDING.md says, and run three nodes."""

import re
import unittest

from root import INSTALL, PACKAGES, TOP, Root, manual, run

FETCH, FIND = re.findall(r"```cmake\n(.*?)```", (TOP / "docs/EMBEDDING.md").read_text(), re.S)
PROJECT = """cmake_minimum_required(VERSION 3.22)
project(app C)
add_executable(app three_nodes.c)
"""
# Drax has an internal function of this name.
CLASH = "#include <stdlib.h>\nvoid buffer_append(void) { abort(); }\n"
UNUSED_PACKAGES = (
    r"(?m)^(lib(ssl|nghttp2|curl.*|microhttpd|edit|jansson|yaml|llhttp|http-parser)-dev"
    r"|.*protobuf.*)$"
)


class Embedding(unittest.TestCase):
    def example_check(self, root: Root, lines: str, target: str) -> None:
        """Builds the example with these lines of the manual and this target, and runs it."""
        self.assertNotRegex(root.run(r"dpkg-query -W -f '${Package}\n'"), UNUSED_PACKAGES)
        app = root.path / "app"
        app.mkdir(exist_ok=True)
        example = TOP / "docs/examples/three_nodes.c"
        (app / example.name).write_text(example.read_text() + CLASH)
        (app / "CMakeLists.txt").write_text(PROJECT + re.sub(r"drax::\w+", target, lines))
        tools = "PATH=/opt/tools/bin:$PATH"  # only the root that compiles Drax has them
        root.run(f"{tools}; cd /app; cmake -B build; cmake --build build --parallel $(nproc)")
        self.assertEqual(root.run("/app/build/app $(mktemp -d)"), "ok\n")
        loaded = root.run("ldd /app/build/app")
        self.assertEqual("libdrax" in loaded, target == "drax::node")
        self.assertNotIn("libcrypto", loaded)

    def test_fetch_content_with_only_the_libraries_of_a_node(self) -> None:
        """It builds the last commit, without uncommitted changes."""
        install = manual("Add Drax to your build", "EMBEDDING.md")[0].strip()
        root = Root("fetch", f"{install} -y")
        run("env", f"DESTDIR={root.path}", TOP / "packaging/tools.sh", "/opt/tools")
        clone = root.path / "path/to/drax"
        run("git", "clone", "-q", "--depth=1", TOP.as_uri(), clone)
        run("git", "-C", clone, "checkout", "-q", "-B", "main")
        self.example_check(root, FETCH, "drax::node")
        self.example_check(root, FETCH, "drax::node_static")

    def test_find_package_with_the_debian_package(self) -> None:
        """With Debian 12's own CMake and GCC."""
        root = Root("find", f"{INSTALL} cmake make gcc libc6-dev")
        root.run(f"{INSTALL} /packages/libdrax*.deb", network=True)
        self.example_check(root, FIND, "drax::node")
        package = next(PACKAGES.glob("libdrax-dev_*.deb"))
        recommended = run("dpkg-deb", "--field", package, "Recommends").replace(",", "")
        root.run(f"{INSTALL} {recommended}", network=True)
        self.example_check(root, FIND, "drax::node_static")
