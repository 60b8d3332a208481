"""Checks of the network paths between the nodes (docs/network.md)."""
