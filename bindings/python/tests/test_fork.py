"""What a forked child inherits from a node."""

from test_open import OpenCase

USED_BEFORE = """
import signal
def work():
    for turn in range(6):  # each open makes a table, and four tables start a compaction
        with drax.open(sys.argv[1], timeout=60) as db:
            db.put("k", str(turn))
work()
if os.fork() == 0:
    signal.alarm(50)
    work()
    os._exit(0)
assert os.wait()[1] == 0
"""


class Fork(OpenCase):
    def test_a_child_uses_a_store_after_its_parent_did(self) -> None:
        self.program(USED_BEFORE)
