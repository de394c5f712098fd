"""registered.py BUILD_DIR: fails if a file tests/**/test_*.{c,py} is run by no command.

Most folders find their tests by pattern. This guards those whose tests need individual arguments.
It also fails if a ctest belongs to no tier, as it would after a plain add_test().
"""

import re
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
# No ctest names these files.
RUN_OTHERWISE = (
    "bindings/test_*.py",  # the ctest `bindings` discovers them
    "chaos/test_expensive.py",  # ./run expensive
    "chaos/test_etcd_expensive.py",
    "interop/test_*.py",  # ./run interop
    "package/test_*.py",  # ./run package test
)


def registered(test: Path, build: Path) -> bool:
    """Whether the command of a ctest in the same top folder names `test`."""
    listing = build.joinpath("tests", *test.parent.parts[:1], "CTestTestfile.cmake")
    command = rf"(?m)^add_test\(\S+ .*\b{test.stem}\b"
    return listing.exists() and bool(re.search(command, listing.read_text()))


def without_tier(build: Path) -> list[str]:
    """The ctests that have none of the labels by which ./run selects its tests."""
    listings = [build / "tests/CTestTestfile.cmake", *build.glob("tests/*/CTestTestfile.cmake")]
    text = "".join(listing.read_text() for listing in listings)
    tests = re.findall(r"(?m)^set_tests_properties\((\S+) (.*)", text)
    return [name for name, rest in tests if not re.search(r' LABELS "(test|check|release)\b', rest)]


def main() -> int:
    files = {*TESTS.rglob("test_*.c"), *TESTS.rglob("test_*.py")}
    files -= {file for pattern in RUN_OTHERWISE for file in TESTS.glob(pattern)}
    tests = sorted(file.relative_to(TESTS) for file in files)
    missing = [test for test in tests if not registered(test, Path(sys.argv[1]))]
    for test in missing:
        print(f"no command runs tests/{test}")
    unlabelled = without_tier(Path(sys.argv[1]))
    for name in unlabelled:
        print(f"no tier runs {name}: see tests/functions.cmake")
    return 1 if missing or unlabelled else 0


if __name__ == "__main__":
    sys.exit(main())
