"""The manual's code blocks, and a shell that runs them as a reader would.

A block is fenced, and its language says what becomes of it:

    console   commands behind "$ " (more lines of one behind "> "), each before what it prints.
              Behind a prompt such as "m1# ", a command runs on a simulated machine (machines.py)
    sh        commands that must succeed, whatever they print
    c python  saved under the name in the first line's comment; a command of the page runs it
    text      nothing to run: a drawing, a grammar, a part of a file
    msgpack   messages with their bytes, which tests/unit/broker/test_wire.c checks
    cmake     lines of a project, which tests/package/test_embedding.py builds

A comment before a block says what is different: `<!-- not run: REASON -->`, or, with other commands
on lines of their own, `<!-- run as, REASON:`. `<!-- first:` has commands that prepare the block;
they may have the prompts of machines.

In what a command prints, `...` stands for any text within a line, or on its own for any lines.
"""

from __future__ import annotations

import atexit
import contextlib
import dataclasses
import os
import pathlib
import re
import select
import signal
import socket
import subprocess
import time

from harness import environment, pid_signal, port_is_free, session_pids

LANGUAGES = ("console", "sh", "c", "python", "text", "msgpack", "cmake")
RUN = ("console", "sh")
FILES = ("c", "python")

FENCE = re.compile(
    r"(?:^<!-- (?:first|(?:not run: |run as, )(?P<reason>[^:]+?))"
    r"(?: -->|:\n(?P<commands>(?:.*\n)*?)-->)\n)?"
    r"^```(?P<language>\w*)\n(?P<text>(?:.*\n)*?)```$",
    re.M,
)
NAME = re.compile(r"\W*([\w.]+)")
PROMPT = re.compile(r"\$ |(?P<machines>m\d(?:,m\d)*)# ")
PORT = re.compile(r"(?<=:)2[34]\d\d\b")
COMMAND_TIMEOUT_S = 60


@dataclasses.dataclass
class Step:
    """A command of a transcript, the machines that its prompt names, and what it prints."""

    machines: list[str]
    command: str
    shown: str = ""


@dataclasses.dataclass
class Block:
    """`line` is that of the opening fence, from 1. `reason`: why it is not run as it stands;
    `commands`: what is run in its place or, without a reason, before it."""

    line: int
    language: str
    text: str
    reason: str | None
    commands: str | None


def transcript_steps(text: str) -> list[Step]:
    """The commands of a transcript, in order."""
    steps: list[Step] = []
    for line in text.splitlines(keepends=True):
        if prompt := PROMPT.match(line):
            steps.append(Step(re.findall(r"m\d", prompt["machines"] or ""), line[prompt.end() :]))
        elif not steps:
            raise AssertionError(f"a transcript begins with a command, not with: {line}")
        elif line.startswith("> ") and not steps[-1].shown:
            steps[-1].command += line[2:]
        else:
            steps[-1].shown += line
    return steps


def page_blocks(text: str) -> list[Block]:
    """Every fenced block, in order."""
    return [
        Block(
            text.count("\n", 0, match.start("language")) + 1,
            match["language"],
            match["text"],
            match["reason"],
            match["commands"],
        )
        for match in FENCE.finditer(text)
    ]


class Ids:
    """Numbers that chance draws for a cluster and its members: a page shows those of one run, and
    each stands for that of the present one. The revision after a restore is such a number too."""

    SHOWN = re.compile(r"\b\d{6,}\b")
    LEADS = re.compile(r"\b(leader|follower)\b|\*")

    def __init__(self) -> None:
        self.present: dict[str, str] = {}

    def given(self, command: str) -> str:
        """A command with the present numbers."""
        return self.SHOWN.sub(lambda match: self.present.get(match[0], match[0]), command)

    def line_matches(self, shown: str, printed: str, any_number: bool) -> bool:
        """Learns the numbers that the page shows for the first time."""
        new: list[str] = []

        def pattern(part: str) -> str:
            if part == "...":
                return ".*"
            if self.SHOWN.fullmatch(part):
                if part in self.present:
                    return self.present[part]
                new.append(part)
                return r"(\d+)"
            if any_number and part.isdigit():
                return r"\d+"
            return r"\s+" if part.isspace() else re.escape(part)

        parts = re.split(r"(\.\.\.|\s+|(?<![\w.:])\d+(?![\w.:]))", shown.rstrip("\n"))
        match = re.fullmatch("".join(map(pattern, parts)), printed.rstrip("\n"))
        if match:
            self.present.update(zip(new, match.groups()))
        return match is not None

    def output_matches(self, command: str, shown: str, printed: str) -> bool:
        """Members come in the order of their ids, any of them may lead, and their counters depend
        on how long things took; anything else is compared as it is."""
        expected, lines = shown.splitlines(), printed.splitlines()
        if "..." in expected:
            at = expected.index("...")
            after = len(expected) - at - 1
            if len(lines) < at + after:
                return False
            expected, lines = (
                expected[:at] + expected[at + 1 :],
                lines[:at] + lines[len(lines) - after :],
            )
        if len(expected) != len(lines):
            return False
        if not re.search(r"\b(status|member list)\b", command):
            return all(self.line_matches(*pair, False) for pair in zip(expected, lines))
        expected = [self.LEADS.sub("", line) for line in expected]
        lines = [self.LEADS.sub("", line) for line in lines]
        for line in expected:
            found = next(
                (at for at, other in enumerate(lines) if self.line_matches(line, other, True)), None
            )
            if found is None:
                return False
            del lines[found]
        return True


def ports_claim() -> tuple[int, socket.socket]:
    """How far the ports of the pages (2300 to 2499) must move to be free, as four digits still, and
    what keeps them from others that run pages, until it is closed."""
    for shift in range(700, 7000, 200):
        claim = socket.socket(socket.AF_UNIX)
        with contextlib.suppress(OSError):
            claim.bind(f"\0drax-pages-{shift}")
            if all(port_is_free(port + shift) for port in range(2300, 2500)):
                return shift, claim
        claim.close()
    raise AssertionError("no 200 free ports")


class Shell:
    """One bash for a whole page, with a directory and ports of its own. What it started ends with
    it, also when this interpreter is killed: its input ends then, and it takes its jobs along."""

    def __init__(self, directory: pathlib.Path, variables: dict[str, str]) -> None:
        self.directory = directory
        self.shift, self.claim = ports_claim()
        self.ids = Ids()
        self.commands = 0
        self.outputs = pathlib.Path(f"{directory}.outputs")
        self.outputs.mkdir()
        directory.mkdir(exist_ok=True)
        self.codes, codes = os.pipe()
        self.bash = subprocess.Popen(
            ["/bin/bash", "--norc"],
            cwd=directory,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            pass_fds=[codes],
            env=environment(
                {
                    "HOME": str(directory),
                    "LC_ALL": "C.UTF-8",
                    "CODES": str(codes),
                    "PYTHONDONTWRITEBYTECODE": "1",  # the examples are run where they lie
                    "DRAX_ENDPOINTS": self.moved("127.0.0.1:2380"),  # drax-cli's default
                    **variables,
                }
            ),
        )
        os.close(codes)
        atexit.register(self.close)
        self.run("trap 'kill -9 $(jobs -p) 0' EXIT")  # 0: its process group, with the machines

    def moved(self, text: str) -> str:
        """A page's text with the ports of this shell."""
        return PORT.sub(lambda match: str(int(match[0]) + self.shift), text)

    def moved_back(self, text: str) -> str:
        def port(match: re.Match[str]) -> str:
            shown = int(match[0]) - self.shift
            return str(shown) if 2300 <= shown < 2500 else match[0]

        return re.sub(r"(?<=:)\d{4}\b", port, text)

    def save(self, name: str, text: str) -> None:
        (self.directory / name).write_text(self.moved(text), encoding="utf-8")

    def run(self, command: str) -> tuple[int, str]:
        """(exit code, what it printed). The next command finds its variables and jobs."""
        assert self.bash.stdin
        self.commands += 1
        output = self.outputs / str(self.commands)
        self.bash.stdin.write(
            f"{{\n{self.ids.given(self.moved(command))}\n}} >'{output}' 2>&1 </dev/null\n"
            "echo $? >&$CODES\n".encode()
        )
        self.bash.stdin.flush()
        ready = select.select([self.codes], [], [], COMMAND_TIMEOUT_S)[0]
        code = os.read(self.codes, 16) if ready else b""
        printed = self.moved_back(output.read_text(encoding="utf-8", errors="backslashreplace"))
        # What the shell says of a job is no output of a command.
        printed = re.sub(r"^/bin/bash: line \d+: +\d+ Killed .*\n", "", printed, flags=re.M)
        if not code:
            raise AssertionError(
                f"no end within {COMMAND_TIMEOUT_S} s, or of the shell: {command}\n{printed}"
            )
        return int(code), printed

    def close(self) -> None:
        """Kills what the page has left running."""
        atexit.unregister(self.close)
        assert self.bash.stdin
        deadline = time.monotonic() + 10
        while self.bash.poll() is None or session_pids(self.bash.pid):
            for pid in session_pids(self.bash.pid):
                pid_signal(pid, signal.SIGKILL)
            if time.monotonic() > deadline:
                raise AssertionError(f"processes of session {self.bash.pid} cannot be killed")
            time.sleep(0.01)
        self.bash.stdin.close()
        os.close(self.codes)
        self.claim.close()


def block_file(block: Block) -> str:
    """The name in the comment that begins a program."""
    first = block.text.split("\n", 1)[0]
    match = NAME.match(first)
    assert match and os.path.splitext(match[1])[1] in (
        ".c",
        ".py",
    ), f"line {block.line}: no name in {first!r}"
    return match[1]
