"""The kinds of items that are commands, flags, settings and outputs of drax-cli and draxd."""

import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

import keyed
from checker.protocols import fields
from checker.release import HOST, OldNode, ReleaseTestCase, draxd_run, names_so_far
from harness import CLI, PATIENCE_S, cli_run, environment, ports_find


def usage(command: str) -> str:
    code, out, err = cli_run("help", *command.split())
    assert (code, err) == (0, ""), err
    return " ".join(out.decode().split("\n\n")[0].removeprefix("Usage: drax-cli").split())


def cli_meaning(command: str, word: str) -> tuple[str | None, str]:
    """The flag for which drax-cli takes this word, and what the flag takes. A bad value makes
    drax-cli name the flag. A flag that takes any text stays unnamed, and goes on to --help."""
    code, _, err = cli_run(*command.split(), f"--{word}=?", "--help")
    if named := re.match(r"drax-cli: --([\w-]+) (takes no value|needs a (number|duration))", err):
        return named[1], named[2]
    if "-o must" in err:
        return "output", "takes a format"
    assert code == 0, err
    return None, "takes a text"


def shell_type(lines: str, endpoints: str) -> tuple[bytes, str]:
    """The shell's output and errors. Its input is a terminal, because a script would end at its
    first refusal."""
    assert len(lines) < 4000, "a terminal buffers only 4 KiB"
    keyboard, terminal = os.openpty()
    with (open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as stdin,
          tempfile.NamedTemporaryFile("w") as allowed):
        # libedit keeps the names of functions that are added to it, until the program ends.
        print("leak:wcsdup", file=allowed, flush=True)
        variables = {"DRAX_HISTORY": "",
                     "LSAN_OPTIONS": f"suppressions={allowed.name}:print_suppressions=0"}
        keys.write(f"{lines}exit\n".encode())
        done = subprocess.run([CLI, "--endpoints", endpoints, "shell"], stdin=stdin,
                              env=environment(variables), capture_output=True,
                              timeout=PATIENCE_S, check=False)
    return done.stdout, done.stderr.decode()


def forms(flag: str, shortest: str) -> list[str]:
    assert flag.startswith(shortest)
    return [flag[:size] for size in range(len(shortest), len(flag) + 1)]


def unique_forms(listed: str) -> list[tuple[str, str, bool]]:
    """Each beginning that only one of the flags has, that flag, and whether it takes a value."""
    flags = {word.rstrip("="): word.endswith("=") for word in listed.split()}
    return [(form, flag, takes_value)
            for flag, takes_value in flags.items() for form in forms(flag, flag[:3])
            if form == flag or sum(other.startswith(form) for other in flags) == 1]


class Programs(ReleaseTestCase):
    server: OldNode

    def words_check(self, then: str, now: str) -> None:
        """The words are all there and in order, perhaps with others between them."""
        words = iter(now.split())
        self.assertTrue(all(word in words for word in then.split()), now)

    # ---- the command line of drax-cli ----

    def cli_check(self, command: str, then: str) -> None:
        self.words_check(then, keyed.cli("--help") if command == "help" else usage(command))

    def cliword_check(self, word: str, command: str) -> None:
        self.assertEqual(re.findall(r"^(?:[a-z]+(?: |$))+", usage(word))[0].strip(), command)

    def cliflag_check(self, name: str, then: str) -> None:
        command, _, flag = name.partition("--")
        takes, _, shortest = then.partition("; from --")
        meaning = None if takes == "takes a text" else flag, takes
        for form in forms(flag, shortest):
            self.assertEqual(cli_meaning(command, form), meaning, form)

    def cliflagword_check(self, name: str, then: str) -> None:
        flag, _ = cli_meaning(*name.split("--"))
        self.assertEqual(f"--{flag}" if flag else "taken", then)

    def cliflags_check(self, command: str, flags: str) -> None:
        """One shell reads all the lines, and refuses each for its bad value."""
        said = {"--output": "-o must be",
                "--endpoints": "a shell talks to the nodes that it was started with"}
        tried = {f"{command} {form}{' ' if takes_value else '='}x\n": flag
                 for form, flag, takes_value in unique_forms(flags)}
        out, err = shell_type("".join(tried), self.server.addr)
        self.assertEqual(out, b"")
        for (line, flag), answer in zip(tried.items(), err.splitlines(), strict=True):
            self.assertIn("drax-cli: " + said.get(flag, f"{flag} "), answer, line)

    def cliflagsfirst_check(self, command: str, flags: str) -> None:
        for form, flag, takes_value in unique_forms(flags):
            word = f"{form}=" if takes_value else f"{form}=x"
            code, _, err = cli_run(word, *command.split(), endpoints=self.server.addr)
            self.assertEqual(code, os.EX_USAGE, word)
            self.assertIn("drax-cli: " + ("-o must" if flag == "--output" else f"{flag} "), err)

    # ---- the output of drax-cli ----

    def commands_run(self) -> None:
        """Runs all commands in order, once for each format, which is also their NAME."""
        self.outputs: dict[tuple[str, str], tuple[int, str]] = {}
        for output in "plain", "json", "table":
            for line in names_so_far("cliout"):
                code, out, _ = self.server.cli("-o", output, *line.replace("NAME", output).split())
                self.outputs[output, line] = code, out.decode()

    def cliout_check(self, line: str, then: str) -> None:
        code, out = self.outputs["plain", line]
        first = out.partition("\n")[0].partition("\tdigest ")[0]
        first = first.replace(os.getcwd(), "").replace("plain", "NAME").replace("\t", "<TAB>")
        first = re.sub(r"\d+", "N", re.sub(r"\b[0-9a-f]{64}\b", "KEY", first))
        varies = line.startswith(("status", "lease list"))
        self.assertEqual(f"exit {code}: {first}" if first and not varies else f"exit {code}", then)

    def clijson_check(self, line: str, then: str) -> None:
        rows = map(json.loads, self.outputs["json", line][1].splitlines())
        paths = {path for row in rows for path, _ in fields(row)}
        self.assertTrue(self.outputs["json", line][1].startswith("{"))
        self.assertEqual(set(then.split()) - paths, set())

    def clitable_check(self, line: str, then: str) -> None:
        heading = self.outputs["table", line][1].partition("\n")[0]
        self.assertRegex(heading, "^[A-Z_ ]+$")
        self.words_check(then, heading)

    def credentials_check(self, name: str, _: str) -> None:
        """In the file that `user add NAME` wrote."""
        self.assertRegex(Path("json.drax").read_text(), f"(?m)^{name} = ")

    # ---- draxd, which names the first thing that it finds wrong ----

    def draxd_says(self, code: int, text: str, *words: str, **variables: str) -> None:
        ended, said = draxd_run(*words, **variables)
        self.assertIn(text, said, words)
        self.assertEqual(ended, code, said)

    def draxd_check(self, command: str, _: str) -> None:
        for flag in "--addr", "--ready-fd":
            self.draxd_says(os.EX_USAGE, f"{flag}: ", *command.replace("INDEX", "1").split(),
                            flag, "x")

    def flag_check(self, flag: str, then: str) -> None:
        takes, _, shortest = then.partition("; from ")
        last = "--addr" if flag == "--ready-fd" else "--ready-fd"  # so that no node can start
        for form in forms(flag, shortest):
            if takes.startswith("prints "):
                self.draxd_says(0, takes.removeprefix("prints "), form)
            else:
                self.draxd_says(os.EX_USAGE, f"{flag}: ", form, "\n", last, "x")

    def etcdflag_check(self, word: str, _: str) -> None:
        """No node starts, even if the flag takes the next word for its value."""
        self.assertIn("--first-bad", draxd_run("etcd", word, "--first-bad", "--second-bad")[1])

    def etcdprints_check(self, flag: str, then: str) -> None:
        code, said = draxd_run("etcd", flag)
        self.assertEqual((code, said[: len(then)]), (0, then))

    def setting_refused(self, text: str, *words: str, **variables: str) -> None:
        """The flags keep draxd from the usual directory and ports, in case it takes the value."""
        nowhere = {"home": "/dev/null/none", "addr": f"{HOST}:{ports_find(1, 2)[0]}"}
        flags = [f"--{name}={value}" for name, value in nowhere.items()
                 if f"DRAX_{name.upper()}" not in variables]  # a flag would hide the variable
        self.draxd_says(os.EX_CONFIG, text, *flags, *words, **variables)

    def env_check(self, name: str, _: str) -> None:
        self.setting_refused(f"{name}: ", **{name: "\n"})

    def config_check(self, name: str, _: str) -> None:
        Path("bad.conf").write_text(f'{name} = "\t"\n')
        self.setting_refused(f" {name}: ", "--config", "bad.conf")
