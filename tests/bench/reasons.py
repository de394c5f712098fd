"""For the page's table of goals: what keeps each figure from its aim, as far as it is known."""

HOPS = "Each hop over TCP passes ZeroMQ's I/O thread at both ends, at two more wake-ups."
PUTS = "Three nodes apply and flush each put on the two CPUs that the client needs too."
GETS = "The client takes over a third of the CPU time, and TCP much of the rest."
REASONS = {
    **dict.fromkeys(("put1", "get1", "watch"), HOPS),
    **dict.fromkeys(("put64", "put256", "put1000"), PUTS),
    **dict.fromkeys(("get64", "get256", "sget256"), GETS),
    "mix256": "Puts are answered later than gets, so a packet carries half as many requests.",
    "put1m": "Three journals and the values' own files share one disk: 4.4 MB for each put.",
    "get1m": "The value is copied into its response, and twice by TCP.",
    "five": "Five nodes share the same two CPUs and one disk.",
    "tree": "Keys are counted and cleared away between the puts, and a flush follows.",
    "steady": "Flushes and merges of all three nodes share two CPUs and one disk with the puts.",
    "keys": "LevelDB has more levels to merge.",
    "took_s": "A start reads the journal that is kept, and LevelDB its log.",
    "disk_mb": "Nothing is compressed, and the journal keeps history and a spare segment.",
    "memory_mb": "Overlay, write buffer and the keys' heads are sized for speed.",
}


def reason(row: str, figure: str) -> str:
    return REASONS.get(row) or REASONS[figure]
