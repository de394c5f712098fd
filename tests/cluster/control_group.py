"""A memory limit that the kernel enforces. It needs root."""

import pathlib
import re
import time
import unittest


def memory_limited(test: unittest.TestCase, limit_bytes: int) -> list[str]:
    """A prefix that runs a command in a new control group. In version 1, that lies inside this
    process's own group, and in version 2 systemd makes it."""
    own = re.search(r"^\d+:memory:(.*)$", pathlib.Path("/proc/self/cgroup").read_text("ascii"),
                    re.M)
    if not own:
        return ["systemd-run", "--quiet", "--scope", f"--property=MemoryMax={limit_bytes}",
                "--property=MemorySwapMax=0"]
    group = pathlib.Path(f"/sys/fs/cgroup/memory{own[1]}/drax-test-{time.monotonic_ns()}")
    group.mkdir()
    test.addCleanup(group.rmdir)
    (group / "memory.limit_in_bytes").write_text(str(limit_bytes), "ascii")
    (group / "memory.swappiness").write_text("0", "ascii")
    return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(group)]
