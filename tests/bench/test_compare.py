"""The comparison with other stores: its goals, its document, and each kind of row once, small and with Drax alone."""

import contextlib
import dataclasses
import json
import pathlib
import unittest
import unittest.mock
import xml.etree.ElementTree

import compare
import kernel
import load
import readme
import report
import storage_report
from against import judged
from etcd_api import DraxEtcdApi
from measure import Measure
from plot import plot_svg
from rows import ROWS, Line
from store import Drax, NotMeasured

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
SMALL = {"large": {"keys": 20}, "watch": {"rate": 1000, "watchers": 5, "connections": 2}, "idle": {"what": "watches", "count": 400},
         "servers": {"count": 1}, "million": {"keys": 1000}, "keys": {"keys": 1000},
         "tree": {"keys": 1000}, "steady": {"rate": 200, "seconds": 0.5}, "catch_up": {"keys": 100, "rate": 50}}
ONE_HOST = [row for row in ROWS if not row.apart]
SHORT = {"FAILOVERS": 1, "RESTARTS": 1, "WARM_S": 0.1, "SMALL_KEYS": 500}
SETTING = {"date": "2000-01-01", "machine": "none", "rounds": 1, "seconds": 1, "keys": 1, "peers": "none",
           "commit": "none"}


def setUpModule():
    kernel.require("network-namespaces", kernel.network_enter)


def made_up(row):
    """Figures of a row in which all are one, and so are all ratios."""
    own = {line.figure: 1 for line in row.lines} | {"rate": 1, "p50_us": 1, "p99_us": 1, "cpu_us": 1, "client_us": 1, "took_s": 1, "disk_mb": 1, "memory_mb": 1}
    figures = {**own, **{name + "_spread": [1, 1] for name in own}}
    names = ("drax", "base") if "base" in row.lines[0].must else ("drax", "threads", "etcd", "zookeeper")
    return {**SETTING, "plan": row.plan, "figures": {name: dict(figures) for name in names}}


class TestGoals(unittest.TestCase):
    def test_bounds(self):
        more = Line("", "rate", "/s", {"etcd": 3, "zookeeper": 2})
        for own, kept in ((300, True), (299, False)):
            peers = {"etcd": {"rate": 100}, "zookeeper": {"rate": 1}}
            self.assertIs(more.kept(more.must, {"drax": {"rate": own}, **peers}), kept)
        peers["zookeeper"]["rate"] = 151
        self.assertFalse(more.kept(more.must, {"drax": {"rate": 300}, **peers}))
        less = Line("", "p50_us", "us", {"etcd": 0.5}, less=True)
        for own, kept in ((50, True), (51, False)):
            self.assertIs(less.kept(less.must, {"drax": {"p50_us": own}, "etcd": {"p50_us": 100}}), kept)
        alone = Line("", "took_s", "s", {"": 0.5}, less=True)
        for own, kept in ((0.5, True), (0.6, False)):
            self.assertIs(alone.kept(alone.must, {"drax": {"took_s": own}}), kept)

    def test_against_another_build(self):
        for less, own, spread, worse in ((False, 98, [100, 100], False), (False, 96, [99, 101], True),
                                         (False, 96, [97, 103], False), (True, 96, [100, 100], False),
                                         (True, 104, [100, 100], True)):
            found, _ = judged(Line("", "rate", "/s", {}, less=less), {"rate": own}, {"rate": 100, "rate_spread": spread})
            self.assertIs(found, worse)

    def test_goals_are_for_three_processes_and_stay_off_the_page(self):
        kept = made_up(ROWS[0])
        kept["figures"]["drax"]["p50_us"] = 0.45
        kept["figures"]["threads"]["p50_us"] = 0.1
        self.assertEqual(report.goals_table({"put1": kept})[2:],
                         ["| put, 1 client, p50 | 0.45x etcd | 0.6x etcd | 0.4x etcd | required |"])
        self.assertNotIn("required", report.markdown({"put1": kept}) + "".join(storage_report.section()))

    def test_the_page_lists_where_drax_is_slower(self):
        kept = made_up(ROWS[0])
        kept["figures"]["etcd"]["p50_us"] = 2
        self.assertEqual(report.slower_list({"put1": kept}), [])
        kept["figures"]["drax"]["p50_us"] = 1.5
        self.assertIn("slower\n\n- put, 1 client, p50: 1.50 us, against 1.00 us for zookeeper\n\n",
                      report.markdown({"put1": kept}))

    def test_a_range_has_the_unit_of_its_median(self):
        figures = {"drax": {"rate": 12000, "rate_spread": [9500, 13000]}}
        self.assertEqual(report.ranged(Line("", "rate", "/s", {}), figures, "drax"), "12.0k/s (9.50 to 13.0)")

    def test_a_peer_that_was_not_there(self):
        line = Line("", "rate", "/s", {"etcd": 3})
        self.assertIsNone(line.kept(line.must, {"drax": {"rate": 300}}))


class TestDocument(unittest.TestCase):
    def test_all_rows(self):
        """Each line stands in one table, with what Drax is to the others; the verdicts are those of a run."""
        found = {row.name: made_up(row) for row in ROWS}
        text = report.markdown(found)
        verdicts = {}
        for row in ONE_HOST:
            figures = found[row.name]["figures"]
            for line, title in row.titles(row.plan):
                cells = next(at for at in text.splitlines() if at.startswith(f"| {title} |")).strip("| ").split(" | ")
                one = report.number(1, line.unit)
                self.assertEqual(cells[1:], [one, one, "1.00x"] if "base" in figures
                                 else [f"{one} (1.00 to 1.00)"] * 3 + ["1.0x", "1.0x"])
                verdicts.setdefault(report.verdict(line, figures), []).append(line.figure)
        self.assertEqual(set(verdicts), {"**no**", "required", "target", "-"})
        self.assertEqual(len(verdicts["-"]), sum(not line.must for row in ONE_HOST for line in row.lines))
        # One megabyte is less than what they may have; five nodes and many keys lose nothing.
        self.assertEqual(verdicts["target"], ["rate", "disk_mb", "memory_mb", "rate"])
        self.assertGreater(len(list(xml.etree.ElementTree.fromstring(plot_svg(found)))), 3 * len(ONE_HOST))

    def test_lines_between_hosts(self):
        """A table of their own: what lies between, and each work."""
        rows = [row for row in ROWS if row.kind == "line"]
        text = report.markdown({row.name: made_up(row) for row in rows})
        for between in ("1 ms, 1,000 Mbit/s", "10 ms, 10 Mbit/s"):
            self.assertIn(f"| {between} |" + " 1.00/s vs 1.00/s: 1.0x |" * len(rows[0].lines), text)

    def test_a_part_of_the_rows(self):
        """What was not measured is left out."""
        text = report.markdown({"put1": made_up(ROWS[0])})
        self.assertEqual([row.name for row in ROWS if f"| {row.titles(row.plan)[0][1]} |" in text], ["put1"])
        xml.etree.ElementTree.fromstring(plot_svg({"put1": made_up(ROWS[0])}))

    def test_a_peer_or_table_without_figures_is_not_shown(self):
        kept = made_up(ROWS[0])
        del kept["figures"]["zookeeper"], kept["figures"]["threads"]
        text = report.markdown({"put1": kept})
        self.assertNotIn("zookeeper", text + plot_svg({"put1": kept}))
        self.assertEqual([line for line in text.splitlines() if line.startswith("## ")],
                         ["## Throughput, latency and failover", "## Tail latency and CPU time", "## Method",
                          "## Limits of these measurements"])

    def test_the_published_figures_follow_the_method(self):
        """At least five rounds of 10 s, and no etcd older than 3.5."""
        for name, kept in json.loads((DOCS / "performance.json").read_text(encoding="utf-8")).items():
            with self.subTest(name):
                self.assertGreaterEqual(kept["rounds"], 5)
                self.assertGreaterEqual(kept["seconds"], 10)
                self.assertNotRegex(kept["peers"], r"etcd 3\.[0-4]\.")

    def test_the_page_is_of_the_figures_kept(self):
        found = json.loads((DOCS / "performance.json").read_text(encoding="utf-8"))
        self.assertEqual((DOCS / "PERFORMANCE.md").read_text(encoding="utf-8"), compare.page(found))
        self.assertEqual((DOCS / "performance.svg").read_text(encoding="utf-8"), plot_svg(found))
        self.assertEqual(readme.PATH.read_text(encoding="utf-8"), readme.renewed(found))


class Fails(Drax):
    """No servers, and no work that succeeds."""

    def __init__(self, problem):
        self.problem = problem

    def cpu_s(self):
        return 0

    def work(self):
        raise self.problem


class TestFailures(unittest.TestCase):
    def test_a_peer_is_left_out_and_drax_is_not(self):
        measure = Measure([], None, rounds=2, seconds=1, keys=1)
        stores = {"etcd": Fails(AssertionError("meant")), "zookeeper": Fails(NotMeasured())}
        self.assertEqual(measure.rounds(stores, Fails.work), {})
        with self.assertRaises(AssertionError):
            measure.rounds({"drax": Fails(AssertionError("meant"))}, Fails.work)


class TestRows(unittest.TestCase):
    def test_each_kind(self):
        """The rows for the etcd API need the Go client or kube-apiserver, so the next test stands in for them."""
        found = {}
        with Measure([Drax], None, rounds=1, seconds=0.2, keys=500) as measure:
            for row in {row.kind: row for row in ROWS if row.kind not in ("api", "kubernetes")}.values():
                row = dataclasses.replace(row, plan={**row.plan, **SMALL.get(row.kind, {})})
                with self.subTest(row.name), unittest.mock.patch.multiple("measure", **SHORT):
                    figures = measure.row(row)
                    for line in row.lines:
                        self.assertGreater(figures["drax"][line.figure], 0)
                    found[row.name] = {**SETTING, "plan": row.plan, "figures": figures}
        report.markdown(found)

    def test_the_etcd_api_is_served_and_its_processes_are_counted(self):
        with contextlib.closing(DraxEtcdApi("")) as store:
            load.program(["etcdctl", "--endpoints", store.target(), "put", "k", "v"])
            self.assertEqual(store.cluster.leader().call("get", "k")["value"], b"v")
            self.assertEqual(len(store.pids()), 3 * 5)


if __name__ == "__main__":
    unittest.main()
