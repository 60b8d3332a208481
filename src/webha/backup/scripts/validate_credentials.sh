#!/bin/sh
# Fail if the candidate file $1 does not open the repository that the installed file $2 opens. Also fail if it names
# another folder that cannot be used, so that a typo does not end the backups. The operation that creates a new
# repository makes the other checks.
open_repository() (
  set -a
  # shellcheck source=/dev/null
  . "$1"
  timeout 120 restic --no-cache --no-lock ${WEBHA_SFTP_COMMAND:+-o "sftp.command=$WEBHA_SFTP_COMMAND"} \
    cat config >/dev/null
)
[ -e "$2" ] || exit 0
if ! grep -qxF -- "$(grep '^RESTIC_REPOSITORY=' "$1")" "$2"; then
  # shellcheck source=/dev/null
  target=$(. "$1"; printf %s "$RESTIC_REPOSITORY")
  case $target in /*) ;; *) exit 0;; esac
  if [ ! -d "$target" ]; then
    echo "$target (backup_target) does not exist: mount the disk or share on all nodes, with that folder in it"
    exit 1
  fi
  if [ -e "$target/config" ] && ! open_repository "$1"; then
    echo "Write the password of the repository in $target into secrets/backup_password."
    exit 1
  fi
  exit 0
fi
open_repository "$1" || ! open_repository "$2" 2>/dev/null || {
  echo "The nodes' current credentials open the repository: correct secrets/backup_password or the S3 key."
  exit 1
}
