"""Only the owner of a part of the storage actor or the gateway uses that part's fields."""

import pathlib
import re
import sys

ACTORS = pathlib.Path(__file__).resolve().parents[2] / "actors"

# The files, or folders, of the parts that do not belong to the one file of their own name.
Owners = dict[str, tuple[str, ...]]
STORAGE: Owners = {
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
GATEWAY: Owners = {
    "order": ("limits/order.c", "limits/count_ahead.c", "limits/unknown_users.c"),
    "watch": ("watch.c", "events.c", "questions.c", "watch_list.c"),
}
SEE_THE_GATEWAY = ("gateway_actor.c", "client_of.c", "requests.c", "local.c", "readiness.c")


def foreign_uses(folder: pathlib.Path, owners: Owners, access: str) -> list[str]:
    declarations = (folder / "internal.h").read_text().partition("/* The parts: */")[2]
    parts = re.findall(r"(\w+);", declarations.partition("};")[0])
    assert set(parts) > set(owners), "internal.h does not list the parts"
    return [
        f"{name} uses the fields of `{part}`"
        for name in (str(path.relative_to(folder)) for path in sorted(folder.rglob("*.c")))
        for part in parts
        if not name.startswith(owners.get(part, f"{part}.c"))
        and re.search(rf"self->{part}({access})|= &self->{part};", (folder / name).read_text())
    ]


def main() -> int:
    uses = foreign_uses(ACTORS / "storage", STORAGE, r"\.")
    uses += foreign_uses(ACTORS / "gateway", GATEWAY, r"\.|->")
    uses += [
        f"{path.name} sees the gateway's own struct"
        for path in sorted((ACTORS / "gateway").rglob("*.[ch]"))
        if path.name not in SEE_THE_GATEWAY and "gateway/internal.h" in path.read_text()
    ]
    print("\n".join(uses))
    return 1 if uses else 0


if __name__ == "__main__":
    sys.exit(main())
