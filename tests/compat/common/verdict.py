"""Collects the results of the check of one release, and prints its last line."""

import ast
import pathlib
import subprocess
import sys
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

from nodes import YEARS_10, Node, NotTried, turn_take, wait

WRONG: list[str] = []
TRIED: list[str] = []


def expect(what: str, right: object, found: object = "") -> None:
    TRIED.append(what)
    if not right:
        WRONG.append(what)
        print(f"wrong: {what}: {str(found)[:400]}", flush=True)


def fits(then: Any, now: Any, name: str = "") -> bool:
    """Maps may have got fields, and times to live may have run for a day."""
    if isinstance(then, dict):
        return isinstance(now, dict) and all(
            field in now and fits(then[field], now[field], field) for field in then
        )
    if isinstance(then, list):
        return isinstance(now, list) and len(then) == len(now) and all(map(fits, then, now))
    return (
        isinstance(now, int) and then - 86400000 < now <= YEARS_10 + 10000
        if name == "ttl_ms"
        else then == now
    )


def judge(
    release: str,
    archive: pathlib.Path,
    data_check: Callable[[Any], list[Node]],
    surface_check: Callable[[list[Node]], None],
) -> NoReturn:
    """Unpacks the archive and runs both checks. `data_check` gets the recorded answers, and
    returns a running cluster."""
    try:
        wait("the end of another check", turn_take, 600)
        unpack = "tar", "xzSpf", str(archive), "--no-same-owner", "--strip-components=1"
        subprocess.run(unpack, check=True)
        nodes = data_check(ast.literal_eval(pathlib.Path("expected.txt").read_text()))
        data = len(TRIED)
        surface_check(nodes)
    except Exception as error:  # whatever it is, there is one last line
        if not isinstance(error, NotTried):
            traceback.print_exc(file=sys.stdout)
        print(f"FAILS: the check could not go on: {error}")
        sys.exit(1)
    count = f"{data} checks of the data of {release}, and {len(TRIED) - data} items of its surface"
    print(f"FAILS: {len(WRONG)} of {count}; the first: {WRONG[0]}" if WRONG else f"ok: {count}")
    sys.exit(1 if WRONG else 0)
