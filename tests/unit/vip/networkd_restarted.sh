#!/bin/sh
# Restart the machine's own systemd-networkd, which manages eth0 as netplan has it, under an address that Pacemaker put there: networkd_restarted.sh DROP-INS.
# DROP-INS: a folder that stands for /etc/systemd/network. Prints the addresses of eth0 before and after.
# Root's, in name spaces of its own: nothing of the machine is touched.
[ "$APART" ] || exec env APART=1 unshare --net --mount --pid --fork --mount-proc sh "$0" "$@"
set -e
mount --make-rprivate /
mount --bind "$1" /etc/systemd/network
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /run # and with it every sign of a container, in which networkd does otherwise
mkdir -p /run/systemd/netif/links /run/systemd/netif/leases /run/systemd/netif/lldp /run/systemd/network /run/udev/data
chown -R systemd-network:systemd-network /run/systemd/netif
ip link set lo up
ip link add eth0 type veth peer name eth1
ip link set eth1 up
for index in /sys/class/net/*/ifindex; do echo I:1 > "/run/udev/data/n$(cat "$index")"; done # as udev says that it is done
printf '[Match]\nName=eth0\n[Network]\nLinkLocalAddressing=no\nAddress=10.0.0.133/24\n' > /run/systemd/network/10-netplan-eth0.network
networkd() {
  env -u NOTIFY_SOCKET -u container /lib/systemd/systemd-networkd > /run/log 2>&1 &
  left=100
  until grep -qs '^ADMIN_STATE=configured' /run/systemd/netif/links/*; do
    left=$((left - 1)); [ $left -gt 0 ] || { cat /run/log >&2; exit 1; }; sleep 0.1
  done
}
addresses() { ip -4 -o address show dev eth0 | awk '{ print $4 }' | sort | paste -sd ' '; }
networkd
ip address add 10.0.0.250/32 dev eth0
addresses
kill -USR2 $! # what systemd sends for a restart (RestartKillSignal= of its unit)
wait $! || :
rm -f /run/systemd/netif/links/*
networkd
addresses
