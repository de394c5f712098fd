"""Encryption, authentication, permissions, and the rotation of cluster secrets."""
