"""Paths of the cluster lock and the run journal on every node; a reset of all layers removes both."""

from webha_node.system import lock

LOCK_DIR = str(lock.LOCK_PATH.parent)
LOCK_FILE = str(lock.LOCK_PATH)
JOURNAL_FILE = str(lock.JOURNAL_PATH)
MAX_JOURNAL_LINES = 1000
