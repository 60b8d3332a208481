#!/bin/sh
# Start and stop a sandboxed MariaDB with a candidate configuration file. If that fails, print MariaDB's errors.
#   $1  the candidate file
#   $2  the text of start_sandboxed_server.sh
#   $3  MariaDB's configuration directory
#   $4  the directory in which the sandbox is created
#   $5  the candidate's path within the configuration directory
#   $6  the timeout in seconds
#
# LimitAS catches a buffer pool that the kernel would grant but the machine cannot hold. LimitFSIZE catches a gcache
# that would fill the disk under the running database. Galera may lose its error message in a race, so the start is
# retried in that case.
candidate=$1 start=$2 etc=$3 parent=$4 file=$5 seconds=$6
mkdir -p "$parent"
find "$parent" -maxdepth 1 -name 'trial.*' -mmin +10 -exec rm -rf {} +
folder=$(mktemp -d -p "$parent" trial.XXXXXX)
trap 'rm -rf "$folder"' EXIT
chmod 711 "$folder"
mkdir "$folder/etc"
cp -a "$etc/." "$folder/etc"
mkdir -p "$(dirname "$folder/etc/$file")"
install -m 644 "$candidate" "$folder/etc/$file"
printf '%s' "$start" > "$folder/start"
echo 'SHUTDOWN;' > "$folder/end"
addresses=$(ip -o address show scope global | awk '{ print $4 }')
disk=$(df -Pk "$folder" | awk 'NR == 2 { print ($4 > 2097152 ? $4 - 1048576 : int($4 / 2)) }')
memory=$(awk '/^MemTotal:/ { print $2 * 2 + 8388608 }' /proc/meminfo)
for _ in 1 2 3; do
  rm -rf "$folder/data"
  mkdir -p "$folder/data/mysql"
  chown -R mysql: "$folder/data"
  # shellcheck disable=SC2086  # one argument per address
  output=$(systemd-run --wait --pipe --collect -p PrivateNetwork=yes -p ProtectSystem=strict \
    -p ReadWritePaths="$folder/data" -p BindReadOnlyPaths="$folder/etc:$etc" -p MemoryMax=80% -p OOMScoreAdjust=1000 \
    -p CPUWeight=10 -p RuntimeMaxSec="$seconds" -p LimitAS="${memory}K" -p LimitFSIZE="${disk}K" \
    sh -eu "$folder/start" "$folder" $addresses 2>&1) && exit 0
  case $output in *schedparam*) ;; *) break;; esac
done
errors=$(printf '%s\n' "$output" | sed -n 's/^.*\[ERROR\] //p' | grep -v '^Aborting' | head -n 3)
[ -n "$errors" ] || errors=$(printf '%s\n' "$output" | tail -n 5)
# If the database is on a separate disk, its gcache need not fit on this one, so ignore that error.
case $errors in *'exceeds available storage space'*)
  [ "$(stat -L -c %d /var/lib/mysql)" = "$(stat -c %d "$folder")" ] || exit 0;;
esac
printf '%s\n' "$errors"
exit 1
