"""The client protocol: message format, keys, ranges, TTLs, and hostile input."""
