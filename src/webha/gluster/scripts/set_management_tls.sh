#!/bin/sh
# Restart glusterd with TLS for management traffic turned "on" or "off" ($1).
# $SECURE_ACCESS: the file whose presence makes glusterd use TLS
# $MANAGED_HEADER: the text that marks a file as written by this project

if [ "$1" = off ] && [ -e "$SECURE_ACCESS" ] && ! grep -qF "$MANAGED_HEADER" "$SECURE_ACCESS"; then
  echo "$SECURE_ACCESS exists and was not written by pyinfra-webha: move it away first" >&2
  exit 1
fi
systemctl stop glusterd.service
if [ "$1" = on ]; then
  [ -e "$SECURE_ACCESS" ] || {
    umask 077
    echo "# $MANAGED_HEADER" > "$SECURE_ACCESS"
    sync "$SECURE_ACCESS"
  }
else
  rm -f "$SECURE_ACCESS"
fi
systemctl start glusterd.service
