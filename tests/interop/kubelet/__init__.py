"""The parts of test_kubelet.py."""
