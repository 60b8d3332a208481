"""Validation of new backup credentials, so that a typo does not replace those that open the repository."""

from webha.backup.manifest import ENVIRONMENT_PATH
from webha.machine.validation import ConfigValidator
from webha_node.backup.repository import SFTP_COMMAND_VARIABLE

# $1 is the candidate and $2 the installed file. A new target is checked by the operation that creates its repository.
_SCRIPT = f"""
open_repository() (
  set -a; . "$1"
  timeout 120 restic --no-cache --no-lock ${{{SFTP_COMMAND_VARIABLE}:+-o "sftp.command=${SFTP_COMMAND_VARIABLE}"}} \\
    cat config >/dev/null
)
grep -qsxF -- "$(grep '^RESTIC_REPOSITORY=' "$1")" "$2" || exit 0
open_repository "$1" || ! open_repository "$2" 2>/dev/null || {{
  echo "The nodes' current credentials open the repository: correct secrets/backup_password or the S3 key."; exit 1
}}
"""
RESTIC = ConfigValidator("restic", ENVIRONMENT_PATH, _SCRIPT, (ENVIRONMENT_PATH,))
