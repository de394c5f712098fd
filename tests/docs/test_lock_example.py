"""docs/examples/lock.c writes nothing when its lock is lost before it writes."""

from __future__ import annotations

import os
import subprocess
import unittest

from harness import Node
from installed import SOURCE, Installed

# In place of the library's: the lock is lost by the time the fence is asked for.
LOST = """
#include <drax.h>
#define drax_lock_fence(lock, to) ((void) drax_lock_release(lock), (drax_lock_fence) (lock, to))
"""


class TestLockExample(Installed):
    def program(self, *flags: str) -> str:
        path = str(self.top / f"lock{len(flags)}")
        libraries = subprocess.run(
            ["pkg-config", "--cflags", "--libs", "drax"],
            env=self.environment(),
            timeout=60,
            capture_output=True,
            text=True,
            check=True,
        ).stdout.split()
        subprocess.run(
            ["cc", *flags, str(SOURCE / "docs/examples/lock.c"), "-o", path, *libraries],
            env=self.environment(),
            timeout=60,
            check=True,
        )
        return path

    def environment(self) -> dict[str, str]:
        return {**os.environ, **self.variables}

    def test_a_lost_lock(self) -> None:
        (self.top / "lost.h").write_text(LOST, encoding="ascii")
        node = Node()
        self.addCleanup(node.close)
        node.start()
        for program, code, printed in (
            (self.program(), 0, "1\n"),
            (self.program("-include", str(self.top / "lost.h")), 1, ""),
            (self.program(), 0, "2\n"),
        ):
            done = subprocess.run(
                [program, node.addr],
                env=self.environment(),
                timeout=60,
                capture_output=True,
                text=True,
                check=False,
            )
            self.assertEqual((done.returncode, done.stdout), (code, printed), done.stderr)


if __name__ == "__main__":
    unittest.main()
