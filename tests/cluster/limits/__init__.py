"""The largest legal requests, quotas, and fairness between clients."""
