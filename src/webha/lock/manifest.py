"""Paths of the cluster lock and the run journal on every node; a reset of all layers removes both."""

from webha_node import lock

FOLDER = str(lock.LOCK.parent)
LOCK = str(lock.LOCK)
JOURNAL = f"{FOLDER}/journal"
KEPT = 1000
