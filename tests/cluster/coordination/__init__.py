"""Transactions, leases, locks and watches, also while nodes fail."""
