#!/bin/sh
# Print the location of the deployed repository, and then its snapshots as JSON. Print nothing if backups are not set up.
# This changes nothing in the repository, and works whichever version deployed the node.
# $ENVIRONMENT: restic's environment file
# $CACHE: restic's cache directory
# $MODES: the folder with the sites' modes, which tell whose points are this cluster's
[ -e "$ENVIRONMENT" ] || exit 0
set -a
# shellcheck source=/dev/null
. "$ENVIRONMENT"
printf '%s\n' "$RESTIC_REPOSITORY"
for file in "$MODES"/*.json; do [ ! -e "$file" ] || echo "mode $(basename "$file" .json) $(cat "$file")"; done
RESTIC_REPOSITORY=${WEBHA_REST_URL:-$RESTIC_REPOSITORY}
set -- --no-lock --json
if [ -d "$CACHE" ]; then set -- "$@" --cache-dir "$CACHE"; else set -- "$@" --no-cache; fi
[ -z "${WEBHA_SFTP_COMMAND-}" ] || set -- "$@" -o "sftp.command=$WEBHA_SFTP_COMMAND"
[ -z "${WEBHA_S3_LOOKUP-}" ] || set -- "$@" -o "s3.bucket-lookup=$WEBHA_S3_LOOKUP"
timeout 600 restic "$@" snapshots
