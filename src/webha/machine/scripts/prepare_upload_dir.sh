#!/bin/sh
# Point a link at root's private upload directory, and create that directory if there is none.
# Any account can occupy a fixed name in /var/tmp, so the name is random, and the directory is recognised by its owner.
# $SCRATCH_DIR: where the directory is created
# $UPLOAD_DIR: the link
folder=$(find "$SCRATCH_DIR/" -maxdepth 1 -name 'webha-upload.*' -type d -user root ! -perm /077 -print -quit) || :
[ -n "$folder" ] || folder=$(mktemp -d -p "$SCRATCH_DIR" webha-upload.XXXXXXXXXX)
touch "$folder" # systemd-tmpfiles removes old directories
mkdir -p "${UPLOAD_DIR%/*}"
ln -sfT "$folder" "$UPLOAD_DIR"
