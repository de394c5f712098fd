"""One node: its settings, signals, exit codes, and the supervision of its actors."""
