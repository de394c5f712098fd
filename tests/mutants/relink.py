"""relink.py: makes broken programs from one build of the unchanged sources.

A variant's files are compiled with the commands of that build. Only the programs and the shared
libraries that contain those files are linked again, into a folder of the variant's own:

    FOLDER/bin/       the programs; an unchanged one is a hard link, because draxd finds its helper
                      programs beside itself
    FOLDER/lib/       the changed shared libraries, for LD_LIBRARY_PATH
    FOLDER/as-etcd/   the link that runs this draxd in the place of etcd

Invariant: neither the sources nor the build change, so variants can be made at the same time."""

import json
import os
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from variant import TOP, Variant, VariantError

# Assertions stay on in this type of build. Debug information would only slow the compiler down.
# Some compilers write DT_RPATH, which would make a program load the unbroken library.
OPTIONS = ["-DCMAKE_BUILD_TYPE=Release", "-DDRAX_TESTS=ON", "-DDRAX_SANITIZE=OFF",
           *(f"-DCMAKE_{kind}_LINKER_FLAGS=-Wl,--enable-new-dtags" for kind in ("EXE", "SHARED"))]
SONAME = "-Wl,-soname,"
DEPENDENCY_FILE = "-Wl,--dependency-file="


def output_of(command: list[str]) -> str:
    return command[command.index("-o") + 1]


def with_option(command: list[str], option: str, value: Path) -> list[str]:
    at = command.index(option) + 1
    return [*command[:at], str(value), *command[at + 1:]]


class Build:
    """The optimized build of the unchanged sources. Paths are relative to its folder."""

    def __init__(self, folder: Path, targets: set[str]) -> None:
        self.folder = folder
        self.compiles: dict[str, list[list[str]]] = {}  # several targets may compile one source
        self.archives: dict[str, list[str]] = {}
        self.links: dict[str, list[str]] = {}
        self.tool("cmake", "-G", "Ninja", "-S", str(TOP), "-B", str(folder), *OPTIONS)
        self.tool("ninja", "-C", str(folder), *targets)
        for entry in json.loads((folder / "compile_commands.json").read_text()):
            source = os.path.relpath(entry["file"], TOP)
            self.compiles.setdefault(source, []).append(shlex.split(entry["command"]))
        for line in self.tool("ninja", "-C", str(folder), "-t", "commands", *targets).splitlines():
            for step in line.split(" && "):
                self.step_note(step)

    @staticmethod
    def tool(*command: str) -> str:
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            raise VariantError(f"the unchanged sources do not build:\n{done.stdout[-2000:]}")
        return done.stdout

    def step_note(self, step: str) -> None:
        if " qc " in step:
            _, _, archive, *members = shlex.split(step)
            self.archives[archive] = members
        elif " -o " in step and " -c " not in step:
            command = [word for word in shlex.split(step) if not word.startswith(DEPENDENCY_FILE)]
            self.links[output_of(command)] = command

    def find(self, name: str) -> str:
        """The path of the program or the shared library with this file name."""
        return next(path for path in self.links if os.path.basename(path) == name)

    def objects(self, path: str) -> set[str]:
        """The object files that the linker is offered for a program or a shared library."""
        return {item for word in self.links[path] for item in self.archives.get(word, [word])}

    def libraries(self, path: str) -> set[str]:
        """Our own shared libraries that a program or a shared library loads."""
        direct = {word for word in self.links[path] if word != path and word in self.links}
        return direct.union(*map(self.libraries, direct))


class Installation:
    """The programs of a variant, in `folder`. Without a variant, they are unchanged."""

    def __init__(self, build: Build, variant: Variant | None, folder: Path) -> None:
        self.build = build
        self.folder = folder
        self.bin = folder / "bin"
        self.lib = folder / "lib"
        self.texts: dict[str, str] = variant.broken() if variant else {}
        self.compiled: dict[str, str] = {}  # the replacement for each object file of the build
        self.bin.mkdir()
        self.lib.mkdir()
        shutil.copytree(build.folder / "as-etcd", folder / "as-etcd", symlinks=True)

    def add(self, programs: Iterable[str]) -> None:
        """Installs the programs with these file names. Together they must have all the changes."""
        paths = {self.build.find(name) for name in programs}
        libraries = {library for path in paths for library in self.build.libraries(path)}
        missing = set(self.texts)
        for path in sorted(paths | libraries):
            changes = self.changes(path)
            missing -= set(changes)
            if path in libraries:
                soname = next(word for word in self.build.links[path] if word.startswith(SONAME))
                target = self.lib / soname.removeprefix(SONAME)
            else:
                target = self.bin / os.path.basename(path)
            if target.exists():
                continue
            if changes:
                self.link(path, changes, target)
            elif path in paths:
                os.link(self.build.folder / path, target)
        if missing:
            raise VariantError(f"its catcher is not made from {', '.join(sorted(missing))}")

    def changes(self, path: str) -> dict[str, list[str]]:
        """The changed sources of a program or a shared library, with their compile commands."""
        objects = self.build.objects(path)
        return {source: command for source in self.texts
                for command in self.build.compiles.get(source, []) if output_of(command) in objects}

    def compile(self, source: str, command: list[str]) -> str:
        """Warnings are off, because broken code may leave things unused."""
        original = output_of(command)
        if original not in self.compiled:
            copy, output = self.folder / source, self.folder / f"{len(self.compiled)}.o"
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(self.texts[source])
            self.tool([*with_option(with_option(command, "-c", copy), "-o", output), "-w"])
            self.compiled[original] = str(output)
        return self.compiled[original]

    def link(self, path: str, changes: dict[str, list[str]], target: Path) -> None:
        """The broken objects come before the archives, so the linker never takes the originals."""
        broken = [self.compile(source, command) for source, command in changes.items()]
        command = [word for word in with_option(self.build.links[path], "-o", target)
                   if word not in self.compiled]
        at = command.index("-o")
        self.tool(command[:at] + broken + command[at:])

    def tool(self, command: list[str]) -> None:
        done = subprocess.run(command, cwd=self.build.folder, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode:
            raise VariantError("does not compile\n  " + "\n  ".join(done.stdout.splitlines()[:4]))
