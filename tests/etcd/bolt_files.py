"""Makes snapshot files of etcd with contents that a real etcd is slow or unwilling to produce.

It shares no code with Drax's writer. Every bucket is inline, whatever its size."""

import hashlib
import struct

PAGE_BYTES = 512
Bucket = dict[bytes, bytes]


def varint(number: int) -> bytes:
    number %= 1 << 64
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields: tuple[int, int | bytes]) -> bytes:
    return b"".join(varint(field << 3) + varint(value) if isinstance(value, int)
                    else varint(field << 3 | 2) + varint(len(value)) + value
                    for field, value in fields)


def revision(main: int, sub: int = 0) -> bytes:
    return struct.pack(">QcQ", main, b"_", sub)


def put(main: int, key: bytes, value: bytes = b"v", lease: int = 0, sub: int = 0) -> Bucket:
    return {revision(main, sub):
            message((1, key), (2, main), (3, main), (4, 1), (5, value), (6, lease))}


def deletion(main: int, key: bytes) -> Bucket:
    return {revision(main) + b"t": message((1, key))}


def lease(number: int, ttl: int, remaining: int = 0) -> Bucket:
    return {struct.pack(">q", number): message((1, number), (2, ttl), (3, remaining))}


def user(name: bytes, password: bytes = b"", *roles: bytes) -> Bucket:
    return {name: message((1, name), (2, password), *((3, role) for role in roles))}


def role(name: bytes, *permissions: tuple[int, bytes, bytes]) -> Bucket:
    return {name: message((1, name), *((2, message((1, kind), (2, key), (3, end)))
                                       for kind, key, end in permissions))}


def leaf(page: int, pairs: Bucket, buckets: bool) -> bytes:
    elements, data, size = [], [], 16 * len(pairs)
    for index, (key, value) in enumerate(sorted(pairs.items())):
        elements.append(struct.pack("<4I", buckets, size - 16 * index, len(key), len(value)))
        data += [key, value]
        size += len(key) + len(value)
    overflow = (16 + size - 1) // PAGE_BYTES if page else 0
    return b"".join([struct.pack("<QHHI", page, 2, len(pairs), overflow), *elements, *data])


def meta(page: int, pages: int) -> bytes:
    fields = struct.pack("<4I5Q", 0xED0CDAED, 2, PAGE_BYTES, 0, 2, 0, (1 << 64) - 1, pages, page)
    checksum = 0xcbf29ce484222325
    for byte in fields:
        checksum = (checksum ^ byte) * 0x100000001b3 % (1 << 64)
    return (struct.pack("<QHHI", page, 4, 0, 0) + fields
            + struct.pack("<Q", checksum)).ljust(PAGE_BYTES, b"\0")


def snapshot(**buckets: Bucket) -> bytes:
    root = leaf(2, {name.encode(): bytes(16) + leaf(0, pairs, False)
                    for name, pairs in buckets.items()}, True)
    root += bytes(-len(root) % PAGE_BYTES)
    pages = 2 + len(root) // PAGE_BYTES
    database = meta(0, pages) + meta(1, pages) + root
    return database + hashlib.sha256(database).digest()
