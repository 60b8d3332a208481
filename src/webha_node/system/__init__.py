"""Access to the node itself: commands, files, MariaDB, Corosync, Pacemaker and the virtual IP."""
