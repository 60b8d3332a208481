#!/bin/sh
# Start or reload the unit $1, wait until a new process answers at the socket $2, and then touch the file $3.
# HAProxy keeps its old process if it cannot start a new one, and systemd calls that reload a success.
unit=$1 socket=$2
read_pid() { echo "show info" | socat -t 2 - "UNIX-CONNECT:$socket" 2>/dev/null | sed -n 's/^Pid: //p'; }

old=$(read_pid)
systemctl -q enable "$unit"
if systemctl reload-or-restart "$unit"; then
    for _ in $(seq 100); do
        new=$(read_pid)
        [ "${new:-$old}" = "$old" ] || exec touch "$3"
        sleep 0.1
    done
fi
journalctl -q -n 15 --no-pager -o cat -u "$unit" >&2
exit 1
