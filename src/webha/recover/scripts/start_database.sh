#!/bin/sh
# Restart MariaDB as a new Galera cluster of this node.
# A mariadbd that waits for the others ignores SIGTERM. Without grastate.dat, Galera begins a new history, so an old
# node can never pass its own transactions off as part of this one.
# $DATADIR: MariaDB's data directory
if [ "$(systemctl show -P ActiveState mariadb.service)" = activating ]; then
  systemctl stop --no-block mariadb.service
  systemctl kill -s KILL mariadb.service || :
fi
systemctl stop mariadb.service
systemctl reset-failed mariadb.service || :
rm -f "$DATADIR/grastate.dat" "$DATADIR/gvwstate.dat" "$DATADIR/galera.cache"
# A tc.log of only zeros holds no transaction, but makes every start fail (TC_LOG_MMAP::open).
LC_ALL=C grep -qsaP '[^\x00]' "$DATADIR/tc.log" || [ $? != 1 ] || rm "$DATADIR/tc.log"
systemctl start mariadb.service
