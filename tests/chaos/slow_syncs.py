"""Makes a node's syncs slow, or lets them fail, with the shim slow_disk.c."""

import os

SHIM = os.environ.get("DRAX_SLOW_DISK_SHIM", "")
FAILING = -1
THREADED_MS = 5  # slow enough for storage to use its sync thread


def environment(path: str) -> dict[str, str]:
    """For a node whose delay is in the file `path`."""
    assert SHIM, "DRAX_SLOW_DISK_SHIM is not set"
    return {"LD_PRELOAD": SHIM, "DRAX_SLOW_DISK": path,
            "ASAN_OPTIONS": "exitcode=99:verify_asan_link_order=0"}


def delay_set(path: str, sync_ms: int) -> None:
    with open(path + ".new", "w", encoding="ascii") as out:
        out.write(str(sync_ms))
    os.rename(path + ".new", path)
