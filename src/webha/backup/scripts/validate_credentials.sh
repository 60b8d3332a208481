#!/bin/sh
# Fail if the candidate file $1 does not open the repository that the installed file $2 opens. A new target is checked
# by the operation that creates its repository.
open_repository() (
  set -a
  # shellcheck source=/dev/null
  . "$1"
  timeout 120 restic --no-cache --no-lock ${WEBHA_SFTP_COMMAND:+-o "sftp.command=$WEBHA_SFTP_COMMAND"} \
    cat config >/dev/null
)
grep -qsxF -- "$(grep '^RESTIC_REPOSITORY=' "$1")" "$2" || exit 0
open_repository "$1" || ! open_repository "$2" 2>/dev/null || {
  echo "The nodes' current credentials open the repository: correct secrets/backup_password or the S3 key."
  exit 1
}
