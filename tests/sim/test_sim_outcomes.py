"""test_sim_outcomes.py SIMULATOR SOURCE: the manual admits each outcome that is accepted."""

import subprocess
import sys
from pathlib import Path


def main(program: str, source: str) -> None:
    table = subprocess.run([program, "--outcomes"], capture_output=True, text=True, check=True)
    rows = [line.split("\t") for line in table.stdout.splitlines()]
    assert rows
    for name, page, sentence, reason in rows:
        text = " ".join(Path(source, page).read_text(encoding="utf-8").split())
        assert sentence in text, f"{page} no longer admits {name}: {sentence}"
        assert reason.endswith("."), f"{name} has no reason"


if __name__ == "__main__":
    main(*sys.argv[1:])
