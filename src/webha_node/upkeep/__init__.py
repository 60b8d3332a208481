"""Node-side planned maintenance: standby, restarts and upgrades, one node at a time."""
