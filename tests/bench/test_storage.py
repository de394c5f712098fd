"""The storage benchmarks: their verdicts, and each row once, with little data."""

import shutil
import unittest
import unittest.mock

import storage_report
import storage_rows
from storage_rows import ROWS, Plan


class Storage(unittest.TestCase):
    def test_verdicts(self) -> None:
        def reached(line: str, **figures: float) -> str:
            return storage_report.cells(storage_report.LINES[line], figures, None)[6]

        self.assertEqual(reached("pages_counted", drax=1, etcd=4), "target")
        self.assertEqual(reached("pages_counted", drax=3, etcd=4), "required")
        self.assertEqual(reached("pages_counted", drax=5, etcd=4), "**no**")
        self.assertEqual(reached("pages_counted", drax=0.1), "-")
        self.assertEqual(reached("heavy", drax=float("inf")), "**no**")

    @unittest.mock.patch.multiple(
        storage_rows,
        PAGE_ROUNDS=1,
        HEAD_ROUNDS=1,
        HEAVY_ROUNDS=1,
        HEAVY_WINDOW=1,
        quiet_wait=lambda _: None,
    )
    def test_every_line_is_measured(self) -> None:
        """Debian 12's etcd stands in for the newer one."""
        plan = Plan(0.002, shutil.which("etcd"))
        self.assertIsNotNone(plan.etcd, "the package etcd-server is missing")
        figures = {line: found for row in ROWS.values() for line, found in row(plan).items()}
        self.assertEqual(list(figures), list(storage_report.LINES))
        self.assertNotIn("| - |", storage_report.figures_table(figures, figures).splitlines()[2])


if __name__ == "__main__":
    unittest.main()
