"""Packs a directory into a tar file that does not depend on who packs it, or when."""

import gzip
import io
import tarfile
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple


class Access(NamedTuple):
    uid: int
    gid: int
    mode: int


def tar(folder: Path, mtime: int, special: Mapping[str, Access] | None = None) -> bytes:
    """Entries belong to root and are readable by all, except those that `special` names."""

    def normalize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        usual = Access(0, 0, 0o755 if entry.mode & 0o100 else 0o644)
        entry.uid, entry.gid, entry.mode = (special or {}).get(entry.name, usual)
        entry.uname = entry.gname = ""
        entry.mtime = mtime
        return entry

    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path in sorted(folder.iterdir()):
            archive.add(path, path.name, filter=normalize)
    return packed.getvalue()


def compress(data: bytes) -> bytes:
    return gzip.compress(data, compresslevel=6, mtime=0)
