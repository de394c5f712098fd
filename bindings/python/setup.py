"""Bundles libdrax, libdrax_node, drax-cli and the libraries that they need into the wheel.

DRAX_BUILD says where they come from:

    a directory   a finished CMake build of Drax
    none          nowhere: the package will use the libraries of an installed Drax
    (unset)       as none if this release of Drax or a later one is installed, or if this
                  directory is not in a checkout of Drax; else they are compiled

drax-cli needs more libraries than the package does, and is left out if it cannot be built.
The libraries' copies get new names, so that they cannot clash with another libzmq in a process.
"""

import ctypes
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile

import setuptools
from setuptools.command.build_py import build_py

SOURCE = pathlib.Path(__file__).resolve().parent.parent.parent
LIBRARIES = ("cli/libdrax.so.0", "actors/libdrax_node.so.0")
CLI = "drax-cli"  # scripts/ has a program of this name, which starts the bundled one
PREFIX = "drax-"  # drax/_native.py looks for it
WITHOUT_COMPILING = "To use a Drax that you install separately, set DRAX_BUILD=none."
# Every manylinux system has these. A sanitizer's runtime must be preloaded, and so is not copied.
# drax-cli can load the system's libcurl, whose libssl must meet the system's own libcrypto.
SYSTEM = re.compile(r"(ld-.*|lib(c|m|dl|rt|pthread|resolv|gcc_s|stdc\+\+|[a-z]+san|crypto))\.so")


def output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def release(version: str) -> tuple[int, ...]:
    """Without the patch number, because a patch release adds no function."""
    return tuple(map(int, version.split(".")[:2]))


def is_installed(own_version: str) -> bool:
    """Whether the package would find a libdrax that is at least as new as itself."""
    places = ["libdrax.so.0"]
    if draxd := shutil.which("draxd"):
        places.append(str(pathlib.Path(draxd).resolve().parent.parent / "lib/libdrax.so.0"))
    for place in places:
        try:
            version = ctypes.CDLL(place).drax_version
        except (OSError, AttributeError):
            continue
        version.restype = ctypes.c_char_p
        return release(version().decode()) >= release(own_version)
    return False


def succeeds(*command: str | pathlib.Path) -> bool:
    return subprocess.run(command, check=False).returncode == 0


def compile_drax(build: str) -> None:
    """Exits if a tool, or a dependency of the libraries, is missing or too old."""
    failure = f"cannot compile libdrax. {WITHOUT_COMPILING}"
    if not succeeds(SOURCE / "packaging/tools-check.sh", "cmake", "cc", "c++"):
        sys.exit(failure)
    configure = "cmake", "-S", str(SOURCE), "-B", build, "-DCMAKE_BUILD_TYPE=Release"
    targets = ["drax_client", "drax_node"]
    if subprocess.run(configure, capture_output=True, check=False).returncode == 0:
        targets.append("drax_cli")
    elif not succeeds(*configure, "-DDRAX_LIBRARIES_ONLY=ON"):
        sys.exit(failure)
    if not shutil.which("patchelf"):
        sys.exit(f"bundling libdrax needs patchelf. {WITHOUT_COMPILING}")
    jobs = str(len(os.sched_getaffinity(0)))
    output("cmake", "--build", build, "--parallel", jobs, "--target", *targets)


def dependencies(library: pathlib.Path) -> dict[str, pathlib.Path]:
    found = re.findall(r"^\s*(\S+) => (.+) \(0x", output("ldd", library), re.M)
    return {name: pathlib.Path(path) for name, path in found if not SYSTEM.match(name)}


def copy_licenses(libraries: list[pathlib.Path], folder: pathlib.Path) -> None:
    """Copies the copyright files of the Debian packages that the libraries come from."""
    if not shutil.which("dpkg-query"):
        return
    search = ["dpkg-query", "--search", *(f"*/{each.resolve().name}" for each in libraries)]
    found = subprocess.run(search, capture_output=True, text=True, check=False).stdout
    for package in {line.partition(":")[0] for line in found.splitlines()}:
        text = pathlib.Path("/usr/share/doc", package, "copyright")
        if text.exists():
            shutil.copyfile(text, folder / f"{package}.copyright")


def bundle(build: pathlib.Path, folder: pathlib.Path) -> None:
    own = {pathlib.Path(name).name: build / name for name in LIBRARIES}
    if not all(path.exists() for path in own.values()):
        sys.exit(f"DRAX_BUILD: {build} is not a finished build of Drax")
    if not shutil.which("patchelf"):
        sys.exit("bundling libdrax needs patchelf")
    if (build / "bin" / CLI).exists():
        own[CLI] = build / "bin" / CLI
    sources = {name: path for each in own.values() for name, path in dependencies(each).items()}
    sources.update(own)
    renames = [word for name in sources for word in ("--replace-needed", name, PREFIX + name)]
    folder.mkdir(parents=True)
    copy_licenses([path for name, path in sources.items() if name not in own], folder)
    for name, source in sources.items():
        copy = folder / (name if name == CLI else PREFIX + name)
        if name in own:
            output("strip", "--strip-debug", "-o", copy, source)
        else:
            shutil.copyfile(source, copy)
        output("patchelf", *renames, copy)
        if name != CLI:
            output("patchelf", "--set-soname", copy.name, copy)
        output("patchelf", "--set-rpath", "$ORIGIN", "--force-rpath", copy)


def platform_tag() -> str:
    libc, version = platform.libc_ver()
    system = "manylinux_" + "_".join(version.split(".")[:2]) if libc == "glibc" else "linux"
    return f"{system}_{platform.machine()}"


class BuildWithLibraries(build_py):
    def run(self) -> None:
        super().run()
        folder = pathlib.Path(self.build_lib, "drax/libs")
        shutil.rmtree(folder, ignore_errors=True)  # of an earlier build
        build = os.environ.get("DRAX_BUILD")
        version = self.distribution.get_version()
        with tempfile.TemporaryDirectory() as scratch:
            if not build and not is_installed(version) and (SOURCE / "include/drax.h").exists():
                compile_drax(scratch)
                build = scratch
            if not build or build == "none":
                print("libdrax is not bundled: the package needs an installed Drax")
                return
            bundle(pathlib.Path(build), folder)
        if (folder / CLI).exists():  # otherwise the script would hide an installed drax-cli
            self.distribution.scripts = [f"scripts/{CLI}"]
            self.run_command("build_scripts")
        else:
            print("drax-cli is not bundled: it needs all libraries of docs/reference/INSTALL.md")
        wheel = self.distribution.get_command_obj("bdist_wheel")
        wheel.plat_name, wheel.plat_name_supplied = platform_tag(), True


setuptools.setup(cmdclass={"build_py": BuildWithLibraries})
