"""Renders results as Markdown: for the terminal, for docs/PERFORMANCE.md and for README.md.

A figure that was not measured is left out.
"""

import math
import re
import textwrap
from collections import defaultdict
from collections.abc import Callable
from typing import NamedTuple

from methods import GENERAL, METHODS
from published import CHOICES, COMPARED_ROWS, PUBLISHED, SECTIONS, Choice
from results import TOP, Record, Results
from row import Line
from rows import ROWS

PAGE, README = TOP / "docs/PERFORMANCE.md", TOP / "README.md"
# A ratio is to the first of these that a row has.
COMPARED = ("base", "recorded", "etcd", "SQLite", "dqlite", "NATS", "Redis")
TOLERATED = 0.03  # when two builds are compared
EQUAL_WITHIN = 1.1  # two stores, in the manual
THOUSANDS = {"us": (1000, "ms"), "/s": (10_000, "k/s")}  # the larger unit, and where it begins


class Entry(NamedTuple):
    """A line with its figures: [least, median, most] for each store."""

    row: str
    line: Line
    title: str
    stores: dict[str, list[float]]

    @property
    def own(self) -> float:
        return self.stores["drax"][1]

    @property
    def rival(self) -> str:
        """The store that Drax is compared with, or ""."""
        return next((name for name in COMPARED if name in self.stores), "")

    @property
    def other(self) -> float | None:
        """The rival's median."""
        return self.stores[self.rival][1] if self.rival else None

    def loss(self) -> float:
        return 1 if self.other is None else self.line.loss(self.own, self.other)

    def regressed(self) -> bool:
        """Worse than `base` by more than 3%, and by more than the rounds of `base` differ."""
        least, median, most = self.stores["base"]
        return self.loss() > 1 and abs(self.own - median) > max(TOLERATED * median, most - least)

    def winner(self) -> str:
        loss = self.loss()
        factor = max(loss, 1 / loss) if loss else math.inf
        if factor < EQUAL_WITHIN:
            return "about equal"
        return f"{self.rival if loss > 1 else 'Drax'}, {factor:.{0 if factor >= 10 else 1}f}x"

    def medians(self) -> "Entry":
        return self._replace(stores={name: [each[1]] * 3 for name, each in self.stores.items()})

    def cell(self, store: str) -> str:
        if store not in self.stores:
            return "-"
        values, unit = self.stores[store], self.line.unit
        if unit in THOUSANDS and values[1] >= THOUSANDS[unit][0]:
            values, unit = [value / 1000 for value in values], THOUSANDS[unit][1]
        least, median, most = (digits(value) if unit else f"{value:g}" for value in values)
        text = median + unit if unit.endswith("/s") else f"{median} {unit}".strip()
        return text if least == most else f"{text} ({least} to {most})"

    def ratio_text(self, store: str = "drax") -> str:
        """In bold if the other store does better."""
        if self.other is None or store not in self.stores:
            return "-"
        own = self.stores[store][1]
        if self.other:
            text = "<0.01x" if 0 < own / self.other < 0.005 else f"{own / self.other:.2f}x"
        else:
            text = "more" if own else "-"
        return f"**{text}**" if self.line.loss(own, self.other) > 1 else text

    def goal(self, value: float) -> str:
        unit = f" {self.line.unit}" if self.line.absolute else "x"
        return f"{value:g}{unit}" if value else "-"


Columns = dict[str, Callable[[Entry], str]]
RATIO: Columns = {
    "ratio": Entry.ratio_text,
    "ratio with threads": lambda entry: entry.ratio_text("threads"),
}
GOALS: Columns = {
    "must": lambda entry: entry.goal(entry.line.must),
    "aim": lambda entry: entry.goal(entry.line.aim),
    "reached": lambda entry: entry.line.verdict(entry.own, entry.other),
}
REGRESSION: Columns = {"verdict": lambda entry: "WORSE" if entry.regressed() else "ok"}
ALONE: Columns = {"Drax": lambda entry: entry.cell("drax")}
BOTH: Columns = ALONE | {"the other store": lambda entry: entry.cell(entry.rival)}


def digits(value: float) -> str:
    return f"{value:.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def paragraph(text: str) -> str:
    """Never breaks a line inside a link."""
    text = re.sub(r"\[.*?\]", lambda link: link[0].replace(" ", "\0"), " ".join(text.split()))
    text = textwrap.fill(text, 100, break_long_words=False, break_on_hyphens=False)
    return text.replace("\0", " ")


def chosen(results: Results, names: list[str]) -> Results:
    return {name: results[name] for name in names if name in results}


def entries(results: Results) -> list[Entry]:
    found = []
    for name, record in results.items():
        for line in ROWS[name].lines:
            stores = {store: figures[line.figure] for store, figures in record["figures"].items()
                      if line.figure in figures}
            if "drax" in stores:
                found.append(Entry(name, line, line.title.format(**record["plan"]), stores))
    return found


def markdown(rows: list[list[str]]) -> str:
    head, *body = (f"| {' | '.join(cells)} |" for cells in rows)
    return "\n".join([head, "|---" * len(rows[0]) + "|", *body])


def table(shown: list[Entry], columns: Columns) -> str:
    """`columns` follow those of the stores. An empty one is left out."""
    stores = list(dict.fromkeys(store for entry in shown for store in entry.stores))
    columns = {head: cell for head, cell in columns.items() if set(map(cell, shown)) != {"-"}}
    rows = [["work", *stores, *columns]]
    rows += [[entry.title, *map(entry.cell, stores), *(cell(entry) for cell in columns.values())]
             for entry in shown]
    return markdown(rows)


def listed(names: list[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def compared_store(record: Record) -> str:
    """The name and version of the other store in a row, or ""."""
    return f"etcd {record['etcd']}" if record["etcd"] else record.get("rival", "")


def caption(results: Results) -> str:
    """Where the figures come from, and which requests failed."""
    origins, remarks = defaultdict(list), []
    for name, record in results.items():
        rounds = "One round" if record["rounds"] == 1 else f"{record['rounds']} rounds"
        origins[f"{rounds} of commit {record['commit']} on {record['machine']}"].append(name)
        remarks += [f"In `{name}`, {count} requests to {store} failed."
                    for store, count in record["failed"].items() if count]
    sentences = [f"{listed(names)}: {origin}." if len(origins) > 1 else f"{origin}."
                 for origin, names in origins.items()]
    if others := dict.fromkeys(filter(None, map(compared_store, results.values()))):
        sentences.append(f"Compared with {', '.join(others)}; newer releases were not measured.")
    return paragraph(" ".join([*sentences, *remarks]))


def methods(results: Results) -> list[str]:
    """A paragraph for each row, without the texts that an earlier row has had."""
    found, left = [], METHODS
    for name, record in results.items():
        own = [method for method in left if name in method.rows.split()]
        left = [method for method in left if method not in own]
        if own:
            text = " ".join(method.text for method in own).format(**record["plan"])
            found.append(paragraph(f"`{name}`: {text}"))
    return found


def choices(results: Results, wanted: list[Choice]) -> list[Entry]:
    found = {(entry.row, entry.line.figure): entry
             for entry in entries(chosen(results, COMPARED_ROWS))}
    return [found[key]._replace(title=choice.title)
            for choice in wanted if (key := (choice.row, choice.figure)) in found]


def manual_table(shown: list[Entry], columns: Columns) -> str:
    body = [[entry.title, *(cell(entry) for cell in columns.values())] for entry in shown]
    return markdown([["work", *columns], *body])


def replaced(text: str, pattern: str, parts: list[str]) -> str:
    text, count = re.subn(pattern, lambda _: "\n\n".join([*parts, ""]), text, 1, re.M | re.S)
    assert count, f"the page has no part that matches {pattern}"
    return text


def page(results: Results) -> str:
    """PERFORMANCE.md, with a new text from its first table up to "Slower on purpose"."""
    parts = [manual_table(choices(results, CHOICES), BOTH | {"who does better": Entry.winner}),
             caption(chosen(results, PUBLISHED)),
             "## Method", paragraph(GENERAL), *methods(chosen(results, COMPARED_ROWS))]
    for heading, names in SECTIONS.items():
        own = chosen(results, names)
        parts += [f"## {heading}", manual_table(entries(own), ALONE), *methods(own)]
    return replaced(PAGE.read_text(encoding="utf-8"), r"^\| work \|.*?(?=^## Slower on)", parts)


def readme(results: Results) -> str:
    """README.md, with a new table and a new paragraph under it."""
    shown = choices(results, [choice for choice in CHOICES if choice.in_readme])
    parts = [manual_table([entry.medians() for entry in shown], BOTH),
             caption(chosen(results, [entry.row for entry in shown]))]
    return replaced(README.read_text(encoding="utf-8"), r"^\| work \|.*?\n\n.*?\n\n", parts)
