"""Builds and runs the Go tests of other projects, whose helpers are changed to use Drax."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

from harness import environment


def tests_build(program: Path, package: str, overlay: dict[Path, str], gopath: Path,
                go: str = "go") -> None:
    """Compiles the package's tests into `program`. `overlay` has new contents for source files."""
    folder, replacements = program.parent, {}
    folder.mkdir(parents=True, exist_ok=True)
    for source, text in overlay.items():
        (folder / source.name).write_text(text, encoding="utf-8")
        replacements[str(source)] = str(folder / source.name)
    (folder / "overlay.json").write_text(json.dumps({"Replace": replacements}), encoding="utf-8")
    variables = {"GO111MODULE": "off", "GOPATH": str(gopath), "GOFLAGS": "", "GOTOOLCHAIN": "local"}
    subprocess.run([go, "test", "-vet=off", "-overlay", "overlay.json", "-c", "-o", program.name,
                    package], check=True, cwd=folder, env=environment(variables))


def test_run(program: Path, name: str, folder: str, timeout_s: int,
             answer: Callable[[str], str | None]) -> list[str]:
    """Runs one test, and returns its output. The test can read what `answer` says to each line."""
    lines = []
    argv = [str(program), "-test.v", f"-test.run=^{name}$", f"-test.timeout={timeout_s}s"]
    env = environment({"TMPDIR": folder, "no_proxy": "*"})
    with subprocess.Popen(argv, cwd=folder, env=env, text=True, errors="replace",
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        assert process.stdin and process.stdout
        for line in process.stdout:
            lines.append(line)
            if reply := answer(line):
                print(reply, file=process.stdin, flush=True)
    return lines


def failure(name: str, lines: list[str]) -> str:
    """The lines of a test's output that explain its failure, or "" if it has passed."""
    if any(line.startswith(f"--- PASS: {name} ") for line in lines):
        return ""
    marks = "_test.go:", "_tests.go:"
    reasons = [line for line in lines if line.startswith("panic") or any(m in line for m in marks)]
    return "".join(reasons[:5] or lines[-5:]) or "no output"
