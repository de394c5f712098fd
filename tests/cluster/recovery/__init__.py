"""Snapshots, and data directories that are damaged, outdated, copied or moved."""
