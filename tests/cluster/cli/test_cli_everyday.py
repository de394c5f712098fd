"""watch with a command, members by address, defaults on a terminal, and running out of memory."""

import pathlib
import signal
import subprocess

from cli.test_cli_looks import Terminal
from harness import CLI, environment, ports_find, wait_until
from typist import Typist

REPORT = 'echo "$DRAX_WATCH_TYPE $DRAX_WATCH_KEY ${DRAX_WATCH_VALUE-unset} $(wc -c)"'


class WatchCommand(Typist):
    def test_once_for_each_change(self) -> None:
        first = self.c.call("put", "d/a", "two words")["index"]
        self.c.call("put", "d/b", b"\0" * 200000)
        self.c.call("put", "other", "v")
        self.c.call("delete", "d/a")
        line = f"watch --tree d --from {first} --once -- sh -c '{REPORT}; exit 3'"
        out, said = self.typed(line)
        self.assertEqual(out, "put d/a two words 9\nput d/b unset 200000\ndelete d/a unset 0\n")
        self.assertEqual(said.count("exited with code 3"), 3)
        self.prints("watch --tree d --once -- echo existing", "")
        self.refused(f"watch d/a --from {first} -- /nonexistent", "cannot run", 127)
        self.refused("watch a b", "put -- before a command")

    def test_a_signal_ends_the_command_and_the_watch(self) -> None:
        first = self.c.call("put", "-k", "v")["index"]
        self.c.call("put", "-k", "w")
        log = pathlib.Path(self.directory(), "log")
        script = f'echo "$DRAX_WATCH_INDEX" >>{log}; exec sleep 600'
        argv = [CLI, "watch", "--from", str(first), "--", "-k", "--", "sh", "-c", script]
        with subprocess.Popen(argv, env=environment({"DRAX_ENDPOINTS": self.server.addr})) as watch:
            try:
                wait_until(lambda: log.exists() and log.read_text(), 60, "the command")
            finally:
                watch.send_signal(signal.SIGTERM)
        self.assertEqual((watch.returncode, log.read_text()), (0, f"{first}\n"))


class Members(Typist):
    def test_remove_by_address(self) -> None:
        addr, raft_addr = (f"127.0.0.1:{port}" for port in ports_find(2))
        for name in addr, f"tcp://{raft_addr}":
            self.typed(f"member add {addr} {raft_addr}")
            self.typed(f"member remove {name}")
            self.assertNotIn(addr, self.typed("member list")[0])
        self.refused(f"member remove {addr}", "no member has the address", 1)


class OnATerminal(Typist):
    def test_status(self) -> None:
        self.assertRegex(Terminal(self, CLI, "status").shown(), r"^ID +ADDR.*\n.*leader.*\n$")
        self.assertIn("term\t", Terminal(self, CLI, "status", "-o", "plain").shown())
        self.assertIn("term\t", self.typed("status")[0])

    def test_a_snapshot_is_refused(self) -> None:
        self.assertIn("binary data", Terminal(self, CLI, "snapshot", "save", "-").shown())


class Memory(Typist):
    def starved(self, command: str, start: str) -> None:
        """Feeds the command one endless line. AddressSanitizer cannot start under `ulimit`."""
        sanitized = b"__asan_init" in pathlib.Path(CLI).read_bytes()
        variables = environment({"DRAX_ENDPOINTS": self.server.addr})
        variables["ASAN_OPTIONS"] += ":allocator_may_return_null=1:max_allocation_size_mb=2"
        variables["ASAN_OPTIONS"] += ":detect_leaks=0"  # it exits from inside the allocator
        limit = "" if sanitized else "ulimit -s 1024; ulimit -d 24000;"
        script = f"(printf %s \"$1\"; tr '\\0' x </dev/zero) | ({limit} exec \"$0\" {command})"
        done = subprocess.run(
            ["sh", "-c", script, CLI, start], env=variables, capture_output=True, timeout=120
        )
        self.assertEqual(done.returncode, 71, done.stderr)
        self.assertIn(b"out of memory", done.stderr)

    def test_the_shell(self) -> None:
        self.starved("shell", "put k ")

    def test_json(self) -> None:
        for command in "import --format drax", "txn":
            self.starved(command, '{"key": "k", "value": "')

    def test_a_quote_of_many_lines(self) -> None:
        """Splitting the text again after each line would take an hour, not the timeout's minute."""
        self.refused("shell", "a quote is not closed", stdin=b"put k '" + b"line\n" * 1000000)
