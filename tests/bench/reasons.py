"""For the table of goals in docs/PERFORMANCE.md: the likely reason why a target is missed."""

HOPS = "Each TCP hop passes through ZeroMQ's I/O thread at both ends, which adds two wake-ups."
PUTS = "Three nodes apply and flush each put on two CPUs, which they share with the client."
GETS = "The client uses over a third of the CPU time, and TCP uses much of the rest."
REASONS = {
    **dict.fromkeys(("put1", "get1", "watch"), HOPS),
    **dict.fromkeys(("put64", "put256", "put1000"), PUTS),
    **dict.fromkeys(("get64", "get256", "sget256"), GETS),
    "mix256": "Puts are answered later than gets, so a packet carries half as many requests.",
    "put1m": "Each put writes 4.4 MB to one shared disk, for three logs and the value files.",
    "get1m": "The value is copied once into the response, and twice more by TCP.",
    "five": "Five nodes share the same two CPUs and one disk.",
    "tree": "The deleted keys are counted and removed between the puts, and then flushed.",
    "steady": "The flushes and compactions of three nodes share two CPUs and a disk with the puts.",
    "keys": "LevelDB has more levels to compact.",
    "took_s": "At startup Drax reads its whole write-ahead log, and LevelDB reads its own log.",
    "disk_mb": "Nothing is compressed, and the write-ahead log keeps history and a spare segment.",
    "memory_mb": "The memtable, write buffer and cache of record headers are sized for speed.",
}


def reason(row: str, figure: str) -> str:
    return REASONS.get(row) or REASONS[figure]
