"""Files of results. docs/performance.json has the recorded ones, and a run saves its own in build/.

A file maps the name of a row to a record:

    commit, date, machine, etcd    where the figures come from; `etcd` is a version or ""
    rival                          optional: the name and version of an embedded database
    plan, rounds                   the arguments of the row's function, and how often it ran
    figures                        {store: {figure: [least, median, most]}}
    failed                         {store: the number of requests that failed}
    samples                        only in build/: each round's figures, to resume the run
"""

import datetime
import json
import os
import platform
import re
import statistics
import subprocess
from pathlib import Path
from typing import Any

from harness import BIN
from row import Row
from tools import Figures

Record = dict[str, Any]
Results = dict[str, Record]

TOP = Path(__file__).resolve().parents[2]
RECORDED = TOP / "docs/performance.json"


def read(path: Path) -> Results:
    return json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}


def update(path: Path, found: Results) -> None:
    """Keeps the other rows. An interruption leaves the old file or the new one."""
    text = json.dumps(read(path) | found, indent=1)
    text = re.sub(r"\[\n[^][{}]*\]", lambda short: json.dumps(json.loads(short[0])), text)
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(path.name + ".new")
    new.write_text(text + "\n", encoding="utf-8")
    new.replace(path)


def summary(row: Row, samples: list[dict[str, Figures]]) -> Record:
    """The part of a record that follows from the rounds."""
    figures: dict[str, dict[str, list[float]]] = {store: {} for store in samples[0]}
    for store, own in figures.items():
        for line in row.lines:
            values = [each[store][line.figure] for each in samples if line.figure in each[store]]
            if values:
                spread = min(values), statistics.median(values), max(values)
                own[line.figure] = [round(value, 4) for value in spread]
    failed = {store: sum(each[store].get("failed", 0) for each in samples) for store in figures}
    return {"date": str(datetime.date.today()), "rounds": len(samples), "figures": figures,
            "failed": failed, "samples": samples}


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as cpuinfo:
        models = (line.split(":")[1].strip() for line in cpuinfo if line.startswith("model name"))
        model = next(models, platform.machine())
    kernel = platform.release().partition("-")[0]
    return f"{os.cpu_count()} CPUs ({model}), {platform.system()} {kernel}"


def commit() -> str:
    """The commit of the checkout that holds the build. Changes to the files that the benchmarks
    write do not count."""
    git = ["git", "--no-optional-locks", "-C", BIN]
    changed = ["status", "--porcelain", "-uno", "--", ":/"]
    changed += [f":/!{path}" for path in ("docs", "README.md")]
    try:
        head = subprocess.check_output([*git, "rev-parse", "--short=8", "HEAD"], text=True).strip()
        return head + (" (modified)" if subprocess.check_output([*git, *changed]) else "")
    except (OSError, subprocess.CalledProcessError):
        return "(unknown)"


def is_commit(text: str) -> bool:
    """Whether a result of commit() names the code that was measured."""
    return bool(re.fullmatch("[0-9a-f]+", text))
