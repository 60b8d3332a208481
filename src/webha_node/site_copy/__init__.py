"""Copy one site of the cluster to another: its release, or also its database and uploads."""
