#!/bin/sh
# Print MariaDB's answer to a status query, or nothing if MariaDB is not active. Exit with the client's status.
# If root cannot log in, query as the state transfer account. Its output follows MariaDB's error message for root.
# $ROOT_CLIENT: the client command for root, ending with -e; plain words without quotes
# $FALLBACK_CLIENT: the client command for the state transfer account; plain words without quotes
# $LOGIN_DENIED_PATTERN: an extended regular expression for a refused login
# $QUERY: the SQL statements
systemctl is-active -q mariadb || exit 0
output=$($ROOT_CLIENT "$QUERY" 2>&1)
code=$?
printf '%s\n' "$output"
! printf '%s\n' "$output" | grep -qE "$LOGIN_DENIED_PATTERN" || {
  $FALLBACK_CLIENT -e "$QUERY"
  code=$?
}
exit $code
