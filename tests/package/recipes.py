"""Runs the transcripts of a page of the manual on virtual machines.

tests/docs runs the same transcripts with a simulated systemd, as one user and in plain directories.
Here they meet the real units, the service user and mounted data directories.
"""

import re
import time

from machine import PATIENCE_S, Machine
from pages import Ids, Step, page_blocks, transcript_steps
from root import TOP

# Commands that only look at a cluster that may still be settling. An operator would repeat them.
REPEATABLE = re.compile(r"journalctl|drax-cli (-o table status|member list)")
# Leaves a machine as it was before the packages were installed, except for its mounts.
LOSE_MACHINE = """systemctl kill -s KILL drax; systemctl stop drax
dpkg --purge drax-server; rm -rf /etc/drax"""


def step_run(step: Step, machines: list[Machine], ids: Ids) -> str:
    """Runs a command on the machines that its prompt names, and returns what they printed."""
    chosen = [machines[int(name[1]) - 1] for name in step.machines]
    command = ids.given(step.command).replace("lose-machine", LOSE_MACHINE)
    if REPEATABLE.match(command):
        command = f"{command.strip()} || true"
    for machine in chosen:  # through a pipe, because drax-cli prints more on a terminal
        machine.begin(f"set -o pipefail; (\n{command}\n) 2>&1 | cat")
    return "".join(machine.end() for machine in chosen)


def step_check(step: Step, machines: list[Machine], ids: Ids) -> None:
    # A call that begins while its node restarts takes all of PATIENCE_S, and then fails.
    deadline = time.monotonic() + (2 * PATIENCE_S if REPEATABLE.match(step.command) else 0)
    known = dict(ids.present)
    while not ids.output_matches(step.command, step.shown, said := step_run(step, machines, ids)):
        assert time.monotonic() < deadline, f"{step.command}prints\n{said}\nand not\n{step.shown}"
        ids.present = dict(known)
        time.sleep(1)


def section_text(name: str, heading: str) -> str:
    text = (TOP / "docs" / name).read_text(encoding="utf-8")
    return text.split(f"\n## {heading}\n")[1].split("\n## ")[0]


def section_steps(name: str, heading: str) -> list[Step]:
    """The commands that the reader sees below a heading."""
    blocks = page_blocks(section_text(name, heading))
    shown = [block.text for block in blocks if block.language == "console"]
    return transcript_steps("".join(shown))


def page_run(name: str, machines: list[Machine], then: str = "") -> None:
    """`then` is text of another page, which continues with the same members and their ids."""
    ids = Ids()
    for block in page_blocks((TOP / "docs" / name).read_text(encoding="utf-8") + then):
        for step in transcript_steps(block.commands or ""):
            step_run(step, machines, ids)
        if block.language == "console":
            for step in transcript_steps(block.text):
                step_check(step, machines, ids)
