"""Simulated machines m1 to m9 with the Debian package installed, for the operators' pages.

A command behind a prompt such as "m1# " runs on that machine. Behind "m1,m2,m3# " it runs on all
three at once, as if in three terminals. The nodes are real draxd processes, started with the
package's configuration file and the command line of its unit.

Invariants:
1. Nothing outside the page's temporary directory is touched. A machine is a directory there, and
   every absolute path in a command is moved into it. machine.sh replaces systemctl and the other
   system commands. tests/package tests the real units under a real systemd.
2. Machine mN has the loopback address 127.0.0.1N.
"""

from __future__ import annotations

import pathlib
import re
import shlex

from installed import SOURCE
from pages import Shell, page_blocks, transcript_steps

SIMULATED = ("apt", "systemctl", "journalctl", "runuser", "scp", "ssh", "lose-machine")
DIRECTORIES = ("etc/drax", "var/lib/drax", "var/backups/drax", "mnt/backups", "root", "run")
ABSOLUTE_PATH = re.compile(r"""(?<![^\s<>='"])/(?!dev/null)""")
# The pages run at the same time, so a request can take longer than the default of 5 s.
PATIENT_CLI = 'drax-cli() { command drax-cli --timeout 30s "$@"; };'
WAITS_FOR_DEAD_NODES = re.compile(r"\b(doctor|health|status|verify)\b")
BUNDLE_HOSTS = re.compile(r"(bundle \w+ \w+)((?: m\d| \$host)+)")


def commands_install(directory: pathlib.Path) -> None:
    """`directory` must come before the system's directories in the PATH of every page."""
    for name in SIMULATED:
        (directory / name).symlink_to(SOURCE / "tests/docs/machine.sh")


def addresses(hosts: str) -> str:
    """The hosts of a `bundle` command as addresses with the port, which Shell then moves."""
    hosts = re.sub(r"m(\d)", r"127.0.0.1\1:2380", hosts)
    return hosts.replace("$host", "127.0.0.1${host#m}:2380")


def bundle_script_command() -> str:
    """The command that saves the script with which the pages install a bundle."""
    page = (SOURCE / "docs/PRODUCTION.md").read_text(encoding="utf-8")
    block = page_blocks(page.split("\n## Install the bundle again\n")[1])[0]
    return transcript_steps(block.text)[0].command


class Machines:
    """The machines of one page. Each is installed when a command first names it."""

    def __init__(self, shell: Shell) -> None:
        self.shell = shell
        self.top = shell.directory

    def install(self, name: str) -> None:
        """As the package does, except that only the simulated `apt` starts the node. Root
        also gets the script that a reader has saved from the production page."""
        root = self.top / name
        for directory in DIRECTORIES:
            (root / directory).mkdir(parents=True)
        settings = (SOURCE / "packaging/drax.conf").read_text(encoding="utf-8")
        (root / "etc/drax/drax.conf").write_text(self.moved(name, settings), encoding="utf-8")
        for command in "drax-cli key new /etc/drax/drax.key", bundle_script_command():
            code, printed = self.shell.run(self.script(name, command))
            assert code == 0, printed

    def moved(self, name: str, text: str) -> str:
        """A page's text with the paths of machine `name`, and addresses in place of host names."""
        text = ABSOLUTE_PATH.sub(f"{self.top / name}/", text)
        text = text.replace("0.0.0.0:", f"{name}:")
        text = BUNDLE_HOSTS.sub(lambda match: match[1] + addresses(match[2]), text)
        return re.sub(r"\bm(\d):(?=\d)", r"127.0.0.1\1:", text)

    def moved_back(self, text: str) -> str:
        text = re.sub(rf"{re.escape(str(self.top))}/m\d", "", text)
        return re.sub(r"\b127\.0\.0\.1(\d)\b", r"m\1", text)

    def script(self, name: str, command: str) -> str:
        """A subshell that runs `command` in root's home directory on machine `name`."""
        root = self.top / name
        variables = {
            "MACHINE": root,
            "MACHINE_IP": f"127.0.0.1{name[1]}",
            "MACHINE_PORT": 2380 + self.shell.shift,
            "MACHINE_UNIT": SOURCE / "packaging/systemd/drax.service",
            "HOME": root / "root",
            "ETCDCTL_DIAL_TIMEOUT": "30s",
            "ETCDCTL_COMMAND_TIMEOUT": "30s",
            "DRAX_ENDPOINTS": root / "var/lib/drax",  # or drax-cli would try the real one
        }
        words = " ".join(f"{key}={shlex.quote(str(value))}" for key, value in variables.items())
        patience = "" if WAITS_FOR_DEAD_NODES.search(command) else PATIENT_CLI
        return f"(export {words}; {patience} cd || exit\n{self.moved(name, command)}\n)"

    def run(self, names: list[str], command: str) -> tuple[int, str]:
        """(exit code, what it printed). The code is 0 only if it is 0 on every machine."""
        for name in {*names, *re.findall(r"\bm\d\b", command)}:
            if not (self.top / name).exists():
                self.install(name)
        starts = "".join(f"{self.script(name, command)} & {name}=$!\n" for name in names)
        code, printed = self.shell.run(starts + " && ".join(f"wait ${name}" for name in names))
        return code, self.moved_back(printed)
