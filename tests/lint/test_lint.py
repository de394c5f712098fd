"""The list of files that the linters leave out only gets shorter; and long lines are found."""

import unittest

import files
import lint

OLDER_AT_FIRST = 596


class Older(unittest.TestCase):
    def test_each_is_there(self) -> None:
        gone = sorted(set(files.older()) - set(files.present()))
        self.assertEqual(gone, [], "after a move or removal: tests/lint/files.py --renew")

    def test_none_is_new(self) -> None:
        older = files.older()
        self.assertEqual(older, sorted(set(older)))
        self.assertLessEqual(len(older), OLDER_AT_FIRST)
        if files.history_reaches():  # a shallow clone can only count
            new = sorted(set(older) - files.from_begin())
            self.assertEqual(new, [], "new files are checked: take them off tests/lint/older.txt")


class LongLines(unittest.TestCase):
    long = "x" * (lint.LINE_MAX + 1)

    def test_characters_count_and_not_bytes(self) -> None:
        self.assertEqual(lint.long_lines("a.py", "é" * lint.LINE_MAX + "\n" + self.long), [2])

    def test_tables_and_commands_are_free_on_pages(self) -> None:
        page = f"{self.long}\n| {self.long}\n    {self.long}\n```sh\n{self.long}\n```\n{self.long}"
        self.assertEqual(lint.long_lines("a.md", page), [1, 7])
        self.assertEqual(lint.long_lines("a.c", page), [1, 2, 3, 5, 7])


class Confirmation(unittest.TestCase):
    def test_it_decides_only_if_the_command_complains(self) -> None:
        def complains(command: str, confirmation: str) -> bool:
            return bool(lint.run(lint.Job("job", [command], confirmation=[confirmation]))[1])

        self.assertFalse(complains("true", "false"))
        self.assertFalse(complains("false", "true"))
        self.assertTrue(complains("false", "false"))


if __name__ == "__main__":
    unittest.main()
