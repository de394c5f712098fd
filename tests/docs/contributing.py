#!/usr/bin/python3
"""Builds and runs the example of CONTRIBUTING.md, which adds a method.

    contributing.py SOURCE_DIR BUILD_DIR TEST_STATE

The page's three blocks of C go into copies of the files that it names. These and the other files
that depend on the table of methods are compiled with the commands of the given Ninja build, and
linked in front of the libraries of TEST_STATE, the program test_state. The build is only read."""
import json
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

TEST = "tests/unit/store/test_state.c"
# For each block, in the page's order: its file, and a pattern that ends where the block goes.
PLACES = {
    "broker/rpc/methods.h": r"^#define METHODS_STATE_READ\(ROW\) *\\\n",
    "store/state/query.c": r"^(?=int query_answer\()",
    TEST: r"^static void put_get_delete\(.*?\n(?=\})",
}
DEPENDS_ON_TABLE = re.compile(r"\bMETHODS_\w+\(|\bMETHOD_(END|EXPIRE|ROWS)\b")


def example_insert(source: Path, copies: Path) -> None:
    """Writes the files with the page's blocks to `copies`."""
    page = (source / "CONTRIBUTING.md").read_text(encoding="utf-8")
    steps = re.findall(r"(.*?)^```c\n(.*?)^```", page, re.M | re.S)
    for (name, place), (prose, block) in zip(PLACES.items(), steps, strict=True):
        if f"`{name}`" not in prose:
            sys.exit(f"the page does not say that this block goes into {name}:\n{block}")
        text = (source / name).read_text(encoding="utf-8")
        found = re.search(place, text, re.M | re.S)
        if not found:
            sys.exit(f"{name} lacks the place for this block:\n{block}")
        (copies / name).parent.mkdir(parents=True, exist_ok=True)
        (copies / name).write_text(text[:found.end()] + block + text[found.end():],
                                   encoding="utf-8")


def without(argv: list[str], option: str) -> list[str]:
    """The command without this option and its value."""
    at = argv.index(option)
    return argv[:at] + argv[at + 2:]


def objects_compile(source: Path, build: Path, copies: Path) -> list[Path]:
    """Compiles the files that the example changes or affects."""
    entries = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
    commands = {Path(entry["file"]).resolve(): entry for entry in entries}
    affected = [path for folder in ("broker/rpc", "store/state")
                for path in sorted((source / folder).rglob("*.c"))
                if DEPENDS_ON_TABLE.search(path.read_text(encoding="utf-8"))]
    objects: list[Path] = []
    for path in [source / TEST, *affected]:
        copy = copies / path.relative_to(source)
        objects.append(copies / f"{len(objects)}.o")
        argv = without(without(shlex.split(commands[path]["command"]), "-o"), "-c")
        subprocess.run([*argv, "-iquote", copies, "-iquote", path.parent, "-O0", "-g0",
                        "-U_FORTIFY_SOURCE", "-o", objects[-1], "-c",
                        copy if copy.exists() else path],
                       cwd=commands[path]["directory"], check=True)
    return objects


def program_link(build: Path, original: Path, objects: list[Path], program: Path) -> None:
    """Links like `original`, with `objects` in place of its own object file."""
    line = subprocess.run(["ninja", "-t", "commands", "-s", original.relative_to(build)],
                          cwd=build, check=True, capture_output=True, text=True).stdout
    command = next(part for part in line.split("&&") if " -o " in part)
    argv = [word for word in without(shlex.split(command), "-o")
            if not word.startswith("-Wl,--dependency-file")]
    at = next(at for at, word in enumerate(argv) if word.endswith(Path(TEST).name + ".o"))
    subprocess.run([*argv[:at], *objects, *argv[at + 1:], "-o", program], cwd=build, check=True)


def main(source: Path, build: Path, original: Path) -> None:
    """Raises an exception if a step fails."""
    with tempfile.TemporaryDirectory(prefix="drax-test-") as folder:
        copies = Path(folder)
        example_insert(source, copies)
        program_link(build, original, objects_compile(source, build, copies), copies / "example")
        subprocess.run([copies / "example"], cwd=copies, check=True)


if __name__ == "__main__":
    main(*(Path(argument).resolve() for argument in sys.argv[1:4]))
