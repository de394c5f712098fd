"""Builds and runs embedded_host.c, and measures what its process uses."""

import os
import pathlib
import re
import signal
import subprocess
from collections.abc import Sequence

from harness import BIN, PATIENCE_S, Process, log_tail, wait_until

SOURCE = pathlib.Path(__file__).resolve().with_suffix(".c")
BUILD = pathlib.Path(BIN).resolve().parent
LIBRARIES = (BUILD / "actors/libdrax_node.so", BUILD / "cli/libdrax.so")
SANITIZED = os.environ.get("DRAX_SANITIZED") == "1"
STORED_S = 600


def build(folder: str) -> str:
    """Returns the program. The optimized build has no test programs, so CMake does not make it."""
    program = f"{folder}/embedded_host"
    flags = [f"-I{SOURCE.parents[2]}/include", *(f"-Wl,-rpath,{each.parent}" for each in LIBRARIES)]
    if SANITIZED:
        flags.append("-fsanitize=address,undefined")
    subprocess.run(["cc", "-O2", SOURCE, "-o", program, *LIBRARIES, *flags], check=True, timeout=60)
    return program


class Host:
    """One run of the program. `command` is the program, and any command that runs it."""

    def __init__(self, command: Sequence[str], home: str, keys: int, *settings: str) -> None:
        self.home = pathlib.Path(home)
        self.process = Process([*command, str(keys), "home", home, *settings])

    def line(self, start: str) -> str:
        """Waits for the line that starts so."""
        return str(self.process.line_wait(lambda line: line.startswith(start), STORED_S))

    def figure(self, file: str, name: str) -> int:
        """A number from a file of the process in /proc."""
        text = pathlib.Path(f"/proc/{self.process.pid}/{file}").read_text("ascii")
        return int(re.findall(rf"(?m)^{name}:\s+(\d+)", text)[0])

    def peak_bytes(self) -> int:
        return self.figure("status", "VmHWM") << 10

    def disk_bytes(self, part: str = "") -> int:
        """Waits until the next segment of the log is ready, because that counts too."""
        ready = ("journal/spare", "journal/used.1")
        wait_until(lambda: any((self.home / name).exists() for name in ready), PATIENCE_S)
        # du also fails if a compaction removes a file meanwhile.
        done = subprocess.run(["du", "-sB1", self.home / part], capture_output=True, check=False)
        return int(done.stdout.split()[0])

    def stop(self) -> None:
        self.process.signal(signal.SIGTERM)
        assert self.process.wait(PATIENCE_S) == 0, log_tail(self.process.log)

    def close(self) -> None:
        self.process.close()
