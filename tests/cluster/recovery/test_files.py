"""Every small file of a data directory has a row in store/home/files.c."""

import fnmatch
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

from harness import DRAXD, DraxTestCase, environment

TOP = Path(__file__).resolve().parents[3]
ROWS = dict(re.findall(r'\{"(.*)", SET_ASIDE_(\w+),', (TOP / "store/home/files.c").read_text()))

# How the source code names a file in the folder FOLDER: in a path, or as the next argument.
USES = (r'"%[.\d]*s/([\w.-]+)[^"]*",\s+FOLDER\b',
        r'(?:text_save|fs_replace|home_lock|path_join)\([^,;]+,\s+FOLDER,\s+"([\w.-]+)',
        r'layout_path\(FOLDER,\s+"([\w.-]+)')


def without_row(names: Iterable[str]) -> set[str]:
    return {name for name in names if not any(fnmatch.fnmatch(name, row) for row in ROWS)}


def listing(home: Path) -> set[str]:
    paths = [*home.glob("*"), *home.glob("state/[!0-9]*")]
    return {str(path.relative_to(home)) for path in paths}


def names_in_source() -> set[str]:
    texts = {path: path.read_text() for folder in ("actors", "broker", "store")
             for path in (TOP / folder).rglob("*.[ch]")}
    macros = dict(re.findall(r'(?m)^#define (\w+) ("[\w./-]+")', "".join(texts.values())))
    names: set[str] = set()
    for path, text in texts.items():
        text = re.sub(r"\b[A-Z]+_\w+", lambda word: macros.get(word[0], word[0]), text)
        text = text.replace('" "', "")
        in_home = path.parent.name == "home" and path.stem.startswith(("home", "members"))
        home = "directory" if in_home else r"[\w.>-]*home"
        for prefix, folder in ("", home), ("state/", "states"):
            for use in USES:
                names |= {prefix + name for name in re.findall(use.replace("FOLDER", folder), text)}
    return names - {"."}  # the directory itself


class Files(DraxTestCase):
    def test_the_files_in_the_source_code(self) -> None:
        """This also finds those that a node writes only after a fault."""
        names = names_in_source() - {"drax-conversion"}  # a data directory of its own
        self.assertEqual(without_row(names), set())
        self.assertEqual(set(ROWS) - names, {"confirmed-*"})  # whose name is computed

    def test_the_files_of_a_real_node_and_where_set_aside_leaves_them(self) -> None:
        node = self.node()
        node.call("put", "k", "v")
        node.stop()
        home = Path(node.home)
        subprocess.run([DRAXD, "confirm-restore", "--home", home], env=environment(), check=True)
        self.assertEqual(without_row(listing(home)), set())
        for name in ROWS.keys() - {"confirmed-*"}:
            (home / name).touch()
        before = listing(home)
        subprocess.check_output([DRAXD, "set-aside", "--home", home], env=environment())
        moved = {name for name, action in ROWS.items() if action != "LEAVES"}
        self.assertEqual(listing(home / "old-1"), moved)
        self.assertEqual(listing(home), before - moved | {"old-1"})
