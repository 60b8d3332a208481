#!/bin/sh
# Start MariaDB so that it joins the cluster. $1 is the value for wsrep_sst_donor, or empty to let Galera choose.
# On both Debian releases, mariadb.service passes MYSQLD_OPTS to mariadbd. The chown is for a new disk mounted at the
# data directory, which is owned by root.
# $DATADIR: the data directory
systemctl reset-failed mariadb.service || :
[ ! -d "$DATADIR/" ] || chown mysql: "$DATADIR/"
if [ -n "$1" ]; then
  systemctl set-environment "MYSQLD_OPTS=--wsrep-sst-donor=$1"
  trap 'systemctl unset-environment MYSQLD_OPTS' EXIT
fi
systemctl start mariadb.service
