"""The parts of test_kubernetes_plane.py."""
