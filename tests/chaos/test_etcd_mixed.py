"""The campaigns of test_mixed.py, with etcd clients.

DRAX_CHAOS_SECONDS sets the length of the run."""

import test_mixed
from etcd_arena import EtcdArena
from etcd_load import EtcdLoadTestCase

setUpModule = test_mixed.setUpModule


class EtcdMixed(EtcdLoadTestCase, test_mixed.Mixed):
    ARENA = EtcdArena
    # A node with a full disk discards the history that the checks need.
    WEIGHTS = test_mixed.WEIGHTS | {"full disk": 0}
