"""The manual pages, which are made from the pages of docs/."""

import subprocess
import unittest

from installed import SOURCE


class ManualPages(unittest.TestCase):
    def test_a_table_keeps_the_order_of_its_columns(self) -> None:
        folder = SOURCE / "packaging/man"
        table = "# Title\n| code | meaning | what to do |\n|---|---|---|\n| 1 | Full. | Delete. |\n"
        text = subprocess.check_output(["awk", "-f", "document.awk", "pages.txt", "-"],
                                       cwd=folder, input=table, text=True, timeout=30)
        self.assertIn("1 : meaning: Full. what to do: Delete.", " ".join(text.split()))
