"""Followers return with room for only one state, and a fault strikes while they catch up.

A first run without the fault tells when the state is deleted. The simulator is deterministic, so
the second run can aim its fault at that moment.
"""

import re
import subprocess
import sys

SHAPE = """formed 1
ends_ms 18000
segment_bytes 4096
keep_bytes 1024
keep_revisions 100
chunk_bytes 256
users 2
pause_us 60000
latency_us 500
sync_us 500
"""
FIRST_FAULT_MS = 2000
DELETED = "deleting the state"
INSTALLED = "n0 storage: info: snapshot installed"


def trace_of(schedule: str) -> str:
    """Returns the trace from the first fault until the disks have room again."""
    command = [sys.argv[1], "--replay", "/dev/stdin", "--trace", "--no-shrink"]
    done = subprocess.run(command, input=schedule, capture_output=True, text=True,
                          errors="replace", timeout=120, check=False)
    assert done.returncode == 0, schedule + done.stdout[-4000:] + done.stderr
    begin = done.stdout.rindex("\n", 0, done.stdout.index(f" fault {FIRST_FAULT_MS} "))
    return done.stdout[begin:].partition("the faults are over")[0]


def time_ms(trace: str, text: str, after: str = "") -> int:
    """When `text` first occurs after `after`, on the schedule's clock."""
    found = re.search(rf"^ *([\d.]+) .*{text}", trace[trace.index(after):], re.MULTILINE)
    assert found, text
    return FIRST_FAULT_MS + int(1000 * (float(found[1]) - float(trace.split(maxsplit=1)[0])))


def returning(nodes: int) -> tuple[str, str]:
    """A schedule in which a minority deletes its states, and its trace."""
    faults = f"fault 100 transfer at {nodes - 1} with 0 for 0 value 0\n"
    for slot in range(nodes // 2):
        faults += f"fault {FIRST_FAULT_MS} full at {slot} with 1 for 18000 value 0\n"
        faults += f"fault 3000 kill-node at {slot} with 0 for 2000 value 0\n"
    for seed in range(1, 20):
        schedule = f"seed {seed}\nnodes {nodes}\n{SHAPE}{faults}"
        trace = trace_of(schedule)
        if trace.count(DELETED) == nodes // 2 and time_ms(trace, INSTALLED, DELETED) < 12000:
            return schedule, trace
    raise AssertionError("no state was deleted")


def the_transfer_is_interrupted() -> None:
    schedule, trace = returning(3)
    at_ms = time_ms(trace, "n0 storage <- raft: SNAPSHOT_CHUNK", DELETED) + 2
    for fault in "kill-node at leader with 0 for 18000", "power at 0 with 0 for 200":
        before, _, after = trace_of(f"{schedule}fault {at_ms} {fault} value 0\n").partition(fault)
        assert DELETED in before and INSTALLED not in before.partition(DELETED)[2], fault
        assert INSTALLED in after and "data was repaired" not in after, fault


def two_followers_do_not_count_for_each_other() -> None:
    schedule, trace = returning(5)
    fault = f"fault {time_ms(trace, DELETED) - 1500} kill-node at 2 with 0"
    after = trace_of(f"{schedule}{fault} for 18000 value 0\n").partition(fault)[2]
    assert after.count("cannot accept a received snapshot") > 6 and DELETED not in after


if __name__ == "__main__":
    the_transfer_is_interrupted()
    two_followers_do_not_count_for_each_other()
