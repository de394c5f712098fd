"""registered.py BUILD_DIR: fails if a file tests/**/test_*.{c,py} is run by no command.

Most folders find their tests by pattern. This guards those whose tests need individual arguments.
"""

import re
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parent
# No ctest names these files.
RUN_OTHERWISE = (
    "bindings/test_*.py",  # the ctest `bindings` discovers them
    "chaos/test_expensive.py",  # ./run expensive
    "chaos/test_etcd_expensive.py",
    "package/test_*.py",  # ./run package test
    "programs/test_*.py",  # ./run interop
)


def registered(test: Path, build: Path) -> bool:
    """Whether the command of a ctest in the same top folder names `test`."""
    listing = build.joinpath("tests", *test.parent.parts[:1], "CTestTestfile.cmake")
    command = rf"(?m)^add_test\(\S+ .*\b{test.stem}\b"
    return listing.exists() and bool(re.search(command, listing.read_text()))


def main() -> int:
    files = {*TESTS.rglob("test_*.c"), *TESTS.rglob("test_*.py")}
    files -= {file for pattern in RUN_OTHERWISE for file in TESTS.glob(pattern)}
    tests = sorted(file.relative_to(TESTS) for file in files)
    missing = [test for test in tests if not registered(test, Path(sys.argv[1]))]
    for test in missing:
        print(f"no command runs tests/{test}")
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
