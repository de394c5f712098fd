"""How a program with `voters` starts and stops. tests/embed/test_node_signals.c has the rules."""

import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

PATIENCE_S = 60

# The waits are longer than PATIENCE_S, so a program that should skip one fails its test.
PRELUDE = """
import asyncio, ctypes, logging, signal, sys, threading, time, drax
signal.signal(signal.SIGINT, signal.default_int_handler)
logging.basicConfig(stream=sys.stdout, format="%(message)s")
addrs = [f"127.0.0.1:{port}" for port in sys.argv[1:]]
def settings(at, **more):
    own = {"home": str(at), "addr": addrs[at], "raft_addr": addrs[at + 3], "peer": addrs[:3]}
    return own | {"voters": 3, "stop_wait": "5min", "timeout": 60} | more
def trio(**more):
    nodes = [drax.open(**settings(at, **more)) for at in range(3)]
    for each in nodes:
        each.wait_ready(voters=3)
    return nodes
def say(text):
    print(text, flush=True)
"""
STAYING = "the stop waits up to"
STARTING = "the start waits up to"


class Signals(unittest.TestCase):
    def start(self, source: str, line: str) -> "subprocess.Popen[str]":
        """Returns when the program has printed `line`."""
        ports = []
        for _ in range(6):
            holder = self.enterContext(socket.socket())
            holder.bind(("127.0.0.1", 0))
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            ports.append(str(holder.getsockname()[1]))
        limit = f"import signal; signal.alarm({3 * PATIENCE_S})"
        command = sys.executable, "-B", "-c", limit + PRELUDE + source, *ports
        folder = self.enterContext(tempfile.TemporaryDirectory())
        program = subprocess.Popen(
            command, cwd=folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        self.enterContext(program)
        self.addCleanup(program.kill)
        self.line_wait(program, line)
        return program

    def line_wait(self, program: "subprocess.Popen[str]", part: str) -> None:
        lines = []
        for line in program.stdout or ():
            if part in line:
                return
            lines.append(line)
        self.fail(f"no {part!r} in: {''.join(lines)}")

    def ends(self, program: "subprocess.Popen[str]", number: int, status: int) -> None:
        program.send_signal(number)
        self.assertEqual(program.wait(PATIENCE_S), status)

    def test_sigterm_keeps_the_locks_also_if_the_main_thread_is_in_c(self) -> None:
        source = """
nodes = trio(stop_wait="5s")
grant = nodes[0].acquire("job", ttl=2)
def work():
    while True:
        say(f"held {nodes[0].put('k', 'v', fence=grant)}")
        time.sleep(0.1)
threading.Thread(target=work).start()
mutex = ctypes.create_string_buffer(64)
for _ in range(2):
    ctypes.CDLL(None).pthread_mutex_lock(mutex)
"""
        program = self.start(source, "held")
        program.terminate()
        end = time.monotonic() + 3
        while time.monotonic() < end:
            self.line_wait(program, "held")
        self.ends(program, signal.SIGTERM, -signal.SIGTERM)

    def test_ctrl_c_skips_the_stop_wait(self) -> None:
        # Python misses a signal that comes just before a sleep, until that sleep is over.
        blocking = "nodes = trio(shared=True); say('waiting for Ctrl-C')\n"
        blocking += "while True: time.sleep(0.1)"
        tasks = """
async def main():
    others = [drax.open(**settings(at, stop_wait=0)) for at in (1, 2)]
    async with drax.aio.open(**settings(0)) as db:
        await db.wait_ready(voters=3)
        others[0].close()
        say("waiting for Ctrl-C")
        while True:
            await asyncio.sleep(0.1)
asyncio.run(main())
"""
        for source in blocking, tasks:
            self.ends(self.start(source, "waiting for Ctrl-C"), signal.SIGINT, -signal.SIGINT)

    def test_ctrl_c_interrupts_close(self) -> None:
        source = "nodes = trio(); nodes[0].close(); nodes[1].close()"
        self.ends(self.start(source, STAYING), signal.SIGINT, -signal.SIGINT)

    def test_a_second_sigterm_does_not_end_the_stop_wait(self) -> None:
        source = """
signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
nodes = [drax.open(**settings(at, stop_wait="4s" if at == 1 else 0)) for at in range(3)]
for each in nodes:
    each.wait_ready(voters=3)
nodes[0].close()
begun = time.monotonic()
try:
    nodes[1].close()
except SystemExit:
    sys.exit(7 if time.monotonic() - begun > 1.9 else 1)  # the last call may come at half time
"""
        self.ends(self.start(source, STAYING), signal.SIGTERM, 7)

    def test_a_handler_that_sets_a_flag_ends_the_start_wait_and_stays(self) -> None:
        blocking = """
def handler(*_):
    pass
signal.signal(signal.SIGTERM, handler)
drax.open(**settings(0, start_wait="5min", shared=True))
sys.exit(7 if signal.getsignal(signal.SIGTERM) is handler else 1)
"""
        tasks = """
async def main():
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with drax.aio.open(**settings(0, start_wait="5min")):
        await stop.wait()
    sys.exit(7)
asyncio.run(main())
"""
        for source in blocking, tasks:
            self.ends(self.start(source, STARTING), signal.SIGTERM, 7)

    def test_the_start_wait_ends_with_the_reason(self) -> None:
        source = "drax.open(**settings(0, start_wait='1s'))"
        self.start(source, "Timeout: the node is not ready after 1 s (start-wait): ")
