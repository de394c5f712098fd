"""Writes and splits files of etcd's write-ahead log (store/etcd/wal.h)."""

METADATA, ENTRY, STATE = 1, 2, 3
Record = tuple[int, bytes]  # the type and the data


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)


def crc_extend(crc: int, data: bytes) -> int:
    crc ^= 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def segment_of(*records: Record) -> bytes:
    out, crc = b"", 0
    for kind, data in records:
        crc = crc_extend(crc, data)
        record = bytes([0x08, kind, 0x10]) + varint(crc) + b"\x1a" + varint(len(data)) + data
        padding = -len(record) % 8
        flags = 0x80 | padding if padding else 0
        out += len(record).to_bytes(7, "little") + bytes([flags]) + record + bytes(padding)
    return out


def frames_of(segment: bytes) -> list[bytes]:
    frames, at = [], 0
    while size := int.from_bytes(segment[at:at + 7], "little"):
        frames.append(segment[at:at + 8 + size + -size % 8])
        at += len(frames[-1])
    return frames
