"""Memory limits for a node: one that the kernel enforces, and one that it is only told of."""

import os
import pathlib
import re
import time
import unittest


def memory_limited(test: unittest.TestCase, limit_bytes: int) -> list[str]:
    """A prefix that runs a command in a new control group. In version 1, that lies inside this
    process's own group, and in version 2 systemd makes it. It needs root."""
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


def memory_reported(limit_bytes: int, asan: str = "quarantine_size_mb=16") -> dict[str, str]:
    """The environment that tells a node its memory limit, with further options of the sanitizer."""
    return {
        "LD_PRELOAD": os.environ["DRAX_MEMORY_LIMIT_SHIM"],
        "TEST_MEMORY_LIMIT_BYTES": str(limit_bytes),
        "ASAN_OPTIONS": f"exitcode=99:verify_asan_link_order=0:{asan}",
    }
