"""The benchmarks of the etcd API: what they save and publish, and a small trial of each row."""

import contextlib
import io
import pathlib
import re
import shutil
import tempfile
import unittest
import unittest.mock

import compare
import kube
import kube_report
import readme
import stamp
from kube_report import ROWS
from kube_rows import MEASURES, Round
from wire import NoAnswer

SETTING = {"date": "2000-01-01", "machine": "a machine", "commit": "abc", "peers": "etcd 3.5.99"}


def made_up(name: str, drax: float = 1, etcd: float = 4) -> Round:
    figures = [line.figure for row in ROWS if row.name == name for line in row.lines]
    return {"drax": dict.fromkeys(figures, drax), "etcd": dict.fromkeys(figures, etcd)}


class Copy(unittest.TestCase):
    """Works on a copy of the published files that has no figures of kube.py."""

    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.folder = pathlib.Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        self.results = self.folder / "results.json"
        self.patch("compare.DOCS", self.folder)
        self.patch("compare.KEPT", pathlib.Path(shutil.copy(compare.KEPT, self.folder)))
        self.patch("readme.PATH", pathlib.Path(shutil.copy(readme.PATH, self.folder)))
        self.patch("kube_report.KEPT", self.folder / "kept.json")

    def patch(self, name: str, value: object) -> None:
        self.stack.enter_context(unittest.mock.patch(name, value))

    def main(self, *argv: str) -> int:
        with contextlib.redirect_stdout(io.StringIO()):
            return kube.main(["--results", str(self.results), *argv])


class Publishing(Copy):
    def setUp(self) -> None:
        super().setUp()
        self.patch("shutil.which", lambda name: name)
        self.patch("peers.Etcd.version", lambda: "")
        self.patch("stamp.now", lambda _: SETTING)

    def measure(self, name: str, rounds: list[Round | type[BaseException]], *argv: str) -> int:
        with unittest.mock.patch.dict(MEASURES, {name: unittest.mock.Mock(side_effect=rounds)}):
            return self.main("--rows", name, "--rounds", str(len(rounds)), *argv)

    def page(self) -> str:
        return (self.folder / "PERFORMANCE.md").read_text(encoding="utf-8")

    def test_an_interruption_keeps_the_rounds_that_were_completed(self) -> None:
        self.measure("idle", [made_up("idle")])
        with self.assertRaises(KeyboardInterrupt):
            self.measure("pods", [made_up("pods", 1), made_up("pods", 3), KeyboardInterrupt])
        self.assertEqual(self.main("--saved", "--write"), 0)
        row = "Pods: time | 2.00 s (1.00 to 3.00) | 4.00 s (4.00 to 4.00) |"
        self.assertIn(f"{row} 0.50x |", self.page())
        self.assertIn("in 2 rounds with Drax commit abc against etcd 3.5.99", self.page())
        self.assertIn("| idle: memory | 1.00 MB | 4.00 MB | 0.25x |", self.page())
        self.assertIn(row, readme.PATH.read_text(encoding="utf-8"))
        self.assertIn("3.5.99 in rows 1 to 3, and", readme.PATH.read_text(encoding="utf-8"))

    def test_a_row_that_fails_does_not_end_the_run(self) -> None:
        measures = {
            "pods": unittest.mock.Mock(side_effect=NoAnswer),
            "idle": unittest.mock.Mock(return_value=made_up("idle")),
        }
        with unittest.mock.patch.dict(MEASURES, measures):
            self.assertEqual(self.main("--rows", "pods,idle"), 1)
        self.assertEqual(list(kube_report.read(self.results)), ["idle"])

    def test_only_the_rows_that_were_run_are_written(self) -> None:
        self.measure("requests", [made_up("requests", 1)], "--write")
        self.measure("requests", [made_up("requests", 2)])
        self.measure("idle", [made_up("idle")], "--write")
        self.assertIn("a single put, p50 | 1.00 us |", self.page())
        self.assertEqual(list(kube_report.read(kube_report.KEPT)), ["requests", "idle"])
        self.assertNotIn("Pods", self.page())

    def test_kube_apiserver_is_shown_once(self) -> None:
        self.measure("apiserver", [made_up("apiserver")], "--write")
        self.assertNotIn("kubernetes", kube_report.read(compare.KEPT))
        self.assertEqual(readme.PATH.read_text(encoding="utf-8").count("| kube-apiserver: CPU"), 1)

    def test_a_trial_is_not_published(self) -> None:
        self.measure("pods", [made_up("pods")], "--scale", "0.1")
        with self.assertRaisesRegex(SystemExit, "measured with --scale"):
            self.main("--saved", "--write")
        self.assertFalse(kube_report.KEPT.exists())

    def test_failures_and_higher_costs_are_shown(self) -> None:
        found = made_up("pods", etcd=0)
        del found["drax"]["list500_s"]
        found["drax"]["failed"] = 7
        self.assertEqual(self.measure("pods", [found], "--write"), 1)
        page = " ".join(self.page().split())
        self.assertIn("in pages of 500 | - | 0.00 s | - |", page)
        self.assertRegex(page, '7 requests to drax failed. The row "[^"]* 500" failed for drax.')
        self.assertIn("Pods: written to disk: 1.00 GB, against 0.00 GB for etcd", page)

    def test_every_table_names_its_commit_and_the_version_of_etcd(self) -> None:
        for name in MEASURES:
            self.measure(name, [made_up(name)], "--write")
        tables = re.findall(r"^(\|.*)\n(?:\|.*\n)+\n((?:.+\n)*)", self.page(), re.M)
        self.assertGreater(len(tables), len(MEASURES))
        for heads, caption in tables:
            self.assertRegex(caption, r"^Measured .*with Drax commit \w+")
            self.assertEqual("etcd" in heads, bool(re.search(r"etcd\s3\.", caption)), heads)

    def test_a_caption_names_the_rows_that_differ(self) -> None:
        rows = {"a": SETTING | {"commit": "def"}, "b": SETTING, "c": SETTING}
        self.assertEqual(
            " ".join(stamp.caption(rows).split()),
            "Measured with Drax commit abc against etcd 3.5.99 on 2000-01-01 on a machine. "
            "The row `a` was measured with Drax commit def.",
        )


class Rows(Copy):
    def test_every_figure_is_measured(self) -> None:
        """Debian 12's etcd stands in for the newer one. `apiserver` needs ./run interop."""
        self.patch("kube_rows.quiet_wait", lambda _: None)
        rows = "pods,requests,idle"
        self.assertEqual(self.main("--rows", rows, "--rounds", "1", "--scale", "0.01"), 0)
        for line, title, figures in kube_report.lines(kube_report.read(self.results)):
            # An idle server may do nothing, and some file systems do not count bytes written.
            if line.must and line.unit != "GB":
                self.assertGreater(min(own[line.figure] for own in figures.values()), 0, title)


if __name__ == "__main__":
    unittest.main()
