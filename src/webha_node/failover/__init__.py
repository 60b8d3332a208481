"""Daemons and hooks that decide where the virtual IP may run, and that move it away in time."""
