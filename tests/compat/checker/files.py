"""The kinds of items that are installed files, or names in the manual and the packaging."""

import functools
import re

from checker import project
from checker.release import ReleaseTestCase
from installed import SOURCE
from wire import CODES


@functools.cache
def text(*patterns: str) -> str:
    """The matching source files, without Go's tests."""
    paths = [path for pattern in patterns for path in sorted(SOURCE.glob(pattern))]
    return "\n".join(path.read_text() for path in paths if not path.name.endswith("_test.go"))


def first_column(heading: str) -> list[str]:
    """Of the manual's table with this heading."""
    table = text("docs/**/*.md").partition(heading)[2].partition("\n\n")[0]
    return re.findall(r"(?m)^\| (.*?) \|", table)


class Files(ReleaseTestCase):
    def install_check(self, name: str, _: str) -> None:
        """`lib` stands for the folder of libraries."""
        prefix = project.prefix()
        folder, _, rest = name.partition("/")
        top = next(prefix.rglob("libdrax.so")).parent if folder == "lib" else prefix / folder
        self.assertTrue((top / rest).exists())

    def cmake_check(self, name: str, _: str) -> None:
        """A subproject is only configured, because a build would compile all of Drax again."""
        way, target = name.split()
        self.assertIn(f"-- found {target}", project.configure(way))
        if way == "find_package":
            self.assertTrue(project.program(target).exists())

    def cmakeoption_check(self, name: str, default: str) -> None:
        self.assertIn(f"{name}:BOOL={default}", project.configure("add_subdirectory"))

    def errors_check(self, _: str, codes: str) -> None:
        """There may be no others, because clients take an unknown code for a broken protocol."""
        self.assertEqual(CODES, set(codes.split()))
        sent = re.findall(r'\[RPC_\w+\] = "(\w+)"', text("broker/rpc/answer.c"))
        self.assertEqual(sent, ["OK", *codes.split()])

    def draxdexit_check(self, code: str, _: str) -> None:
        self.assertIn(code, first_column("| code | meaning | what to do |"))

    def doctor_check(self, finding: str, _: str) -> None:
        self.assertIn(f"`{finding}`", " ".join(first_column("| finding | when |")))

    def alert_check(self, name: str, _: str) -> None:
        self.assertIn(name, re.findall(r"alert: (\w+)", text("packaging/**/alerts.yml")))

    def package_check(self, name: str, _: str) -> None:
        self.assertIn(name, re.findall(r"(?m)^Package: (\S+)", text("packaging/**/control")))

    def unit_check(self, name: str, _: str) -> None:
        self.assertTrue((SOURCE / "packaging/systemd" / name).exists())
