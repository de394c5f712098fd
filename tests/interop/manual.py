"""Reads commands and settings from the manual, so that tests run what its readers run."""

import pathlib
import re
import textwrap

from pages import Step, transcript_steps

DOCS = pathlib.Path(__file__).parents[2] / "docs"


def page_steps(heading: str, page: str) -> list[Step]:
    """The blocks below a heading. That of a transcript has its commands, and what they print."""
    text = "\n" + (DOCS / page).read_text(encoding="utf-8")
    section = text.split(f"\n{heading}\n")[1].split("\n#")[0]
    blocks = []
    for language, indented in re.findall(r"^ *```(\w+)\n(.*?)^ *```$", section, re.M | re.S):
        block = textwrap.dedent(indented)
        steps = transcript_steps(block) if language == "console" else [Step([], block)]
        blocks.append(Step([], "".join(step.command for step in steps),
                           "".join(step.shown for step in steps)))
    return blocks


def page_blocks(heading: str, page: str) -> list[str]:
    return [step.command for step in page_steps(heading, page)]
