"""What a row of the benchmarks consists of. rows.py has the rows themselves."""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

Plan = dict[str, Any]  # the arguments of a row's function

# The end of a figure's name gives its unit. More is better for a rate, and less for all others.
UNITS = {"rate": "/s", "wake_ups": "/s", "_us": "us", "_s": "s", "_kb": "kB", "_mb": "MB",
         "_mib": "MiB", "_gb": "GB", "_percent": "%", "_mb_per_hour": "MB/h"}


class Line(NamedTuple):
    """One figure of a row. The title may name parts of the plan, as in "{count:,} Pods".

    The goals `must` and `aim` are ratios to what the row is compared with, or are `absolute` values
    in the figure's unit. 0 means no goal."""

    figure: str
    title: str
    must: float = 0
    aim: float = 0
    absolute: bool = False

    @property
    def unit(self) -> str:
        return next((unit for end, unit in UNITS.items() if self.figure.endswith(end)), "")

    def loss(self, own: float, other: float) -> float:
        """How many times worse `own` is than `other`. Below 1, it is better."""
        cost, other_cost = (other, own) if self.figure.endswith("rate") else (own, other)
        return cost / other_cost if other_cost else math.inf if cost else 1

    def verdict(self, own: float, other: float | None) -> str:
        """The highest goal that is reached."""
        unit = 1 if self.absolute else other
        if unit is None:
            return "-"
        for name, goal in (("aim", self.aim), ("must", self.must)):
            if goal and self.loss(own, goal * unit) <= 1:
                return name
        return "**no**" if self.must else "-"


class Row(NamedTuple):
    """`function(trial, **plan)` measures one round on one store, and returns the lines' figures."""

    name: str
    function: Callable[..., dict[str, float]]
    plan: Plan
    lines: list[Line]
    etcd: bool = True  # whether it also runs on etcd
    threads: bool = False  # whether Drax with `--actors threads` is compared with etcd too
    base: Plan | None = None  # if set, it also runs on Drax with these changes, for comparison
    rival: str = ""  # if set, it also runs on this embedded database, which it gets as `store`
    rounds: int = 3
    limit_s: int = 900  # for one round on one store, in addition to the durations in the plan


def is_duration(name: str) -> bool:
    return name == "seconds" or name.endswith("_s")


def scaled(plan: Plan, scale: float) -> Plan:
    """Multiplies the amounts of data. Durations shrink for a quick trial, but do not grow."""
    amounts = {name: math.ceil(plan[name] * scale) for name in plan.keys() & {"count", "keys"}}
    return plan | amounts | {name: plan[name] * min(1, scale) for name in filter(is_duration, plan)}
