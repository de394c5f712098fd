"""The benchmarks that look for costs that grow: their tables, and a small trial of each."""

import contextlib
import unittest
import unittest.mock

import soak_load
import soak_report
import tenfold
import tenfold_report
from measure import Measure
from rows import ROWS
from store import Drax
from tenfold_report import SIZES


class Soak(unittest.TestCase):
    def test_a_window_has_every_figure(self) -> None:
        with contextlib.closing(soak_load.windows(keys=200, rate=100, seconds=0.5)) as windows:
            window = next(windows)
        self.assertEqual(window["failed"], 0)
        for figure in soak_report.LINES:
            self.assertGreater(window[figure], 0, figure)

    def test_a_failed_workload_is_counted_and_the_others_are_kept(self) -> None:
        def fails(_: float) -> soak_load.Window:
            raise AssertionError("expected by the test")

        window = soak_load.window_run({"bad": fails, "good": lambda _: {"p50_us": 7}}, 1)
        self.assertEqual(window, {"failed": 1, "good_p50_us": 7})

    def test_a_period_shows_the_median_latency_and_the_highest_memory(self) -> None:
        minutes = [{"failed": n % 2, "mixed_p50_us": n, "memory_mb": n} for n in range(100, 118)]
        table = soak_report.periods_table(minutes)
        self.assertIn("| minutes | 1 to 3 | 4 to 6 |", table)
        self.assertIn("| puts and gets, p50 | 101 us | 104 us |", table)
        self.assertIn("| memory per node | 102 MB | 105 MB |", table)
        self.assertIn("| failed runs | 1 | 2 | 1 | 2 | 1 | 2 |", table)


class Tenfold(unittest.TestCase):
    def test_every_size_grows_the_plan_of_its_row(self) -> None:
        plans = {row.name: row.plan for row in ROWS}
        for name, size in SIZES.items():
            for parameter, value in size.plan.items():
                self.assertGreater(value, plans[name][parameter], name)

    @unittest.mock.patch("measure.WARM_S", 0.1)
    @unittest.mock.patch("tenfold.ROUNDS", 1)
    def test_both_sizes_are_measured(self) -> None:
        row = next(row for row in ROWS if row.name == "get64")
        with Measure([Drax], None, 1, 0.2, 50) as few, Measure([Drax], None, 1, 0.2, 500) as many:
            found = tenfold.both_sizes(row, few, many)
        ratio = found["large"]["rate"] / found["normal"]["rate"]
        self.assertIn(f"/s | {ratio:.2f}x |", tenfold_report.sizes_table({"get64": found}))


if __name__ == "__main__":
    unittest.main()
