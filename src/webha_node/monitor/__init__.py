"""Health monitoring on a node: checks, alerts, the status page and metrics."""
