"""The table of layers, and the lists of steps, packages, ports and files that are derived from it."""
