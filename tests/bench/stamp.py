"""When, where and with which programs figures were measured. Each table of the page says that."""

import datetime
import os
import platform
import subprocess
import textwrap
from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

Stamp = Mapping[str, Any]  # has the keys that `now` returns


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as cpuinfo:
        models = (line.split(":")[1].strip() for line in cpuinfo if line.startswith("model name"))
        model = next(models, platform.machine())
    kernel = platform.release().partition("-")[0]
    return f"{os.cpu_count()} CPUs ({model}), {platform.system()} {kernel}"


def commit() -> str:
    """The commit of the checkout that holds the build. Changes to the files that the benchmarks
    write do not count."""
    git = ["git", "--no-optional-locks", "-C", os.environ.get("DRAX_BIN", ".")]
    changed = ["status", "--porcelain", "-uno", "--", ":/"]
    changed += [f":/!{path}" for path in ("docs", "README.md", "tests/bench/guard.json")]
    try:
        head = subprocess.check_output([*git, "rev-parse", "--short=8", "HEAD"], text=True).strip()
        return head + (" (modified)" if subprocess.check_output([*git, *changed]) else "")
    except (OSError, subprocess.CalledProcessError):
        return "(unknown)"


def now(peers: Iterable[str] = ()) -> dict[str, str]:
    """`peers` are the other stores with their versions, such as "etcd 3.5.30"."""
    date = str(datetime.date.today())
    return {"date": date, "machine": machine(), "commit": commit(), "peers": ", ".join(peers)}


def caption(rows: Mapping[str, Stamp], peers: bool = True, start: str = "Measured") -> str:
    """A sentence about most rows of a table, and one for each group of rows that differs from them.
    `peers` is False for a table that shows only Drax."""
    groups = defaultdict(list)
    for name, stamp in rows.items():
        against = f"against {stamp['peers']}" if peers and stamp["peers"] else ""
        where = f"on {stamp['date']} on {stamp['machine']}"
        groups[f"with Drax commit {stamp['commit']}", against, where].append(f"`{name}`")
    most, *others = sorted(groups, key=lambda facts: -len(groups[facts]))
    sentences = [f"{start} {' '.join(filter(None, most))}."]
    for facts in others:
        *names, last = groups[facts]
        subject = f"rows {', '.join(names)} and {last} were" if names else f"row {last} was"
        differences = (fact or "alone" for fact in facts if fact not in most)
        sentences.append(f"The {subject} measured {' '.join(differences)}.")
    return textwrap.fill(" ".join(sentences), 100, break_on_hyphens=False)
