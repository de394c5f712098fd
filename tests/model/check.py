#!/usr/bin/python3
"""Checks the models with Spin: the rules hold, and each rule is needed. Needs spin and cc.

Arguments select models by name."""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

# For each model its switches, and whether an assertion must fail with them.
RUNS: dict[str, list[tuple[list[str], bool]]] = {
    "recovery": [
        ([], False),
        (["GIVE_UP"], False),
        (["UNNOTICED"], True),
        (["FULL_VOTES"], True),
        (["NO_LEARNERS"], True),
        (["NO_LEAVERS"], True),
        (["FAST_RESTART"], True),
        (["GIVE_UP", "NO_TERM_SKIP"], True),
        (["GIVE_UP", "NO_FORK_CHECK"], True),
    ],
    "copies": [
        ([], False),
        (["FULL_ACKS"], True),
        (["FULL_VOTES"], True),
        (["NO_TICKET"], True),
        (["ANY_TICKET"], True),
        (["NO_MARKS"], True),
    ],
}


def search(model: Path, switches: list[str]) -> str:
    """The output of an exhaustive search."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(model, folder)
        commands = [
            ["spin", *(f"-D{name}" for name in switches), "-a", model.name],
            ["cc", "-O2", "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=4096", "-o", "pan", "pan.c"],
            ["./pan", "-n", "-w25"],
        ]
        for command in commands:
            done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True,
                                  check=True)
    return done.stdout


def is_right(name: str, switches: list[str], must_fail: bool) -> bool:
    """Runs one search, and prints its result."""
    output = search(Path(__file__).with_name(f"{name}.pml"), switches)
    fails = "pan:1: assertion violated" in output
    holds = "errors: 0" in output and not re.search("not completed|too small", output)
    states = re.search(r"(\S+) states, stored", output)
    right = fails if must_fail else holds
    print(f"{'ok' if right else 'WRONG'}: {name}: {' '.join(switches) or 'all rules'}: "
          f"{'fails' if fails else 'holds' if holds else 'incomplete'}, "
          f"{states[1] if states else 0} states", flush=True)
    if not right:
        print(output)
    return right


def main() -> int:
    results = [is_right(name, *run) for name in sys.argv[1:] or RUNS for run in RUNS[name]]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
