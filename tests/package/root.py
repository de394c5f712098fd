"""A clean Debian in a folder, made by debootstrap from the mirror that apt uses here.

Nothing of this machine is mounted there. Each command gets its own pid namespace and /proc.
"""

import atexit
import functools
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
PACKAGES = Path(os.environ["DRAX_PACKAGES"])
APART = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
VARIABLES = {"PATH": "/usr/sbin:/usr/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
INSTALL = "apt-get install -qy --no-install-recommends"


def run(*argv: str | Path) -> str:
    done = subprocess.run(
        argv,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1200,
        check=False,
    )
    assert done.returncode == 0, f"{argv}: {done.returncode}\n{done.stdout[-4000:]}"
    return done.stdout


def manual(heading: str, page: str = "INSTALL.md") -> list[str]:
    """The blocks of text below a heading."""
    section = (TOP / "docs" / page).read_text().split(f"# {heading}\n")[1].split("\n## ")[0]
    return [block.split("```")[0] for block in section.split("```text\n")[1:]]


@functools.cache
def work() -> Path:
    folder = tempfile.mkdtemp(prefix="drax-test-")
    atexit.register(run, "rm", "-rf", "--one-file-system", folder)
    return Path(folder)


@functools.cache
def base() -> Path:
    path = work() / "base"
    mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Codename: bookworm")
    run(*APART, "debootstrap", "--variant=minbase", "bookworm", path, mirrors.split()[0])
    (path / "etc/apt/apt.conf.d/mirror").write_text(
        run("apt-config", "dump", "--no-empty", "Acquire")
    )
    (path / "etc/dpkg/dpkg.cfg.d/quick").write_text("force-unsafe-io\n")
    shutil.copy("/etc/hosts", path / "etc")
    shutil.copytree(PACKAGES, path / "packages")
    return path


class Root:
    def __init__(self, name: str) -> None:
        self.path = work() / name
        run("cp", "-a", base(), self.path)
        self.run("apt-get update -q", network=True)

    def run(self, script: str, network: bool = False) -> str:
        """Without `network` it has a loopback of its own."""
        alone = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        inside = [*APART, f"--root={self.path}", "--mount-proc", "env", "-i"]
        variables = [f"{name}={value}" for name, value in VARIABLES.items()]
        return run(*([] if network else alone), *inside, *variables, "bash", "-ec", script)
