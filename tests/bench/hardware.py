"""Places for three servers with slow links between them or slow disks. Links and volumes need root.

Everything is mounted in the namespaces of the trial's processes, and so ends with them.
"""

import functools
import os
import struct
import tempfile

import kernel
import network
import tools
from harness import PATIENCE_S, Process
from slow import SlowPaths
from store import Place, Trial


@functools.cache
def network_enter() -> None:
    """Must precede the first trial of a run that uses hosts() or a Fleet, because ZeroMQ's threads
    stay in the network namespace in which they start."""
    network.enter()


def hosts(trial: Trial, rtt_ms: float, mbit: float = 1000) -> list[Place]:
    """Clients reach every host without delay."""
    if not rtt_ms:
        return [{}, {}, {}]
    assert network_enter.cache_info().currsize, "this would change the machine's own network"
    links = trial.own(network.Network(3))
    trial.own(SlowPaths(links, rtt_ms / 2000, mbit=mbit))
    if trial.is_etcd and rtt_ms > 100:  # as its documentation recommends
        trial.flags += f"--heartbeat-interval={rtt_ms}", f"--election-timeout={10 * rtt_ms}"
    return [links.place(number) for number in range(3)]


class Disk:
    """Gives a place a disk of slow_storage.c, of the `kind` sync or volume. It starts out fast."""

    def __init__(self, trial: Trial, kind: str, place: Place) -> None:
        self.dial = trial.enter_context(tempfile.NamedTemporaryFile(prefix="drax-bench-"))
        self.set(0)
        prefix = [tools.program("slow_storage"), kind, self.dial.name]
        if kind == "volume":
            folder = trial.enter_context(tempfile.TemporaryDirectory(prefix="drax-bench-"))
            place.update(base=tempfile.mkdtemp(dir=folder),
                         env=place.get("env", {}) | {"XDG_STATE_HOME": folder})
            script = 'mount "$0" "$1" && shift && exec "$@"'
            prefix = ["unshare", "-m", "sh", "-c", script, volume(trial, prefix), place["base"]]
        place["prefix"] = [*place.get("prefix", []), *prefix]

    def set(self, delay_ms: int, per_s: int = 0, bytes_per_s: int = 0) -> None:
        os.pwrite(self.dial.fileno(), struct.pack("3q", delay_ms * 1000, per_s, bytes_per_s), 0)


def volume(trial: Trial, command: list[str]) -> str:
    """Returns a block device with an empty ext4."""
    image = trial.enter_context(tempfile.NamedTemporaryFile(prefix="drax-bench-")).name
    server = trial.own(Process(["unshare", "-m", *command, image]))
    server.line_wait(lambda line: line == "ready", PATIENCE_S)
    with open(f"/proc/{server.pid}/root{image}", "r+b") as file:
        fd, device = kernel.loop_attach(file.fileno())
    trial.callback(os.close, fd)
    kernel.command("losetup", "--direct-io=on", device)
    kernel.command("mkfs.ext4", "-q", "-E", "nodiscard,assume_storage_prezeroed=1", device)
    return device
