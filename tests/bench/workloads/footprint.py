"""What a small installation costs: an idle server, and an embedded node."""

import contextlib
import math
import os
import tempfile
import time
import unittest
from collections.abc import Iterator

import embedded_host
from control_group import memory_limited
from store import Trial
from tools import Figures, kubeload, merge
from usage import Usage


@contextlib.contextmanager
def costs(usage: Usage, found: Figures, prefix: str) -> Iterator[None]:
    """Adds what the servers use while the body runs to `found`."""

    def totals() -> Figures:
        """Scaled so that their growth per second has the unit in their name."""
        return {
            "cpu_percent": usage.cpu_s() * 100,
            "wake_ups": usage.counted("task/*/status", "voluntary_ctxt_switches:"),
        }

    begin, before = time.monotonic(), totals()
    yield
    took_s = time.monotonic() - begin
    merge(found, {name: (now - before[name]) / took_s for name, now in totals().items()}, prefix)


def idle(trial: Trial, phase_s: float) -> Figures:
    store = trial.start(1)
    node, usage = store.nodes[0], store.usage
    found = {"start_s": time.monotonic() - node.process.started, "restart_s": store.restart_s(node)}
    time.sleep(phase_s / 2)
    with costs(usage, found, "idle_"):
        time.sleep(phase_s)
    found |= {"memory_mb": usage.memory_mb(), "disk_mb": usage.disk_mb()}
    with costs(usage, found, "puts_"):
        flags = f"-w put -c 4 -r 10 -s 256 -k 100 -n {math.ceil(10 * phase_s)}"
        merge(found, kubeload([node.etcd], flags))
    return found


def embedded(trial: Trial, runs: list[str], count: int, rest_s: float) -> Figures:
    """The run `one` stores a single key. The run `limited` has a memory limit, and needs root."""
    folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
    program, group_owner = embedded_host.build(folder), unittest.TestCase()
    trial.callback(group_owner.doCleanups)
    found: Figures = {}
    for name in runs:
        keys = 1 if name == "one" else count
        prefix = memory_limited(group_owner, 128 << 20) if name == "limited" else []
        host = embedded_host.Host([*prefix, program], f"{folder}/{name}", keys)
        with contextlib.closing(host):
            host.line("stored")
            time.sleep(rest_s)
            for part in ("state", "journal", "reserve"):
                found[f"{name}_{part}_mib"] = host.disk_bytes(part) / 2**20
            found[f"{name}_memory_mib"] = host.peak_bytes() / 2**20
            found[f"{name}_threads"] = host.figure("status", "Threads")
            found[f"{name}_files"] = len(os.listdir(f"/proc/{host.process.pid}/fd"))
    return found
