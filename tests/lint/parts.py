"""Only the owner of a part of an actor uses that part's fields. In the raft actor, only one file
changes each field."""

import pathlib
import re
import sys
from collections import defaultdict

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
RAFT: Owners = {
    "refused": ("claims.c",),
    "pushes": ("push.c",),
    "fleet": ("membership/fleet.c",),
    "leave": ("membership/leave.c",),
    "client": ("membership/client_of.c",),
}
# The fields of the raft actor's parts that other files may read.
RAFT_SHOWS = {
    "digests": "damage disputed",
    "leave": "stop stop_ms last_call_index led_ms",
    "pull": "from patience_ms",
    "repair": "met",
}
# The fields of the raft actor that several files change.
RAFT_SHARES = {
    # Any of these files can make something due.
    "client_due": "client_of raft_actor",
    "connect_ms": "client_of members",
    "members_ms": "members not_member",
    "seats_ms": "fleet leave",
    "status_due": "client_of digests leave post raft_actor ready",
    # start.c sets these for a new core, or for a new cluster.
    "callers": "admin start",
    "digests": "digests start",
    "foreign_ms": "superseded start",
    "gateway_boot": "receive start",
    "latest": "members start",
    "no_space": "receive start",
    "previous": "members start",
    "repair": "repair start",
    "status_role": "ready start",
    "told": "members start",
    # One file sets these, and another uses them up.
    "acked": "receive ready",
    "random": "raft_actor post",
    "reads_wanted": "receive ready raft_actor",
    # Each part of a row has its own file.
    "peers": "member_log members peer_table quorum_rtt start",
}
SEE_THE_GATEWAY = ("gateway_actor.c", "client_of.c", "requests.c", "local.c", "readiness.c")


def parts_of(folder: pathlib.Path, owners: Owners) -> list[str]:
    declarations = (folder / "internal.h").read_text().partition("/* The parts: */")[2]
    parts = re.findall(r"(\w+)(?:\[\w+\])?;", declarations.partition("};")[0])
    assert set(parts) > set(owners), "internal.h does not list the parts"
    return parts


def foreign_uses(folder: pathlib.Path, owners: Owners, access: str) -> list[str]:
    return [
        f"{name} uses the fields of `{part}`"
        for name in (str(path.relative_to(folder)) for path in sorted(folder.rglob("*.c")))
        for part in parts_of(folder, owners)
        if not name.startswith(owners.get(part, f"{part}.c"))
        and re.search(rf"self->{part}({access})|= &self->{part};", (folder / name).read_text())
    ]


def raft_sources() -> dict[str, str]:
    """The raft actor's files, with ACTOR for the actor. The seeker's `self` is another struct."""
    folder = ACTORS / "raft"
    sources = {}
    for path in sorted([*folder.glob("*.c"), *folder.glob("membership/*.c")]):
        text = path.read_text()
        actor = r"\bself->" if "raft_actor_t *self" in text else r"\b(self->)?raft->"
        sources[str(path.relative_to(folder))] = re.sub(actor, "ACTOR->", text)
    return sources


def raft_foreign_uses() -> list[str]:
    """A part may be reset as a whole, which raft_foreign_changes judges."""
    return [
        f"{name} uses the fields of `{part}`"
        for part in parts_of(ACTORS / "raft", RAFT)
        for name, text in raft_sources().items()
        if name not in RAFT.get(part, (f"{part}.c",))
        and not set(re.findall(rf"ACTOR->{part}\b(?! = )\.?(\w*)", text))
        <= set(RAFT_SHOWS.get(part, "").split())
    ]


def raft_foreign_changes() -> list[str]:
    """A change is an assignment, a pointer that is not const, or a copy into the field."""
    change = re.compile(
        r"ACTOR->(\w+)(?:\.\w+|\[[^]]*\])*(?: [-+*%|&]?= |\+\+|--)"
        r"|(?:\+\+|--|\b(?:memcpy|memset|config_assign)\(&?)ACTOR->(\w+)"
        r"|(?<!const )\b\w+_t \*\w+ = (?:&ACTOR->(\w+)\b(?![\w.]*->)|ACTOR->(\w+);)"
    )
    changers = defaultdict(set)
    for name, text in raft_sources().items():
        for groups in change.findall(text):
            changers["".join(groups)].add(pathlib.PurePath(name).stem)
    assert len(changers) > 50, "the raft actor's fields were not found"
    return [
        f"`{field}` is changed by {' '.join(sorted(names))}, which RAFT_SHARES does not say"
        for field, names in sorted(changers.items())
        if (names if len(names) > 1 else set()) != set(RAFT_SHARES.get(field, "").split())
    ]


def main() -> int:
    uses = foreign_uses(ACTORS / "storage", STORAGE, r"\.")
    uses += foreign_uses(ACTORS / "gateway", GATEWAY, r"\.|->")
    uses += raft_foreign_uses() + raft_foreign_changes()
    uses += [
        f"{path.name} sees the gateway's own struct"
        for path in sorted((ACTORS / "gateway").rglob("*.[ch]"))
        if path.name not in SEE_THE_GATEWAY and "gateway/internal.h" in path.read_text()
    ]
    print("\n".join(uses))
    return 1 if uses else 0


if __name__ == "__main__":
    sys.exit(main())
