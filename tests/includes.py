"""Who may see whom (docs/internals/architecture.md): every include is in the table below.

A folder's own files see each other. Another folder is seen by the headers that it shows, if the
table allows it at all. A subfolder that is not in the table only groups the files of its parent.
The raft core sees little even of the standard library: it is pure."""

import pathlib
import re
import sys

# What each folder shows to others.
SHOWS = {
    "include": "drax drax_node",
    "broker/base": "array availability base64 clock decimal etcd_signature grpc list_restart"
                   " minmax outfile protobuf root_role slice standing utf8 varint web_user",
    "broker": "address curve direct_hook error layout limits location log lookup memory parent_only thread",
    "broker/text": "etcd_terms flag nearest text zpl",
    "broker/x509": "chain",
    "broker/password": "bcrypt",
    "broker/keys": "handshake keys local",
    "broker/pack": "map pack payload unpack",
    "broker/message": "block codec etcd_request message past roster sender share",
    "broker/rpc": "client members rpc",
    "broker/stats": "exposition stats",
    "broker/link": "endpoint link monitor queue zap",
    "broker/config": "config memory_limit",
    "store": "bytes crc32c hash",
    "store/fs": "fs pace",
    "store/journal": "commit_note journal sync_note",
    "store/values": "old_file value_log",
    "store/kv": "kv gaps",
    "store/overlay": "merge",
    "store/record": "history locked_data meta principal record role version",
    "store/state": "snapshot state sum users",
    "store/etcd": "bolt conversion reader wal writer",
    "store/home": "accept anchor claim classify contents home keyed member_folder mounts nest owner"
                  " plan prepare restore saved shadow survey takeover",
    "actors": "actor",
    "actors/raft/core": "group raft rtt",
    "actors/raft": "raft_actor seeker",
    "actors/storage": "salvage storage_actor worker",
    "actors/gateway": "envelope gateway_actor",
    "actors/life": "direct extra_port host life lines loop",
    "actors/draxd": "memory process run watchdog",
    "actors/etcd/transport": "call certificates etcd.pb-c methods server",
    "actors/etcd/services": "services",
    "actors/etcd": "",
    "actors/node": "",
    "cli/libdrax": "",
    "cli/drax-cli": "cli default_node interrupt",
    "cli/drax-cli/text": "format json keylist records request_options words",
    "cli/drax-cli/bench": "bench",
    "cli/drax-cli/commands": "",
    "cli/drax-cli/doctor": "doctor",
    "cli/status": "backups collector json_path sizes verdict",
    "cli/drax-web": "",
}

BROKER = "broker broker/pack broker/message broker/rpc broker/config broker/keys broker/stats"

# Every folder may include the helpers of this one.
BASE = "broker/base"

# Which other folders each folder may include.
MAY_SEE = {
    "include": "",
    "broker/base": "",
    "broker": "",
    "broker/text": "broker",
    "broker/x509": "",
    "broker/password": "",
    "broker/keys": "broker broker/text",
    "broker/pack": "broker",
    "broker/message": "broker broker/pack",
    "broker/rpc": "broker broker/pack broker/message",
    "broker/stats": "broker broker/pack broker/message broker/rpc",
    "broker/link": "broker broker/keys broker/pack broker/message",
    "broker/config": "broker broker/text broker/message broker/keys",
    "store": "broker broker/pack",
    "store/fs": "broker",
    "store/journal": "store store/fs broker broker/message",
    "store/values": "store store/fs broker broker/pack",
    "store/kv": "store store/fs store/values broker broker/pack",
    "store/overlay": "store store/kv broker",
    "store/record": "store store/kv broker broker/pack broker/message",
    "store/state": "store store/kv store/overlay store/record broker broker/pack broker/message broker/rpc",
    "store/etcd": "store store/record store/state broker broker/pack broker/rpc",
    "store/home": f"store store/etcd store/fs store/journal store/record store/state {BROKER}",
    "actors": "broker/message",
    "actors/raft/core": "broker broker/message",
    "actors/raft": f"actors actors/raft/core {BROKER}",
    "actors/storage": f"actors store store/state store/journal store/home store/kv store/fs"
                      f" {BROKER}",
    "actors/gateway": f"actors {BROKER} broker/text",
    "actors/life": f"actors actors/raft actors/storage actors/gateway store/home store/fs {BROKER}"
                   " broker/link",
    "actors/draxd": f"actors/life actors/storage store/home store/fs {BROKER} broker/link"
                    " broker/text",
    "actors/etcd/transport": "broker broker/x509 broker/pack broker/config broker/stats",
    "actors/etcd/services": f"actors/etcd/transport actors/gateway actors/storage store/etcd {BROKER} broker/password",
    "actors/etcd": "actors/draxd actors/etcd/transport actors/etcd/services actors/storage store/home broker broker/config broker/keys",
    "actors/node": f"include actors/life actors/storage store/etcd store/home store/fs {BROKER} broker/link broker/text",
    "cli/libdrax": "include broker broker/keys broker/pack broker/text",
    "cli/drax-cli": "include broker/text cli/drax-cli/text",
    "cli/drax-cli/text": "include broker/text",
    "cli/drax-cli/bench": "include cli/drax-cli cli/drax-cli/text",
    "cli/drax-cli/commands": "include actors/etcd/transport broker/text broker/x509 broker/password cli/drax-cli cli/drax-cli/text cli/drax-cli/bench cli/drax-cli/doctor cli/status",
    "cli/drax-cli/doctor": "include cli/drax-cli/text cli/status",
    "cli/status": "include cli/drax-cli/text",
    "cli/drax-web": "include broker broker/keys broker/config broker/stats cli/status cli/drax-cli/doctor cli/drax-cli/text",
}

CORE = "actors/raft/core"
CORE_SEES = ("broker/base/array.h", "broker/base/minmax.h", "broker/error.h",
             "broker/limits.h", "broker/message/message.h")
CORE_SYSTEM = ("assert.h", "stdbool.h", "stddef.h", "stdint.h", "stdlib.h", "string.h")


def module_of(folder: str) -> str:
    """The folder of the tables that `folder` is, or whose files it groups."""
    return folder if folder in SHOWS else folder.rpartition("/")[0]


def allowed(folder: str, included: str) -> bool:
    """May a file of `folder` include "included"?"""
    home, _, header = included.rpartition("/")
    home = module_of(home or "include")
    if home == folder:
        return True
    if folder == CORE and included not in CORE_SEES:
        return False
    visible = [BASE, *MAY_SEE[folder].split()] if folder != "include" else []
    return home in visible and header.removesuffix(".h") in SHOWS[home].split()


def wrong_includes(path: pathlib.Path, folder: str) -> list[str]:
    """What a file includes and must not."""
    text = path.read_text(encoding="utf-8")
    wrong = [name for name in re.findall(r'^#include "([^"]+)"', text, re.M) if not allowed(folder, name)]
    if folder == CORE:
        wrong += [name for name in re.findall(r"^#include <([^>]+)>", text, re.M) if name not in CORE_SYSTEM]
    return wrong


def main(top: pathlib.Path) -> int:
    """Prints what is wrong; 0 when nothing is."""
    files = wrong = 0
    for part in ("include", "broker", "store", "actors", "cli"):
        for path in sorted([*(top / part).rglob("*.[ch]"), *(top / part).rglob("*.cc")]):
            files += 1
            for name in wrong_includes(path, module_of(path.parent.relative_to(top).as_posix())):
                print(f"{path.relative_to(top)} must not include {name}")
                wrong += 1
    print(f"{files} files, {wrong} includes that are not in the table")
    return 1 if wrong or files < 50 else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
