#!/bin/sh
# Run restic with the credentials in the current directory.
# $1 is the path that the environment file has on a deployed node, and $2 the timeout in seconds. The remaining
# arguments are restic's.
environment=$1 seconds=$2
shift 2
set -a
# shellcheck source=/dev/null
. "./${environment##*/}"
RESTIC_REPOSITORY=${WEBHA_REST_URL:-$RESTIC_REPOSITORY}
[ ! -e backup.crt ] || export SSL_CERT_FILE=./backup.crt
sftp=$(printf %s "${WEBHA_SFTP_COMMAND-}" | sed "s,${environment%/*}/,./,g")
status=0
timeout "$seconds" restic --no-cache ${sftp:+-o "sftp.command=$sftp"} \
  ${WEBHA_S3_LOOKUP:+-o "s3.bucket-lookup=$WEBHA_S3_LOOKUP"} "$@" < /dev/null || status=$?
if [ "$status" = 124 ]; then
  echo "connection timed out after $seconds s" >&2
elif [ "$status" != 0 ] && [ -n "$sftp" ]; then
  timeout 30 sh -c "$sftp" < /dev/null || :  # restic exits before it has read ssh's error message
fi
exit "$status"
