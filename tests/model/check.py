#!/usr/bin/python3
"""Checks recovery.pml with Spin: the rules hold, and each rule is needed. Needs spin and cc."""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

MODEL = Path(__file__).with_name("recovery.pml")
# The switches of the model, and whether an assertion must fail with them.
RUNS: list[tuple[list[str], bool]] = [
    ([], False),
    (["GIVE_UP"], False),
    (["UNNOTICED"], True),
    (["FULL_VOTES"], True),
    (["NO_LEARNERS"], True),
    (["NO_LEAVERS"], True),
    (["FAST_RESTART"], True),
    (["GIVE_UP", "NO_TERM_SKIP"], True),
    (["GIVE_UP", "NO_FORK_CHECK"], True),
]


def search(switches: list[str]) -> str:
    """The output of an exhaustive search."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(MODEL, folder)
        commands = [
            ["spin", *(f"-D{name}" for name in switches), "-a", MODEL.name],
            ["cc", "-O2", "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=4096", "-o", "pan", "pan.c"],
            ["./pan", "-n", "-w25"],
        ]
        for command in commands:
            done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True,
                                  check=True)
    return done.stdout


def main() -> int:
    wrong = 0
    for switches, must_fail in RUNS:
        output = search(switches)
        fails = "pan:1: assertion violated" in output
        holds = "errors: 0" in output and not re.search("not completed|too small", output)
        states = re.search(r"(\S+) states, stored", output)
        right = fails if must_fail else holds
        print(f"{'ok' if right else 'WRONG'}: {' '.join(switches) or 'all rules'}: "
              f"{'fails' if fails else 'holds' if holds else 'incomplete'}, "
              f"{states[1] if states else 0} states", flush=True)
        if not right:
            print(output)
        wrong += not right
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
