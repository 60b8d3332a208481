"""Alerting on the nodes: grouping problems, choosing the sender, and writing and delivering alerts."""
