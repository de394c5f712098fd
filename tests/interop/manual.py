"""Reads commands and settings from the manual, so that tests run what its readers run."""

import pathlib
import re
import textwrap

DOCS = pathlib.Path(__file__).parents[2] / "docs"


def page_blocks(heading: str, page: str = "MIGRATING.md") -> list[str]:
    text = "\n" + (DOCS / page).read_text(encoding="utf-8")
    section = text.split(f"\n{heading}\n")[1].split("\n#")[0]
    return list(map(textwrap.dedent, re.findall(r"^ *```\w+\n(.*?)^ *```$", section, re.M | re.S)))
