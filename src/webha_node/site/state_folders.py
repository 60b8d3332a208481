"""Directories on the volume for state that must outlive a request and a failover.

Restore points do not include them.
"""

STATE_DIR = ".webha-state"
SESSIONS_DIR = f"{STATE_DIR}/sessions"  # Debian's phpsessionclean.timer removes expired ones
TEMPORARY_DIR = f"{STATE_DIR}/temporary"  # Drupal's temporary://
