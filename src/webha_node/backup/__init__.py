"""Backup and restore of the database and the files, as restore points in a restic repository.

The same timer starts the same program on every node. The node that gets the lock on the volume creates the restore
point. The active node (the one with the virtual IP) leaves this to another node if one can do it. The other nodes stand
by: the active node pauses page requests while the snapshot is taken, and if the working node dies, the next one takes
over.
"""
