"""Directories on the volume for state that must outlive a request and a failover.

Restore points do not include them.
"""

STATE_DIR = ".webha-state"
SESSIONS_DIR = f"{STATE_DIR}/sessions"  # Debian's phpsessionclean.timer removes expired ones
TEMPORARY_DIR = f"{STATE_DIR}/temporary"  # Drupal's temporary://
# Not empty while a restore or a copy is unfinished. Every request checks its size, which is cheap if the file exists.
REPLACEMENT_MARKER = f"{STATE_DIR}/replacing"
