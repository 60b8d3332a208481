"""The quick level of the sequence test: the node programs on this machine, with real MariaDB and restic."""
