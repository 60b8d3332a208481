#!/bin/sh
# Remove the account $1 and its group. userdel refuses while the account has a process.
# A container's processes are left alone, because the same user ID means another account there.
for _ in $(seq 25); do
  pkill -KILL --ns 1 --nslist pid -U "$1" || break
  sleep 0.2
done
userdel "$1"
! getent group "$1" >/dev/null || groupdel "$1"
