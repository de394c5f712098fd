"""Renders results as Markdown: for the terminal, for docs/PERFORMANCE.md and for README.md.

A figure that was not measured is left out, and so is a section without figures.
"""

import re
import textwrap
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import NamedTuple

from results import TOP, Record, Results
from row import Line
from rows import ROWS
from sections import HEADLINES, PUBLISHED, SECTIONS

PAGE, README = TOP / "docs/PERFORMANCE.md", TOP / "README.md"
# A ratio is to the first of these that a row has.
COMPARED = ("base", "recorded", "etcd", "SQLite", "dqlite", "NATS", "Redis")
TOLERATED = 0.03  # when two builds are compared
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
    def other(self) -> float | None:
        """The median that Drax is compared with."""
        names = [name for name in COMPARED if name in self.stores]
        return self.stores[names[0]][1] if names else None

    def loss(self) -> float:
        return 1 if self.other is None else self.line.loss(self.own, self.other)

    def regressed(self) -> bool:
        """Worse than `base` by more than 3%, and by more than the rounds of `base` differ."""
        least, median, most = self.stores["base"]
        return self.loss() > 1 and abs(self.own - median) > max(TOLERATED * median, most - least)

    def headline(self) -> "Entry":
        """With its title in the README, only the medians, and only for default settings."""
        medians = {store: [figures[1]] * 3 for store, figures in self.stores.items()
                   if store != "threads"}
        return self._replace(title=HEADLINES[self.row, self.line.figure], stores=medians)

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


def digits(value: float) -> str:
    return f"{value:.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def paragraph(text: str, indent: str = "") -> str:
    """Never breaks a line inside a link."""
    text = re.sub(r"\[.*?\]", lambda link: link[0].replace(" ", "\0"), " ".join(text.split()))
    text = textwrap.fill(text, 100, subsequent_indent=indent, break_long_words=False,
                         break_on_hyphens=False)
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


def table(shown: list[Entry], columns: Columns, corner: str = "work") -> str:
    """`columns` follow those of the stores. An empty one is left out."""
    stores = list(dict.fromkeys(store for entry in shown for store in entry.stores))
    columns = {head: cell for head, cell in columns.items() if set(map(cell, shown)) != {"-"}}
    rows = [[corner, *stores, *columns]]
    rows += [[entry.title, *map(entry.cell, stores), *(cell(entry) for cell in columns.values())]
             for entry in shown]
    return markdown(rows)


def grid(shown: list[Entry], corner: str) -> str:
    """A table of Drax's figures, whose titles have the form "ROW with COLUMN"."""
    cells: dict[str, dict[str, str]] = defaultdict(dict)
    for entry in shown:
        row, _, column = entry.title.partition(" with ")
        cells[row][column] = entry.cell("drax")
    columns = list(dict.fromkeys(column for own in cells.values() for column in own))
    body = [[row, *(own.get(column, "-") for column in columns)] for row, own in cells.items()]
    return markdown([[corner, *columns], *body])


def abridged(shown: list[Entry]) -> Iterator[Entry]:
    """Of adjacent titles "WORKLOAD: FIGURE", only the first names the workload."""
    previous = ""
    for entry in shown:
        workload, _, figure = entry.title.partition(": ")
        yield entry._replace(title=f"... {figure}") if figure and workload == previous else entry
        previous = workload


def listed(names: list[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def compared_store(record: Record) -> str:
    """The name and version of the other store in a row, or ""."""
    return f"etcd {record['etcd']}" if record["etcd"] else record.get("rival", "")


def caption(results: Results) -> str:
    """The hardware and the other store of a table, and which requests failed."""
    origins, remarks = defaultdict(list), []
    for name, record in results.items():
        rounds = "One round" if record["rounds"] == 1 else f"{record['rounds']} rounds"
        other = compared_store(record)
        against = f", against {other}" if other else ""
        origins[f"{rounds} on {record['machine']}{against}"].append(name)
        remarks.append(record.get("note", ""))
        remarks += [f"In `{name}`, {count} requests to {store} failed."
                    for store, count in record["failed"].items() if count]
    sentences = [f"{listed(names)}: {origin}." if len(origins) > 1 else f"{origin}."
                 for origin, names in origins.items()]
    return paragraph(" ".join([*sentences, *remarks]))


def replaced(text: str, pattern: str, parts: list[str]) -> str:
    text, count = re.subn(pattern, lambda _: "\n\n".join([*parts, ""]), text, 1, re.M | re.S)
    assert count, f"the page has no part that matches {pattern}"
    return text


def page(results: Results) -> str:
    """PERFORMANCE.md, with new sections before "Method"."""
    parts = []
    for section in SECTIONS:
        if own := chosen(results, section.rows):
            text = paragraph(section.text.format(**next(iter(own.values()))["plan"]))
            heading = f"{'#' * section.level} {section.heading}"
            shown, corner = entries(own), f"work ({listed(list(own))})"
            figures = (grid(shown, corner) if section.grid
                       else table(list(abridged(shown)), RATIO, corner))
            parts += [heading, text, figures, caption(own)]
    return replaced(PAGE.read_text(encoding="utf-8"), r"^##+ .*?(?=^## Method)", parts)


def readme(results: Results) -> str:
    """README.md, with a new table and a new paragraph under it."""
    found = {(entry.row, entry.line.figure): entry for entry in entries(chosen(results, PUBLISHED))}
    shown = [found[key].headline() for key in HEADLINES if key in found]
    others = " and ".join(sorted({compared_store(results[entry.row]) for entry in shown}))
    parts = [table(shown, {}), f"Drax is compared with {others}. Newer releases were not measured."]
    return replaced(README.read_text(encoding="utf-8"), r"^\| work \|.*?\n\n.*?\n\n", parts)
