"""The command of drax-cli lock ends whenever the lock ends, and keeps its terminal."""

import os
import pty
import re
import select
import signal
import subprocess
import time
from typing import IO

from harness import (
    CLI,
    EmptyServerTestCase,
    Node,
    cli_run,
    environment,
    pid_is_alive,
    pid_signal,
    proc_stats,
    wait_until,
)

TIMEOUT_S = 60
TTL = ("--ttl", "2s")
# A process tree whose leaves have left the session and ignore SIGTERM. Each prints its pid.
STUBBORN = 'trap "" TERM; echo $$; while :; do sleep 0.05; done'
TREE = f"setsid sh -c '{STUBBORN}' & (sleep 60 & echo $!); echo $$; wait"


class CommandTest(EmptyServerTestCase):
    server: Node

    def start(self, command: str) -> tuple[subprocess.Popen[str], IO[str]]:
        process = subprocess.Popen(
            [CLI, "lock", "k", *TTL, "--", "sh", "-c", command],
            stdout=subprocess.PIPE,
            text=True,
            env=environment({"DRAX_ENDPOINTS": self.server.addr}),
        )
        assert process.stdout
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, process.stdout

    def pids(self, out: IO[str], count: int) -> list[int]:
        found = [int(out.readline()) for _ in range(count)]
        for pid in found:
            self.addCleanup(pid_signal, pid, signal.SIGKILL)
        return found

    def test_killed(self) -> None:
        process, out = self.start(TREE)
        pids = self.pids(out, 3)
        process.kill()
        code, *_ = cli_run("lock", "k", "--wait", "30s", "--", "true", endpoints=self.server.addr)
        self.assertEqual(code, 0)
        self.assertEqual([pid for pid in pids if pid_is_alive(pid)], [])

    def test_lost(self) -> None:
        process, out = self.start(TREE)
        pids = self.pids(out, 3)
        self.c.call("lease_revoke", self.c.call("get", "k")["lease"])
        self.assertEqual(process.wait(TIMEOUT_S), 1)
        self.assertEqual([pid for pid in pids if pid_is_alive(pid)], [])

    def test_what_it_leaves_stays(self) -> None:
        process, out = self.start("sleep 60 >/dev/null & echo $!; exit 3")
        (left,) = self.pids(out, 1)
        self.assertEqual(process.wait(TIMEOUT_S), 3)
        self.assertTrue(pid_is_alive(left))


class Terminal(EmptyServerTestCase):
    server: Node

    def setUp(self) -> None:
        super().setUp()
        variables = environment({"DRAX_ENDPOINTS": self.server.addr, "PS1": "", "TERM": "dumb"})
        pid, self.fd = pty.fork()
        if pid == 0:
            shell = ["bash", "--norc", "--noprofile", "--noediting", "-i"]
            os.execvpe(shell[0], shell, variables)
        self.seen = ""
        self.addCleanup(os.waitpid, pid, 0)
        self.addCleanup(os.kill, pid, signal.SIGKILL)
        self.addCleanup(os.close, self.fd)
        self.type("stty -echo; PS1=; echo shell ready\n")
        self.expect("\nshell ready")

    def type(self, text: str) -> None:
        os.write(self.fd, text.encode())

    def expect(self, pattern: str) -> re.Match[str]:
        end = time.monotonic() + TIMEOUT_S
        while not (found := re.search(pattern, self.seen)):
            ready = select.select([self.fd], [], [], max(0, end - time.monotonic()))[0]
            self.assertTrue(ready, f"no {pattern!r} in {self.seen!r}")
            self.seen += os.read(self.fd, 4096).decode(errors="replace")
        self.seen = self.seen[found.end() :]
        return found

    def held(self) -> bool:
        return bool(self.c.call("range", "k", "l")["pairs"])

    def test_stopped_and_continued(self) -> None:
        self.type(f"{CLI} lock k -- sh -c 'echo $$ up; read line; echo got $line; exit 4'\n")
        command = int(self.expect("([0-9]+) up")[1])
        self.type("\x1a")
        self.expect("Stopped")
        # Until it has stopped too, it could read input that is meant for the shell.
        wait_until(lambda: dict(proc_stats())[command][0] == "T", TIMEOUT_S, "a stopped command")
        self.type("fg\n")
        self.expect("lock k")
        self.type("a line\n")
        self.expect("got a line")
        self.type("echo code $?\n")
        self.expect("code 4")

    def test_interrupted(self) -> None:
        self.type(f"{CLI} lock k -- sh -c 'trap \"echo told; exit 5\" INT; echo up; read line'\n")
        self.expect("up")
        self.type("\x03")
        self.expect("told")
        self.type("echo code $?\n")
        self.expect("code 5")
        wait_until(lambda: not self.held(), TIMEOUT_S, "the end of the lock")
