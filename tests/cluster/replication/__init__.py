"""Bootstrap, membership changes, failover, and slow network links."""
