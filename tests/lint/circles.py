"""Inside a folder no file calls one that calls it, directly or through others.

Reads which functions the object files of a build define and want, by nm. Folders whose parts belong
together by nature, or whose circle is older than this rule, are named with the files in it: a file
may leave a circle, and none may join one."""

import pathlib
import subprocess
import sys
from collections import defaultdict

from includes import module_of

# Raft itself: elections replicate and replication deposes; who has no space hands over. A
# transaction holds calls of methods. Sessions, locks, leases, keys: what ends one may end another.
KNOWN = {
    "actors/raft/core": "append commit election membership outbox progress raft read_index"
                        " replication space step thrifty transfer",
    "actors/node": "node part",
    "actors/storage": "apply backup open query snapshot storage_actor view watch write",
    "broker/rpc": "decode txn",
    "cli/drax-cli/bench": "load watch work",
    "cli/libdrax": "client drive keeper router wakeup watch watch_read",
    "store/journal": "batch journal recovery walk",
    "store/kv": "leveldb leveldb_buffer leveldb_iterator leveldb_write",
    "store/overlay": "overlay sort",
    "store/state": "expiry heads_read history lease lock session state user waiter write",
}


def objects(build: pathlib.Path) -> dict[str, list[pathlib.Path]]:
    """The object files of the product by the folder of their source."""
    found = defaultdict(list)
    for part in ("broker", "store", "actors", "cli"):
        for path in (build / part).rglob("*.c.o"):
            inside = path.relative_to(build).parts
            target = next(at for at, name in enumerate(inside) if name.endswith(".dir"))
            found[module_of("/".join((part, *inside[target + 1:-1])))].append(path)
    return found


def calls(paths: list[pathlib.Path]) -> dict[str, set[str]]:
    """Which files of a folder each of them calls."""
    defined: dict[str, str] = {}
    wanted = defaultdict(set)
    listing = subprocess.run(["nm", "-A", *paths], capture_output=True, text=True, check=True)
    for line in listing.stdout.splitlines():
        path, _, rest = line.partition(":")
        name = pathlib.PurePath(path).name.removesuffix(".c.o")
        kind, symbol = rest.split()[-2:]
        if kind == "U":
            wanted[name].add(symbol)
        elif kind in "TDRB":
            defined[symbol] = name
    return {name: {defined[symbol] for symbol in symbols if symbol in defined} - {name}
            for name, symbols in wanted.items()}


def in_circles(graph: dict[str, set[str]]) -> set[str]:
    """The files that can reach themselves."""
    def reached(start: str) -> set[str]:
        seen: set[str] = set()
        ahead = list(graph.get(start, ()))
        while ahead:
            name = ahead.pop()
            if name not in seen:
                seen.add(name)
                ahead.extend(graph.get(name, ()))
        return seen
    return {name for name in graph if name in reached(name)}


def main(build: pathlib.Path) -> int:
    """Prints who is in a circle and should not be; 0 when nobody is."""
    wrong = files = 0
    for folder, paths in sorted(objects(build).items()):
        files += len(paths)
        for name in sorted(in_circles(calls(paths)) - set(KNOWN.get(folder, "").split())):
            print(f"{folder}/{name}.c calls a file that calls it")
            wrong += 1
    print(f"{files} files, {wrong} in a new circle")
    return 1 if wrong or files < 100 else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
