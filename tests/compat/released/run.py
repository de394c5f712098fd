#!/usr/bin/python3
"""run.py MODULE: runs a module of release 0.1.0's tests as it is, but for what LEFT_OUT names."""

from __future__ import annotations

import sys
import unittest
from collections.abc import Iterator

WHOLE_FLOAT = "a whole float is now valid; today's test of this name checks all the other values"
LEFT_OUT = {
    "test_protocol_envelope.Kinds.test_other_kinds": WHOLE_FLOAT,
    "test_protocol_envelope.Msgid.test_anything_else_is_refused_with_zero": WHOLE_FLOAT,
    "test_protocol_keys.Atomic.test_previous_is_nil_or_an_index_of_one_or_more": WHOLE_FLOAT,
    "test_protocol_time.ExactlyOnce.test_both_or_neither_and_their_ranges": WHOLE_FLOAT,
    "test_snapshot.Snapshot.test_all_of_it_begins_another_cluster": "a key of 1.5 s may expire"
    " between the two revisions that it compares",
    "test_node.Lifecycle.test_storage_may_have_more_memory": "it looks at a limit of the kernel's,"
    " which counts memory that nobody touched",
    "test_install.Install.test_every_declared_function_is_exported_and_no_other": "there are new"
    " functions",
}


def cases(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from cases(test)
        else:
            yield test


def main() -> int:
    chosen = unittest.TestSuite()
    for test in cases(unittest.defaultTestLoader.loadTestsFromName(sys.argv[1])):
        if test.id() in LEFT_OUT:
            print(f"{test.id()} is left out: {LEFT_OUT[test.id()]}", flush=True)
        else:
            chosen.addTest(test)
    result = unittest.TextTestRunner(verbosity=2).run(chosen)
    return 0 if result.wasSuccessful() and result.testsRun else 1


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main())
