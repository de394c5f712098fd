"""Makes an OCI image of the unpacked archive, without a container engine.

The result is an OCI image layout in a tar file, with one layer. It also has the manifest.json that
`docker load` needed before Docker 25.
"""

import hashlib
import json
import platform
import shutil
import time
from pathlib import Path

import pack

UID = 900
MEDIA = "application/vnd.oci.image"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}  # the others have the kernel's names
CONFIG: dict[str, object] = {
    "User": f"{UID}:{UID}",
    "Entrypoint": ["/opt/drax/bin/draxd"],
    "WorkingDir": "/var/lib/drax",
    "Env": [
        "PATH=/opt/drax/bin:/usr/local/bin",
        "LANG=C.UTF-8",
        # Below the volume, because Kubernetes changes the mode of a volume's top directory.
        "DRAX_HOME=/var/lib/drax/home",
        "DRAX_KEY=/var/lib/drax/drax.key",
        "DRAX_ADDR=0.0.0.0:2380",
        "DRAX_ADVERTISE=auto",
        # A container has no durable place outside its volume.
        "DRAX_WITNESS_DIR=none",
    ],
    "Volumes": {"/var/lib/drax": {}},
    "ExposedPorts": {f"{port}/tcp": {} for port in (2379, 2380, 2381, 2382)},
}
# A new named volume takes its owner from the directory that it is mounted on. The group may write
# too, because some platforms run images with an arbitrary uid in group 0.
WRITABLE = {
    "etc/drax": pack.Access(UID, 0, 0o770),
    "var/lib/drax": pack.Access(UID, 0, 0o770),
    "var/backups/drax": pack.Access(UID, 0, 0o770),
    "var/lib/etcd": pack.Access(UID, 0, 0o770),  # the usual data directories of etcd
    "etcd-data": pack.Access(UID, 0, 0o770),
    "tmp": pack.Access(0, 0, 0o1777),
}
FILES = {
    "etc/passwd": f"root:x:0:0::/:/nonexistent\ndrax:x:{UID}:{UID}::/var/lib/drax:/nonexistent\n",
    "etc/group": f"root:x:0:\ndrax:x:{UID}:\n",
    "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
}
# For line editing in `drax-cli shell`. They are copied if this system has them.
OPTIONAL = ("lib/terminfo/x/xterm", "usr/lib/locale/C.utf8/LC_CTYPE")


def layer_make(top: Path, root: Path, mtime: int) -> bytes:
    shutil.copytree(top, root / "opt/drax", symlinks=True)
    for name in (*WRITABLE, "dev", "proc", "sys", "usr/local/bin"):
        (root / name).mkdir(parents=True)
    (root / "usr/local/bin/etcd").symlink_to("../../../opt/drax/bin/draxd")
    for name, text in FILES.items():
        (root / name).write_text(text)
    for name in OPTIONAL:
        for source in (Path("/", name), Path("/usr/share", name.removeprefix("lib/"))):
            if source.exists():
                target = root / source.relative_to("/")
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(source, target)
    return pack.tar(root, mtime, WRITABLE)


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def blob_name(data: bytes) -> str:
    return f"blobs/{digest(data).replace(':', '/')}"


def descriptor(kind: str, data: bytes) -> dict[str, object]:
    return {"mediaType": f"{MEDIA}.{kind}", "digest": digest(data), "size": len(data)}


def encode(value: object) -> bytes:
    return json.dumps(value).encode()


def config_make(layer: bytes, version: str, mtime: int) -> bytes:
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(mtime))
    return encode(
        {
            "created": created,
            "architecture": ARCHITECTURES.get(platform.machine(), platform.machine()),
            "os": "linux",
            "config": CONFIG | {"Labels": {"org.opencontainers.image.version": version}},
            "rootfs": {"type": "layers", "diff_ids": [digest(layer)]},
            "history": [{"created": created, "created_by": "./run dist"}],
        }
    )


def make(top: Path, work: Path, version: str, mtime: int) -> bytes:
    """Returns the image drax:VERSION of the tree `top`. `work` is a scratch directory."""
    plain = layer_make(top, work / "root", mtime)
    layer, config = pack.compress(plain), config_make(plain, version, mtime)
    manifest = encode(
        {
            "schemaVersion": 2,
            "mediaType": f"{MEDIA}.manifest.v1+json",
            "config": descriptor("config.v1+json", config),
            "layers": [descriptor("layer.v1.tar+gzip", layer)],
        }
    )
    names = {
        "org.opencontainers.image.ref.name": version,
        "io.containerd.image.name": f"docker.io/library/drax:{version}",
    }
    entry = descriptor("manifest.v1+json", manifest) | {"annotations": names}
    docker = {
        "Config": blob_name(config),
        "RepoTags": [f"drax:{version}"],
        "Layers": [blob_name(layer)],
    }
    files = {blob_name(blob): blob for blob in (layer, config, manifest)} | {
        "oci-layout": encode({"imageLayoutVersion": "1.0.0"}),
        "index.json": encode(
            {"schemaVersion": 2, "mediaType": f"{MEDIA}.index.v1+json", "manifests": [entry]}
        ),
        "manifest.json": encode([docker]),
    }
    (work / "layout/blobs/sha256").mkdir(parents=True)
    for name, data in files.items():
        (work / "layout" / name).write_bytes(data)
    return pack.tar(work / "layout", mtime)
