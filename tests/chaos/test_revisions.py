"""The checks in revisions.py accept a correct history, and report each kind of fault."""

import unittest

from revisions import Change, Request, Watch, log_of, reads_check, watch_check, writes_check

# Revision 4 changed a key that is not in the log.
LOG = log_of([(2, "a", b"1"), (3, "a", b"2"), (3, "b", b"2"), (5, "a", None), (6, "a", b"3")])
A1, A2, B2, GONE, A3 = LOG


def request(revision: int | None, **pairs: bytes | None) -> Request:
    return Request(frozenset(pairs.items()), revision)


WRITES = [request(2, a=b"1"), request(3, a=b"2", b=b"2"), request(None, a=None),
          request(6, a=b"3"), request(None, b=b"never applied")]


class Checks(unittest.TestCase):
    def test_a_correct_history(self) -> None:
        self.assertEqual([A2, GONE, A3], [Change(3, "a", b"2", b"1", 2, 2),
                                          Change(5, "a", None, b"2", 0, 0),
                                          Change(6, "a", b"3", None, 6, 1)])
        writes_check(LOG, WRITES)
        reads_check(LOG, [request(5, a=None, b=b"2"), request(2, a=b"1", b=None)])
        watch_check(LOG, Watch(2, [1, [A1, A2, B2], 3, 4, [GONE], [A3], 9]))
        watch_check(LOG, Watch(4, [[GONE]]))

    def test_faulty_writes(self) -> None:
        for log, problem in [
            ([A1, A2, B2, GONE], "lost"),
            ([A1, A2, GONE, A3], "torn"),
            ([*LOG, A1._replace(revision=7)], "twice"),
            ([*LOG, GONE._replace(revision=7)], "twice"),
            ([*LOG, A1._replace(revision=7, value=b"other")], "refused"),
            ([A2, B2, A1, GONE, A3], "out of order"),
        ]:
            self.assertRaisesRegex(AssertionError, problem, writes_check, log, WRITES)

    def test_faulty_reads(self) -> None:
        for read in request(3, a=b"1"), request(2, a=b"2"), request(3, a=b"2", b=None):
            self.assertRaisesRegex(AssertionError, "differs", reads_check, LOG, [read])

    def test_faulty_watches(self) -> None:
        for watch, problem in [
            (Watch(2, [[A1], [GONE]]), "missing"),
            (Watch(2, [[A2, B2]]), "missing"),
            (Watch(2, [[A1], [A1]]), "repeated"),
            (Watch(2, [[A1, A1]]), "wrong"),
            (Watch(2, [[A1, GONE, A2, B2]]), "missing"),
            (Watch(3, [[A1]]), "late"),
            (Watch(3, [[A2], [B2]]), "not atomic"),
            (Watch(3, [[A2._replace(previous=None), B2]]), "wrong"),
            (Watch(2, [[A1], 3, [A2, B2]]), "ahead"),
            (Watch(3, [[A2, B2], 2]), "behind"),
            (Watch(6, [[A3], [A3._replace(revision=7)]]), "wrong"),
        ]:
            self.assertRaisesRegex(AssertionError, problem, watch_check, LOG, watch)
