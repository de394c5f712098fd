"""Only the owner of a part of the storage actor uses that part's fields."""

import pathlib
import re
import sys

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "actors/storage"

# The files, or folders, of the parts that do not belong to the one file of their own name.
OWNERS = {
    "writes": ("write.c",),
    "space": ("reserve.c", "flush.c"),
    "queries": ("query.c",),
    "scans": ("scan.c",),
    "views": ("view.c",),
    "sessions": ("snapshot.c",),
    "staging": ("receive.c",),
    "damage": ("repair/",),
    "loss": ("repair/",),
    "scrub": ("repair/scrub.c", "repair/verify.c"),
    "digests": ("repair/verify.c",),
    "status": ("storage_actor.c",),
}


def main() -> int:
    declarations = (FOLDER / "internal.h").read_text().partition("/* The parts: */")[2]
    parts = re.findall(r"(\w+);", declarations.partition("};")[0])
    assert set(parts) > set(OWNERS), "internal.h does not list the parts"
    uses = [
        f"{name} uses the fields of `{part}`"
        for name in (str(path.relative_to(FOLDER)) for path in sorted(FOLDER.rglob("*.c")))
        for part in parts
        if not name.startswith(OWNERS.get(part, f"{part}.c"))
        and re.search(rf"self->{part}\.|= &self->{part};", (FOLDER / name).read_text())
    ]
    print("\n".join(uses))
    return 1 if uses else 0


if __name__ == "__main__":
    sys.exit(main())
