"""A program with a node from drax.open.

    python_node.py HOME        runs the node until SIGTERM, and then saves a snapshot
    python_node.py HOME FILE   only restores that snapshot, and prints the new revision"""

import signal
import sys
import time

import drax


def serve(home: str) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    with drax.open(home, timeout=60, memory="128MiB", history_previous=True, election_timeout=2,
                   quota=None) as node:
        node.wait_ready(voters=1)
        # A copied directory waits for an election timeout. With this long one, it may begin to
        # advise accept-loss, and the advice ends only at the next tick after its election.
        while "accept-loss" in str(node.status()):
            time.sleep(0.05)
        print("ready addr=none", file=sys.stderr, flush=True)
        signal.sigwait([signal.SIGTERM])
        value = node.get("values/900")
        with drax.connect(node.endpoints, timeout=60) as client:
            assert value and client.get("values/900") == value
        assert [member["role"] for member in node.members()] == ["voter"]
        assert node.finish_upgrade() >= 5
        node.save_snapshot(f"{home}.saved")


if __name__ == "__main__":
    if len(sys.argv) > 2:
        print(drax.restore(sys.argv[2], sys.argv[1]))
    else:
        serve(sys.argv[1])
