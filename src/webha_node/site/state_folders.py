"""Directories on the volume for state that must outlive a request and a failover.

Restore points do not include them.
"""

STATE_DIR = ".webha-state"
SESSIONS_DIR = f"{STATE_DIR}/sessions"  # Debian's phpsessionclean.timer removes expired ones
TEMPORARY_DIR = f"{STATE_DIR}/temporary"  # Drupal's temporary://
MAIL_DIR = f"{STATE_DIR}/mail"
MAIL_QUEUE_DIR = f"{MAIL_DIR}/.msmtpqueue"
SITE_OWNED_DIRS = (SESSIONS_DIR, TEMPORARY_DIR, MAIL_DIR)
# Not empty while a restore or a copy is unfinished. Every request checks its size, which is cheap if the file exists.
REPLACEMENT_MARKER = f"{STATE_DIR}/replacing"
CRON_FAILURES_FILE = f"{STATE_DIR}/cron-failures"  # a line for each failed run since the last good one
LOCAL_REPOSITORY = ".webha-backup/repository"  # at the top of the volume, for a cluster without backup_target
