"""Validation of a candidate MariaDB configuration by starting and stopping a sandboxed server.

MariaDB has no option that checks a file, and Galera reads its own options only when it opens its connections. A second
mariadbd is therefore started with the candidate in place of the real file, as a separate cluster in an empty directory,
and is told to shut down.

systemd isolates this server. It cannot write anywhere else, its only network is a private loopback interface with the
node's addresses, and it is killed first if memory runs out. The check takes 1 to 5 s in the lab.
"""

from webha.galera.facts import GALERA_CONF_PATH
from webha.machine.validation import ConfigValidator

_CONFIG_DIRECTORY = "/etc/mysql"
_SANDBOX_PARENT_DIRECTORY = "/var/lib/webha"  # on a disk, like the real database
_TIMEOUT_SECONDS = 90

# Override any custom options that would write, listen or call out elsewhere, and keep the redo log and the first
# tablespace small. --skip-grant-tables lets the server start in an empty directory. If the kernel does not overcommit
# memory, the running database's memory counts too, so the configured buffer pool size is not tested.
_START_SERVER_SCRIPT = r"""
folder=$1; shift
[ "$(readlink /proc/self/ns/net)" != "$(readlink /proc/1/ns/net)" ] || { echo '[ERROR] systemd gave it no network of its own'; exit 1; }
ip link set lo up
for address do ip address add "$address" dev lo || :; done
pool=
[ "$(cat /proc/sys/vm/overcommit_memory)" != 2 ] || pool=--innodb-buffer-pool-size=32M
cd "$folder/data"
exec setpriv --reuid mysql --regid mysql --init-groups mariadbd --datadir="$folder/data" --tmpdir="$folder/data" \
  --socket="$folder/data/socket" --pid-file="$folder/data/pid" --skip-log-error --skip-log-bin --skip-slave-start \
  --skip-grant-tables --innodb-data-home-dir= --innodb-data-file-path=ibdata1:12M:autoextend --innodb-log-group-home-dir=. \
  --innodb-undo-directory=. --aria-log-dir-path=. --innodb-log-file-size=8M --wsrep-notify-cmd= --wsrep-new-cluster \
  --init-file="$folder/end" $pool
"""  # noqa: E501

# LimitAS catches a buffer pool that the kernel would grant but the machine cannot hold. LimitFSIZE catches a gcache
# that would fill the disk under the running database. Galera may lose its error message in a race, so the start is
# retried in that case.
_VALIDATE_SCRIPT = r"""
candidate=$1 start=$2 etc=$3 place=$4 file=$5 seconds=$6
mkdir -p "$place"; find "$place" -maxdepth 1 -name 'trial.*' -mmin +10 -exec rm -rf {} +
folder=$(mktemp -d -p "$place" trial.XXXXXX); trap 'rm -rf "$folder"' EXIT
chmod 711 "$folder"; mkdir "$folder/etc"; cp -a "$etc/." "$folder/etc"
mkdir -p "$(dirname "$folder/etc/$file")"; install -m 644 "$candidate" "$folder/etc/$file"
printf '%s' "$start" > "$folder/start"; echo 'SHUTDOWN;' > "$folder/end"
addresses=$(ip -o address show scope global | awk '{ print $4 }')
room=$(df -Pk "$folder" | awk 'NR == 2 { print ($4 > 2097152 ? $4 - 1048576 : int($4 / 2)) }')
memory=$(awk '/^MemTotal:/ { print $2 * 2 + 8388608 }' /proc/meminfo)
for try in 1 2 3; do
  rm -rf "$folder/data"; mkdir -p "$folder/data/mysql"; chown -R mysql: "$folder/data"
  said=$(systemd-run --wait --pipe --collect -p PrivateNetwork=yes -p ProtectSystem=strict -p ReadWritePaths="$folder/data" \
    -p BindReadOnlyPaths="$folder/etc:$etc" -p MemoryMax=80% -p OOMScoreAdjust=1000 -p CPUWeight=10 -p RuntimeMaxSec="$seconds" \
    -p LimitAS="${memory}K" -p LimitFSIZE="${room}K" sh -eu "$folder/start" "$folder" $addresses 2>&1) && exit 0
  case $said in *schedparam*) ;; *) break;; esac
done
words=$(printf '%s\n' "$said" | sed -n 's/^.*\[ERROR\] //p' | grep -v '^Aborting' | head -n 3)
[ -n "$words" ] || words=$(printf '%s\n' "$said" | tail -n 5)
# If the database is on a separate disk, its gcache need not fit on this one, so ignore that error.
case $words in *'exceeds available storage space'*) [ "$(stat -L -c %d /var/lib/mysql)" = "$(stat -c %d "$folder")" ] || exit 0;; esac
printf '%s\n' "$words"; exit 1
"""  # noqa: E501

MARIADB = ConfigValidator(
    "MariaDB",
    GALERA_CONF_PATH,
    _VALIDATE_SCRIPT,
    (
        _START_SERVER_SCRIPT,
        _CONFIG_DIRECTORY,
        _SANDBOX_PARENT_DIRECTORY,
        GALERA_CONF_PATH.removeprefix(f"{_CONFIG_DIRECTORY}/"),
        str(_TIMEOUT_SECONDS),
    ),
)
