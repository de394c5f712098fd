"""Simulated hosts on one machine, with network links that are slow, narrow or lossy (hosts.c).

Owns: the process that holds their networks, which end with it. Must not know: what runs on them.
"""

import subprocess
import tempfile
from pathlib import Path
from typing import Any

from harness import Process

START_TIMEOUT_S = 10
SPACE_FD = 100
GIGABIT = 1000.0


class Loopback:
    """All hosts are the machine itself, without simulated links."""

    rtt_s = 0.0

    def host(self, _number: int) -> str:
        return "127.0.0.1"

    def prefix(self, _number: int) -> list[str]:
        """The prefix that runs a command on that host."""
        return []

    def place(self, number: int) -> dict[str, Any]:
        """The options of a Node that is to run there."""
        return {"host": self.host(number), "prefix": self.prefix(number)}


class Hosts(Loopback):
    """`rtt_s` is the round-trip time between two hosts. The caller must already be in its own
    network namespace (kernel.network_enter), and reaches each host without delay."""

    def __init__(self, count: int, rtt_s: float, mbit: float = GIGABIT, loss: float = 0.0,
                 jitter: float = 0.0) -> None:
        self.rtt_s = rtt_s
        with tempfile.TemporaryDirectory(prefix="drax-hosts-") as folder:
            program = Path(folder) / "hosts"
            source = Path(__file__).with_name("hosts.c")
            subprocess.run(["cc", "-O2", "-o", program, source], check=True)
            words = [count, rtt_s * 1000 / 2, mbit, loss, jitter]
            self.process = Process([str(program), *map(str, words)])
            self.process.line_wait(lambda line: line == "ready", START_TIMEOUT_S)

    def host(self, number: int) -> str:
        return f"10.78.0.{number + 1}"

    def prefix(self, number: int) -> list[str]:
        return ["nsenter", f"--net=/proc/{self.process.pid}/fd/{SPACE_FD + number}", "--"]

    def close(self) -> None:
        self.process.close()
