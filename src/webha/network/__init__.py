"""The network between the nodes: the check before a node joins, and the kernel's settings."""
