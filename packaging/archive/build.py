"""build.py BUILD OUT: makes the self-contained archive and its OCI image. `./run dist` calls it.

The archive holds the programs of the build tree BUILD and every library that they load, including
the C library and its loader. launcher.c describes the layout. image.py wraps the same files.
"""

import ctypes
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

import image
import pack

SOURCE = Path(__file__).resolve().parents[2]
LOADED_ON_DEMAND = "libcurl.so.4"  # by drax-cli import
COMPILER_RUNTIME = {"libstdc++.so.6", "libgcc_s.so.1"}


def output(*argv: str | Path) -> str:
    return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True).stdout


def library_find(name: str) -> Path:
    """Asks the system's loader."""
    ctypes.CDLL(name)
    mapped = re.search(rf"/.*/{re.escape(name)}.*", Path("/proc/self/maps").read_text())
    assert mapped
    return Path(mapped[0])


def libraries_find(files: list[Path]) -> tuple[Path, dict[str, Path]]:
    """Returns the loader, and the libraries that `files` need, by the names that they ask for."""
    listing = output("ldd", *files)
    missing = re.findall(r"(\S+) => not found", listing)
    if missing:
        sys.exit(f"build.py: cannot find {', '.join(sorted(set(missing)))}")
    loader = Path(re.findall(r"^\t(/\S+)", listing, re.M)[0])
    needed = re.findall(r"^\t([^/\s]+) => (.+) \(0x", listing, re.M)
    return loader, {name: Path(path) for name, path in needed} | {loader.name: loader}


def packaged_find(name: str, path: Path) -> Path:
    """Prefers Debian's version of a library to the one that the loader has found. That may belong
    to a newer GCC, whose libstdc++ is ten times as large, and whose license dpkg cannot name."""
    if not shutil.which("dpkg-query"):
        return path
    folder = sysconfig.get_config_var("MULTIARCH")
    search = ["dpkg-query", "-S", f"*/{folder}/{name}*"]
    listing = subprocess.run(search, capture_output=True, text=True, check=False).stdout
    # The link that has the library's name may lead to the newer file, so links do not count.
    owned = map(Path, re.findall(rf": (/.*/{re.escape(name)}[.\d]*)$", listing, re.M))
    return next((file for file in owned if not file.is_symlink()), path)


def programs_add(top: Path, staged: Path, launcher: Path) -> list[Path]:
    """Returns the system's libraries that were copied."""
    programs = sorted((staged / "bin").iterdir())
    on_demand = library_find(LOADED_ON_DEMAND)
    loader, libraries = libraries_find([*programs, on_demand])
    libraries[LOADED_ON_DEMAND] = on_demand
    for name in COMPILER_RUNTIME & libraries.keys():
        libraries[name] = packaged_find(name, libraries[name])
    for folder in ("bin", "lib/drax", "libexec/drax/loader"):
        (top / folder).mkdir(parents=True)
    shutil.copytree(staged / "libexec/drax/as-etcd", top / "libexec/drax/as-etcd", symlinks=True)
    for name, path in libraries.items():
        shutil.copy(path, top / "lib/drax" / name)
    launcher = Path(shutil.copy(launcher, staged))  # a hard link needs the same file system
    for program in programs:
        shutil.copy(program, top / "libexec/drax")
        os.link(launcher, top / "bin" / program.name)
        (top / "libexec/drax/loader" / program.name).symlink_to(f"../../../lib/drax/{loader.name}")
    return [path for path in libraries.values() if staged not in path.parents]


def licenses_add(folder: Path, libraries: list[Path]) -> None:
    """Records which packages the libraries come from, for their licenses and security updates."""
    folder.mkdir(parents=True)
    if not shutil.which("dpkg-query"):
        print("build.py: without dpkg, the libraries' licenses are not included", file=sys.stderr)
        return
    # dpkg may know a file in /usr/lib under /lib, so the patterns leave that part open.
    patterns = [f"*/{path.resolve().parent.name}/{path.resolve().name}" for path in libraries]
    owners = subprocess.run(["dpkg-query", "-S", *patterns], stdout=subprocess.PIPE, text=True)
    packages = sorted({line.split(": ")[0] for line in owners.stdout.splitlines()})
    columns = "${Package} ${Version} ${source:Package}\n"
    (folder / "packages.txt").write_text(output("dpkg-query", "-W", "-f", columns, *packages))
    for name in (package.split(":")[0] for package in packages):
        notice = Path("/usr/share/doc", name, "copyright")
        if notice.exists():
            shutil.copy(notice, folder / name)
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")


def documents_add(top: Path, staged: Path) -> None:
    shutil.copytree(staged / "share", top / "share")
    shutil.copytree(SOURCE / "docs", top / "share/doc/drax/docs")
    shutil.copy(SOURCE / "README.md", top / "share/doc/drax")
    shutil.copy(SOURCE / "packaging/drax.conf", top / "share/drax")
    for folder in ("systemd", "container"):
        shutil.copytree(SOURCE / "packaging" / folder, top / "share/drax" / folder)


def commit_time() -> int:
    """The time of every file, so that the same programs give the same archive."""
    if "SOURCE_DATE_EPOCH" in os.environ:
        return int(os.environ["SOURCE_DATE_EPOCH"])
    try:
        return int(output("git", "-C", SOURCE, "log", "-1", "--format=%ct"))
    except (OSError, subprocess.CalledProcessError):
        return int((SOURCE / "CMakeLists.txt").stat().st_mtime)


def main(build: Path, out: Path) -> None:
    version = output(build / "bin/draxd", "--version").split()[-1]
    name = f"drax-{version}-linux-{platform.machine()}"
    mtime = commit_time()
    out.mkdir(parents=True, exist_ok=True)
    for old in out.glob("drax-*-linux-*"):
        if old.is_file():
            old.unlink()
    with tempfile.TemporaryDirectory(prefix="drax-dist-") as work:
        staged, top = Path(work, "staged"), Path(work, f"archive/drax-{version}")
        output("cmake", "--install", build, "--strip", "--prefix", staged)
        output(SOURCE / "packaging/portable.sh", staged)
        libraries = programs_add(top, staged, build / "packaging/drax_launcher")
        documents_add(top, staged)
        licenses_add(top / "share/doc/drax/licenses", libraries)
        (out / f"{name}.tar.gz").write_bytes(pack.compress(pack.tar(top.parent, mtime)))
        (out / f"{name}.oci.tar").write_bytes(image.make(top, Path(work), version, mtime))
    print(*sorted(out.glob(f"{name}.*")), sep="\n")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
