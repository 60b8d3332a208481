"""Compare large trees of files, and copy only what differs."""
