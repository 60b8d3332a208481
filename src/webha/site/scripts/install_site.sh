#!/bin/sh
# Install the site into the database $1 with the PHP script $2, which gets this script's standard input. $3 is the
# directory with the site's PHP, and the other arguments are the launcher of the site's code. Needs the function run_sql.
#
# The script runs under a lock and uses a marker table. It therefore waits for the installer of a killed run and does
# not repeat a finished installation. It empties a database only if this installer left it partly filled.
# $INSTALLING: the marker table of an installation
# $IMPORTING: the marker table of an import
# $REFUSAL: the message for an interrupted import
# $COMMENT: the comment of a managed database
database=$1 installer=$2 PATH=$3:$PATH
shift 3
configuration=$(cat)
exec 9>/run/webha-install.lock
chmod 600 /run/webha-install.lock
flock -w 3600 9
count="SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='$database'"
tables=$(run_sql "$count")
mark=$(run_sql "$count AND table_name='$INSTALLING'")
is_importing=$(run_sql "$count AND table_name='$IMPORTING'")
if [ "$is_importing" = 1 ]; then echo "refused: $REFUSAL" >&2; exit 1; fi
if [ "$tables" -gt 0 ] && [ "$mark" = 0 ]; then exit 0; fi
if [ "$mark" = 1 ]; then
  run_sql "DROP DATABASE $database;
    CREATE DATABASE $database CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci COMMENT '$COMMENT'"
fi
run_sql "CREATE TABLE $database.$INSTALLING (id INT PRIMARY KEY)"
printf '%s' "$configuration" | timeout 3600 sh -c 'exec "$@" 9>&-' sh "$@" \
  php -d memory_limit=512M "$installer" >&2
run_sql "DROP TABLE $database.$INSTALLING"
