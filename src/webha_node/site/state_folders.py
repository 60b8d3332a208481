"""Directories on the volume for state that must outlive a request and a failover.

Restore points do not include them.
"""

FOLDER = ".webha-state"
SESSIONS = f"{FOLDER}/sessions"  # Debian's phpsessionclean.timer removes expired ones
TEMPORARY = f"{FOLDER}/temporary"  # Drupal's temporary://
