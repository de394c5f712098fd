"""The benchmarks: their verdicts, what they save and publish, and a small trial of the rows."""

import contextlib
import io
import math
import os
import shutil
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import bench
import report
import results
from embedded_host import SANITIZED
from harness import BIN
from methods import METHODS
from published import CHOICES, PUBLISHED
from row import Line
from rows import ROWS, TENFOLD
from usage import Usage
from workloads import soak


class Verdicts(unittest.TestCase):
    def test_goals(self) -> None:
        for line, figures in ((Line("rate", "", 3, 4), (299, 300, 400)),
                              (Line("p50_us", "", 0.5, 0.25), (51, 50, 25)),
                              (Line("took_s", "", 2, 1, absolute=True), (float("inf"), 2, 1))):
            self.assertEqual([line.verdict(own, 100) for own in figures], ["**no**", "must", "aim"])
        self.assertEqual(Line("rate", "", 3).verdict(300, None), "-")

    def test_against_another_build(self) -> None:
        for figure, own, spread, worse in (("rate", 98, 0, False), ("rate", 96, 1, True),
                                           ("rate", 96, 3, False), ("p50_us", 96, 0, False),
                                           ("p50_us", 104, 0, True)):
            stores: Any = {"drax": [own] * 3, "base": [100 - spread, 100, 100 + spread]}
            self.assertIs(report.Entry("", Line(figure, ""), "", stores).regressed(), worse)

    def test_a_range_has_the_unit_of_its_median(self) -> None:
        entry = report.Entry("", Line("rate", ""), "", {"drax": [9500, 12000, 13000]})
        self.assertEqual(entry.cell("drax"), "12.0k/s (9.50 to 13.0)")

    def test_tenfold_grows_each_plan(self) -> None:
        for name, plan in TENFOLD.items():
            for part, value in plan.items():
                self.assertGreater(value, ROWS[name].plan[part], name)

    def test_soak_counts_a_failed_workload_and_keeps_the_others(self) -> None:
        works: Any = {"bad": Mock(side_effect=OSError), "good": lambda _: {"p50_us": 7}}
        self.assertEqual(soak.window_run(works, 1), {"failed": 1, "good_p50_us": 7})

    def test_bytes_are_counted_at_the_device_or_left_out(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(patch("usage.BLOCK_DEVICES", folder))
        self.enterContext(patch("os.sync"))
        usage, device = Usage([Mock(home=folder)]), folder.stat().st_dev
        row = ROWS["written"]._replace(function=lambda _: {"bytes": usage.written_bytes()})
        self.assertEqual(bench.trial_run(row, "drax", bench.Contender({}), 1), {})
        counters = folder / f"{os.major(device)}:{os.minor(device)}/stat"
        counters.parent.mkdir()
        counters.write_text("   1 2 3 4 5 6 7 8 9 10 11\n", encoding="ascii")
        self.assertEqual(bench.trial_run(row, "drax", bench.Contender({}), 1), {"bytes": 7 * 512})

    def test_the_readme_shows_the_worst_loss(self) -> None:
        shown = report.entries(report.chosen(results.read(results.RECORDED), PUBLISHED))
        compared = [entry for entry in shown if "etcd" in entry.stores and entry.other]
        worst = max(compared, key=report.Entry.loss)
        self.assertIn((worst.row, worst.line.figure),
                      [(choice.row, choice.figure) for choice in CHOICES if choice.in_readme])

    def test_the_page_comes_from_one_machine_and_one_commit(self) -> None:
        recorded = report.chosen(results.read(results.RECORDED), PUBLISHED)
        origins = {(record["machine"], record["commit"]) for record in recorded.values()}
        self.assertEqual(len(origins), 1, origins)

    def test_the_page_says_who_does_better(self) -> None:
        for own, text in ((350, "Redis, 3.5x"), (105, "about equal"), (95, "about equal"),
                          (50, "Drax, 2.0x"), (4, "Drax, 25x")):
            stores: Any = {"drax": [own] * 3, "Redis": [100] * 3}
            self.assertEqual(report.Entry("", Line("get_us", ""), "", stores).winner(), text)

    def test_each_method_fits_its_rows(self) -> None:
        for method in METHODS:
            for name in method.rows.split():
                self.assertNotIn("{", method.text.format(**ROWS[name].plan))

    def test_the_manual_shows_the_recorded_figures(self) -> None:
        recorded = results.read(results.RECORDED)
        self.assertEqual(report.PAGE.read_text(encoding="utf-8"), report.page(recorded))
        self.assertEqual(report.README.read_text(encoding="utf-8"), report.readme(recorded))
        self.assertEqual(len(report.choices(recorded, CHOICES)), len(CHOICES))
        for name, record in report.chosen(recorded, PUBLISHED).items():
            self.assertNotRegex(record["etcd"], r"^3\.[0-4]\.", name)
            self.assertGreaterEqual(record["rounds"], 3, name)
            self.assertGreaterEqual(record["plan"].get("seconds", 0),
                                    ROWS[name].plan.get("seconds", 0), name)


class Copy(unittest.TestCase):
    """Works on a copy of the manual without recorded figures, and with the installed etcd."""

    def setUp(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.saved = folder / "saved.json"
        self.enterContext(patch("results.RECORDED", folder / "recorded.json"))
        self.enterContext(patch("report.PAGE", Path(shutil.copy(report.PAGE, folder))))
        self.enterContext(patch("report.README", Path(shutil.copy(report.README, folder))))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def main(self, words: str, *more: str) -> int:
        return bench.main(["--etcd=etcd", f"--results={self.saved}", *words.split(), *more])

    def rows_try(self, words: str) -> None:
        with patch("usage.QUIET_TIMEOUT_S", 0), patch("workloads.native.FAILURES", 1):
            self.assertEqual(self.main(f"--rounds 1 --scale 0.005 --seconds 40 {words}"), 0)
        counts_writes = not math.isnan(Usage([Mock(home=self.saved)]).written_bytes())
        for key, record in results.read(self.saved).items():
            for line in ROWS[key.split()[0]].lines:
                if line.unit in ("kB", "GB", "MB/h") and not counts_writes:
                    continue
                least = min(figures[line.figure][0] for figures in record["figures"].values())
                if line.must or line.aim or line.unit == "kB":  # an idle server may do nothing
                    self.assertGreater(least, 0, line.title)


class Publishing(Copy):
    def setUp(self) -> None:
        super().setUp()
        self.commit = self.enterContext(patch("results.commit", return_value="abc"))
        self.enterContext(patch("tools.program"))
        self.enterContext(patch("hardware.network_enter"))
        self.enterContext(patch("workloads.calls.version", return_value="1.2"))

    def measure(self, words: str, *trials: Any, failed: int = 0) -> int:
        """Each of `trials` is an exception, or the value of all figures of a trial."""
        names = [line.figure for row in ROWS.values() for line in row.lines]
        made_up = [dict.fromkeys(names, each) | {"failed": failed} if isinstance(each, int)
                   else each for each in trials]
        with patch("bench.trial_run", side_effect=made_up):
            return self.main(words)

    def page(self) -> str:
        return " ".join(report.PAGE.read_text(encoding="utf-8").split())

    def test_an_interrupted_run_resumes_but_only_on_the_same_commit(self) -> None:
        with self.assertRaises(KeyboardInterrupt):
            self.measure("--rows apiserver", 1, 4, 3, 4, 9, KeyboardInterrupt)
        self.assertEqual(self.measure("--rows apiserver --resume", 2, 4), 0)
        self.commit.return_value = "def"
        self.assertEqual(self.measure("--rows apiserver --resume --rounds 4", 9, 9), 1)
        self.assertEqual(self.main("kubernetes --saved --write"), 0)
        self.assertIn("objects | 2.00 s (1.00 to 3.00) | 4.00 s | Drax, 2.0x |", self.page())
        self.assertIn(f"3 rounds of commit abc on {results.machine()}. Compared with etcd 3.",
                      self.page())

    def test_only_the_figures_of_a_commit_are_recorded(self) -> None:
        for commit in "abc (modified)", "(unknown)":
            self.commit.return_value = commit
            with self.assertRaisesRegex(SystemExit, "Commit your changes"):
                self.measure("--rows apiserver --write", KeyboardInterrupt)
            self.assertEqual(self.measure("--rows apiserver --rounds 1", 1, 4), 0)
            self.commit.return_value = "abc"
            with self.assertRaisesRegex(SystemExit, "Commit your changes"):
                self.main("--rows apiserver --saved --write")
        self.assertFalse(results.RECORDED.exists())

    def test_a_row_that_fails_is_left_out_and_does_not_end_the_run(self) -> None:
        self.measure("--rows apiserver --rounds 1", 1, 4)
        self.assertEqual(self.measure("--rows apiserver,idle --rounds 1 --write", OSError, 1, 4), 1)
        self.assertEqual(list(results.read(results.RECORDED)), ["idle"])
        self.assertNotIn("10,000 objects", self.page())

    def test_a_quick_trial_is_not_published(self) -> None:
        self.measure("--rows pods --rounds 1 --scale 0.1", 1, 4)
        self.assertEqual(self.main("--rows pods --saved --write"), 1)
        self.assertRaises(SystemExit, self.main, "--rows pods --saved --write --scale 0.1")
        self.assertFalse(results.RECORDED.exists())

    def test_another_setup_replaces_no_figure(self) -> None:
        self.measure("--rows sync10 --rounds 1 --write", 1, 4)
        page = self.page()
        for flag in ("--beside nothing", "--keys 9", "--seconds 1", "--scale 2"):
            self.measure(f"--rows sync10 --rounds 1 --write {flag}", 9, 9)
            self.assertEqual(self.page(), page, flag)

    def test_failures_and_losses_are_shown_and_goals_are_not(self) -> None:
        self.assertEqual(self.measure("--rows apiserver --rounds 1 --write", 3, 1, failed=7), 1)
        self.assertIn("In `apiserver`, 7 requests to drax failed.", self.page())
        self.assertIn("page cache | 3.00 MB | 1.00 MB | etcd, 3.0x |", self.page())
        self.assertNotIn("| must |", self.page())
        self.assertNotIn("**", self.page())

    def test_the_output_has_the_threads_and_the_method_of_a_row(self) -> None:
        self.measure("--rows one_node --rounds 1", 8, 4, 1)
        for text in ("| drax | etcd | threads | ratio | ratio with threads |",
                     "p50 | 8.00 us | 4.00 us | 1.00 us | **2.00x** | 0.25x |",
                     "`one_node`: Both stores get their requests from a load generator in C"):
            self.assertIn(text, self.output.getvalue())

    def test_the_page_names_each_origin_of_its_rows(self) -> None:
        for row, self.commit.return_value in ("workers", "abc"), ("sync10", "def"):
            with patch("results.machine", return_value=f"{row}'s machine"):
                self.measure(f"--rows {row} --rounds 1 --write", 1, 4)
        self.assertIn("`workers`: One round of commit abc on workers's machine. "
                      "`sync10`: One round of commit def on sync10's machine.", self.page())

    def test_the_readme_has_medians(self) -> None:
        self.measure("published --rounds 1 --write", *[1] * 2 * len(PUBLISHED))
        self.measure("--rows sync10 --write", 2, 1, 3, 1, 9, 1)
        table = report.README.read_text(encoding="utf-8").split("| work |")[1].split("\n\n")[0]
        self.assertEqual(len(table.splitlines()[2:]), sum(each.in_readme for each in CHOICES))
        self.assertIn("a lease renewal | 3.00 us | 1.00 us |", table.splitlines()[-1])

    def test_the_released_commands_work(self) -> None:
        for words in ("--beside threads --rows all --million 9",
                      "--rows kubernetes,keys,steady --grown 9 --steady 9 --keys 9 --seconds 1",
                      "kubernetes --write", "guard --write", "storage --scale 10 --write",
                      "tenfold --write", "soak --minutes 1 --write", "embedded --write"):
            self.assertEqual(self.measure(words + " --rounds 1", *[1] * 100), 0, words)
        for own, code in ((100, 0), (90, 1)):
            with patch("bench.trial_run", side_effect=[{"rate": own}, {"rate": 100}]):
                self.assertEqual(self.main("--rows put64 --rounds 1 against", BIN), code)


class Trials(Copy):
    def test_costs_that_grow(self) -> None:
        self.rows_try("storage")
        self.rows_try("tenfold --rows get64")
        with patch.dict(ROWS["soak"].plan, rate=100):
            self.rows_try("soak --minutes 2")

    def test_calls_in_c(self) -> None:
        self.rows_try("--rows calls_c,calls_readers --seconds 4")


class Rows(Copy):
    """Needs a process of its own, because it enters a network namespace."""

    def test_the_other_functions(self) -> None:
        """`apiserver` needs ./run interop, and ./run release runs `guard` itself."""
        if SANITIZED:  # the sanitizer's own memory would exceed the limit
            self.enterContext(patch("workloads.footprint.memory_limited", return_value=[]))
        self.rows_try("conditions")
        self.rows_try("written")
        self.rows_try("calls")
        self.rows_try("replicas")
        self.rows_try("fleets")
        self.rows_try("embedded")
        self.rows_try("--rows workers,workers_incr,counters")
        self.rows_try("--steady 100 --rows pods,requests,one_node,one_cpu,idle,get1m,api,"
                      "secure,watch,failover,freeze,watches,five,tree,steady,line10,catch_up,"
                      "million,as_etcd")


if __name__ == "__main__":
    unittest.main()
