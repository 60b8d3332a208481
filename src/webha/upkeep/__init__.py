"""Planned maintenance while the site stays online: node standby, rolling restarts and upgrades."""
