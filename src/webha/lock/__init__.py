"""The cluster lock, and the journal of the runs that held it."""
