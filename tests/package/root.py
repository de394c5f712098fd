"""A clean Debian in a folder, made by debootstrap from the mirror that apt uses here.

Nothing of this machine is mounted there. Each command gets its own pid namespace and /proc.

Each test works in a copy of a prepared root, which contains no part of Drax. If DRAX_TEST_ROOTS
names a folder, the prepared roots are kept there for the next run.
"""

import atexit
import functools
import hashlib
import os
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterable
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


def manual(heading: str, page: str = "reference/INSTALL.md") -> list[str]:
    """The blocks of text below a heading."""
    section = (TOP / "docs" / page).read_text().split(f"# {heading}\n")[1].split("\n## ")[0]
    return [block.split("```")[0] for block in section.split("```text\n")[1:]]


@functools.cache
def work() -> Path:
    folder = tempfile.mkdtemp(prefix="drax-test-")
    atexit.register(run, "rm", "-rf", "--one-file-system", folder)
    return Path(folder)


def dependencies_install(packages: Iterable[Path]) -> str:
    """A command that installs what the packages depend on, apart from each other."""
    fields = (run("dpkg-deb", "--field", package, "Depends") for package in packages)
    wanted = {name.strip() for field in fields for name in field.split(",") if "drax" not in name}
    return f"apt-get satisfy -qy --no-install-recommends {shlex.join(sorted(wanted))}"


def inside(path: Path, script: str, network: bool) -> str:
    alone = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    enter = [*APART, f"--root={path}", "--mount-proc", "env", "-i"]
    variables = [f"{name}={value}" for name, value in VARIABLES.items()]
    return run(*([] if network else alone), *enter, *variables, "bash", "-ec", script)


def kept(name: str, make: Callable[[Path], None]) -> Path:
    """A prepared root. It gets its name only when `make` has succeeded."""
    path = Path(os.environ.get("DRAX_TEST_ROOTS") or work()).resolve() / name
    if not path.exists():
        part = path.with_suffix(".part")
        path.parent.mkdir(parents=True, exist_ok=True)
        run("rm", "-rf", "--one-file-system", part)
        make(part)
        part.rename(path)
    return path


def bootstrap(path: Path) -> None:
    mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Codename: bookworm")
    run(*APART, "debootstrap", "--variant=minbase", "bookworm", path, mirrors.split()[0])
    (path / "etc/apt/apt.conf.d/mirror").write_text(
        run("apt-config", "dump", "--no-empty", "Acquire")
    )
    (path / "etc/dpkg/dpkg.cfg.d/quick").write_text("force-unsafe-io\n")
    shutil.copy("/etc/hosts", path / "etc")
    inside(path, "apt-get clean", network=False)


def prepared(*scripts: str) -> Path:
    """A minimal Debian in which the scripts have run, with access to the mirror. The result of each
    script is kept, so put first what changes least often."""
    if not scripts:
        return kept("base", bootstrap)

    def make(path: Path) -> None:
        run("cp", "-a", prepared(*scripts[:-1]), path)
        inside(path, f"{scripts[-1]}\napt-get clean", network=True)

    return kept(hashlib.sha256(repr(scripts).encode()).hexdigest()[:16], make)


class Root:
    """A copy of a prepared root, with the packages in /packages. It has never seen the compiler
    that built them."""

    def __init__(self, name: str, *preparation: str) -> None:
        self.path = work() / name
        run("cp", "-a", prepared("apt-get update -q", *preparation), self.path)
        shutil.copytree(PACKAGES, self.path / "packages")

    def run(self, script: str, network: bool = False) -> str:
        """Without `network` it has a loopback of its own."""
        return inside(self.path, script, network)
