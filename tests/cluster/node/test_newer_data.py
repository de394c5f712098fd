"""A node ends on the data directory of a newer release, instead of restarting its storage."""

import ctypes
import re
from pathlib import Path

from harness import DraxTestCase

EXIT_CONFIG = 78


def with_sum(text: bytes) -> bytes:
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.restype = ctypes.c_uint64
    return text + b"sum %016x\n" % xxh3(text, ctypes.c_size_t(len(text)))


class NewerData(DraxTestCase):
    def test_it_is_refused_and_kept(self) -> None:
        node = self.node()
        node.call("put", "key", "kept")
        node.stop()
        identity = Path(node.home, "identity")
        own = identity.read_bytes()
        identity.write_bytes(with_sum(re.sub(rb"\d+", b"999", own[:own.index(b"sum ")], count=1)))
        self.assertEqual(node.start(wait=False).process.wait(60), EXIT_CONFIG)
        node.log_wait("needs a newer release")
        identity.write_bytes(own)
        self.assertEqual(node.start().call("get", "key")["value"], b"kept")
