#!/usr/bin/python3
"""Runs the usual linters over every file that is not older than them (files.py).

    lint.py BUILD      BUILD is a configured tree: its compile_commands.json says how C is compiled
    lint.py BUILD deep the same, but clang's static analyzer follows ten times as many paths
    lint.py format     only the checks that take seconds, and need no tree

A check's findings are printed as its tool gives them. Ends with 1 when there are any."""

import json
import os
import re
import subprocess
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import files

HERE = Path(__file__).resolve().parent
LINE_MAX = 100
# Limits the steps that the static analyzer takes in one function. clang's default is 225,000.
QUICK_ANALYSIS = [
    f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000")
]

Command = list[str | Path]


class Options(NamedTuple):
    build: Path
    deep: bool


class Job(NamedTuple):
    name: str
    command: Command
    folder: Path = files.TOP
    confirmation: Command | None = None  # if the command complains, this one decides


def commands_write(build: Path) -> Path:
    """Returns a folder with one compile command for each file. Several programs compile the same
    sources, and clang-tidy would check a file once for each of them."""
    commands = json.loads((build / "compile_commands.json").read_text())
    first = {command["file"]: command for command in reversed(commands)}
    folder = build / "lint"
    folder.mkdir(exist_ok=True)
    (folder / "compile_commands.json").write_text(json.dumps(list(first.values())))
    return folder


def jobs_c(names: list[str], options: Options) -> list[Job]:
    """clang-tidy reads headers where sources include them, and is told which it may speak of."""
    headers = "|".join(re.escape(str(files.TOP / name)) for name in names if name.endswith(".h"))
    tidy: Command = ["clang-tidy-22", "--quiet", "-p", commands_write(options.build)]
    tidy.append(f"--header-filter=^({headers or '-'})$")
    jobs = []
    for name in names:
        if not name.endswith(".h"):
            deep = [*tidy, name]
            # With fewer steps, the analyzer skips calls and can report faults that cannot happen.
            quick = Job(f"clang-tidy {name}", [*deep, *QUICK_ANALYSIS], confirmation=deep)
            jobs.append(Job(quick.name, deep) if options.deep else quick)
    return jobs


def jobs_python(names: list[str], options: Options) -> list[Job]:
    """Types are checked folder by folder: programs import what lies beside them."""
    folders = defaultdict(list)
    for name in names:
        folders[os.path.dirname(name)].append(name)
    cache = options.build / "lint/mypy"
    mypy: Command = ["mypy", "--config-file", HERE / "mypy.ini", "--cache-dir", cache]
    return [Job(f"mypy {folder}", [*mypy, *inside]) for folder, inside in folders.items()]


def jobs_go(names: list[str], options: Options) -> list[Job]:
    return [Job("go vet", [HERE / "go.sh", options.build / "lint/go", *names])]


def jobs_javascript(names: list[str], options: Options) -> list[Job]:
    folder = options.build / "lint/javascript"
    return [Job("eslint and tsc", [HERE / "javascript.sh", folder, *names])]


def jobs_format(kinds: dict[str, list[str]]) -> list[Job]:
    # long_lines() tells of E501; in the others formatters and flake8 disagree.
    flake8: Command = ["flake8", "--isolated", "--ignore=E203,E501,W503,W504"]
    gofmt = 'changes=$(gofmt -d "$@") && echo "$changes" && [ -z "$changes" ]'
    return [
        Job("flake8", [*flake8, *kinds["python"]]),
        Job("clang-format", ["clang-format-22", "--dry-run", "--Werror", *kinds["c"]]),
        Job("shellcheck", ["shellcheck", *kinds["shell"]]),
        Job("gofmt", ["sh", "-c", gofmt, "sh", *kinds["go"]]),
    ]


# The longest single jobs come first, so that no processor is idle at the end.
JOBS = {
    "go": jobs_go,
    "javascript": jobs_javascript,
    "c": jobs_c,
    "python": jobs_python,
}


def long_lines(name: str, text: str) -> list[int]:
    """The numbers of lines above LINE_MAX. On a page, rows of tables and commands may be longer."""
    found = []
    page, fenced = name.endswith(".md"), False
    for number, line in enumerate(text.splitlines(), 1):
        if page and line.lstrip().startswith("```"):
            fenced = not fenced
        free = page and (fenced or line.startswith("    ") or line.lstrip().startswith("|"))
        if len(line) > LINE_MAX and not free:
            found.append(number)
    return found


def run(job: Job) -> tuple[Job, str, float]:
    """What the tool finds, "" for nothing."""
    begin = time.monotonic()
    for command in filter(None, [job.command, job.confirmation]):
        done = subprocess.run(command, cwd=job.folder, capture_output=True, text=True, check=False)
        if done.returncode == 0:
            break
    output = (done.stdout + done.stderr).strip() or f"ended with {done.returncode}"
    return job, output if done.returncode else "", time.monotonic() - begin


def chosen() -> dict[str, list[str]]:
    kinds = defaultdict(list)
    older = set(files.older())
    for name in files.present():
        kind = files.kind(name)
        if kind and name not in older:
            kinds[kind].append(name)
    return kinds


def main() -> int:
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["deep"]):
        sys.exit(__doc__)
    kinds = chosen()
    options = Options(Path(sys.argv[1]).resolve(), deep=sys.argv[2:] == ["deep"])
    failed = 0
    names = [name for inside in kinds.values() for name in inside]
    for name in names:
        lines = long_lines(name, (files.TOP / name).read_text(encoding="utf-8"))
        if lines:
            print(f"{name}: above {LINE_MAX} characters: {', '.join(map(str, lines))}")
            failed += 1
    jobs = jobs_format(kinds)
    if sys.argv[1] != "format":
        jobs += [job for kind in JOBS if kind in kinds for job in JOBS[kind](kinds[kind], options)]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for job, output, seconds in pool.map(run, jobs):
            print(f"{job.name}: {output or 'ok'} ({seconds:.1f} s)", flush=True)
            failed += bool(output)
    print(f"{len(names)} files, {failed} complaints")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
