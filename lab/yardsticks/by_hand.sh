#!/usr/bin/env bash
# shellcheck shell=bash
# The cluster of deploy.py as an administrator would script it by hand, on three bare nodes: the yardstick of `script/bench first-deploy`.
# script/lab run lab/yardsticks/by_hand.sh ARCHIVE    ARCHIVE: a Drupal release; the nodes are bare (script/lab reset)
#
# Built: names, packages, Galera, Corosync and Pacemaker with the virtual IP and Apache, a Gluster volume at the docroot, PHP, and
# Drupal, with its code on each node's own disk, its uploads and settings on the volume.
# Left out: firewall, TLS (between the nodes and for visitors), mail, cron, restore points, everything that watches or repairs; all checks
# before a change; a second run. Done wherever it can be: all nodes at once, and the layers beside each other.
# shellcheck disable=SC2016  # the steps are texts for the nodes, and expand there
set -euo pipefail

names=(nodoha nodoha2 nodoha3)
declare -A address=([nodoha]=10.0.0.133 [nodoha2]=10.0.0.134 [nodoha3]=10.0.0.135)
vip=10.0.0.250
first=${names[0]}
password=by-hand

archive=${1:?which Drupal release? by_hand.sh ARCHIVE}
[[ -f $archive ]] || { echo "by hand: $archive: no such file" >&2; exit 1; }
installer=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/templates/drupal/install.php.j2

log=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || :; rm -rf "$log"' EXIT
login=(ssh -F none -i "${WEBHA_SSH_KEY:?run this by script/lab run}" -o IdentitiesOnly=yes -o StrictHostKeyChecking=yes
    -o "UserKnownHostsFile=${WEBHA_SSH_KNOWN_HOSTS:?run this by script/lab run}" -o ConnectTimeout=10 -o LogLevel=ERROR)

# on NODE STEP SCRIPT: run the script on the node; say how long it took, or where it failed and what it said last.
on() {
    local node=$1 step=$2 begin=$SECONDS out="$log/$1.$2" code=0
    local known="set -eu; node=$node; address=${address[$node]}; vip=$vip; password=$password; root=/var/www/html/drupal; code=/srv/drupal"
    "${login[@]}" "root@${address[$node]}" "$known
$3" </dev/null >"$out" 2>&1 || code=$?
    if ((code)); then
        { echo "by hand: $step failed on $node with exit code $code after $((SECONDS - begin)) s. Its last lines:"; tail -n 20 "$out" | sed 's/^/    /'; } >&2
        return 1
    fi
    echo "by hand: $SECONDS s: $step on $node took $((SECONDS - begin)) s"
}

# everywhere STEP SCRIPT: the same on all nodes at once.
everywhere() {
    local node jobs=()
    for node in "${names[@]}"; do
        on "$node" "$1" "$2" &
        jobs+=($!)
    done
    finished "${jobs[@]}"
}

finished() {
    local job
    for job; do wait "$job" || exit 1; done
}

# send FILE PATH: to all nodes, one after the other: it takes no time.
send() {
    local node
    for node in "${names[@]}"; do
        "${login[@]}" "root@${address[$node]}" "cat >$2" <"$1" || { echo "by hand: $1 could not be sent to $node" >&2; exit 1; }
    done
}

packages='
sed -i "/^127\.0\.1\.1/d" /etc/hosts
cat >>/etc/hosts <<END
10.0.0.133 nodoha.gonzalonazareno.com nodoha
10.0.0.134 nodoha2.gonzalonazareno.com nodoha2
10.0.0.135 nodoha3.gonzalonazareno.com nodoha3
END
printf "#!/bin/sh\nexit 101\n" >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
export DEBIAN_FRONTEND=noninteractive
apt-get -q update
apt-get -q -y install --no-install-recommends mariadb-server galera-4 mariadb-backup rsync socat \
    apache2 curl php libapache2-mod-php php-cli php-gd php-mysql php-xml php-mbstring php-curl php-zip php-intl php-apcu \
    corosync pacemaker pacemaker-cli-utils crmsh resource-agents iproute2 iputils-arping python3 logrotate \
    glusterfs-server glusterfs-client attr
rm /usr/sbin/policy-rc.d'

release='
mkdir -p $code
tar -xf /var/tmp/drupal.tar -C $code --strip-components=1 --no-same-owner
rm /var/tmp/drupal.tar'

configuration='
cat >/etc/mysql/mariadb.conf.d/99-galera.cnf <<END
[mysqld]
binlog_format = ROW
default_storage_engine = innodb
innodb_autoinc_lock_mode = 2
innodb_flush_log_at_trx_commit = 1
bind-address = 0.0.0.0
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_provider_options = "gcache.size=256M"
wsrep_cluster_name = by_hand
wsrep_cluster_address = gcomm://10.0.0.133,10.0.0.134,10.0.0.135
wsrep_node_name = $node
wsrep_node_address = $address
wsrep_sst_method = mariabackup
wsrep_sst_auth = "mysql:"
wsrep_slave_threads = 4
END

chmod 400 /etc/corosync/authkey
cat >/etc/corosync/corosync.conf <<END
totem {
    version: 2
    cluster_name: by_hand
    transport: knet
    token: 3000
    crypto_cipher: aes256
    crypto_hash: sha256
}
logging {
    to_syslog: yes
}
quorum {
    provider: corosync_votequorum
    expected_votes: 3
}
nodelist {
$(printf "    node {\n        name: %s\n        nodeid: %s\n        ring0_addr: %s\n    }\n" \
    nodoha 1 10.0.0.133 nodoha2 2 10.0.0.134 nodoha3 3 10.0.0.135)
}
END

for folder in /etc/php/*/apache2/conf.d; do
    cat >$folder/90-drupal.ini <<END
memory_limit = 256M
upload_max_filesize = 32M
post_max_size = 32M
opcache.memory_consumption = 192
opcache.max_accelerated_files = 20000
realpath_cache_size = 4096K
realpath_cache_ttl = 600
END
done
cat >/etc/apache2/sites-available/drupal.conf <<END
<VirtualHost *:80>
    ServerName www.gonzalonazareno.com
    DocumentRoot $root
    DirectoryIndex index.php
    <Directory $root>
        AllowOverride None
        Options -Indexes +FollowSymLinks
        Require all granted
        RewriteEngine On
        RewriteCond %{REQUEST_URI} !=/server-status
        RewriteCond %{REQUEST_FILENAME} !-f
        RewriteCond %{REQUEST_FILENAME} !-d
        RewriteRule ^ index.php [L]
    </Directory>
</VirtualHost>
END
a2enmod -q rewrite headers expires status
a2dissite -q 000-default
a2ensite -q drupal
install -d -o www-data -g www-data /var/cache/drupal-twig

# Apache is started by Pacemaker.
systemctl disable apache2
systemctl enable glusterd
systemctl start corosync pacemaker glusterd'

pool='
gluster peer probe nodoha2
gluster peer probe nodoha3'

# A volume that is made too early fails, and leaves its mark on the bricks.
members='
tries=0
until [ "$(gluster peer status | grep -c "Peer in Cluster (Connected)")" = 2 ]; do
    tries=$((tries + 1)); [ $tries -lt 120 ] || { gluster peer status; exit 1; }
    sleep 0.5
done'

volume='
gluster --mode=script volume create fs_ha replica 3 nodoha:/gluster nodoha2:/gluster nodoha3:/gluster force
gluster --mode=script volume set fs_ha network.ping-timeout 10
gluster --mode=script volume set fs_ha group metadata-cache
gluster volume start fs_ha'

mount='
mkdir -p $root
echo "localhost:/fs_ha $root glusterfs defaults,_netdev 0 0" >>/etc/fstab
systemctl daemon-reload
mount $root || { sleep 2; mount $root; }  # the bricks may not all listen yet'

bootstrap='
galera_new_cluster
mariadb -e "
    CREATE USER IF NOT EXISTS mysql@localhost IDENTIFIED VIA unix_socket;
    GRANT RELOAD, PROCESS, LOCK TABLES, BINLOG MONITOR ON *.* TO mysql@localhost;
    CREATE DATABASE drupal CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci;
    CREATE USER drupal@localhost IDENTIFIED BY \"$password\";
    GRANT ALL ON drupal.* TO drupal@localhost;"'

join='
systemctl start mariadb || { journalctl -u mariadb -n 15 --no-pager -o cat; exit 1; }
[ "$(mariadb -NBe "SHOW STATUS LIKE \"wsrep_cluster_status\"" | cut -f2)" = Primary ]'

# The docroot has links to the code, and the code one to what all nodes share.
site='
cp -r $code/sites $root/sites
for path in $code/* $code/.[!.]*; do
    name=${path##*/}
    [ ! -e "$path" ] || [ $name = sites ] || ln -s "$path" "$root/$name"
done
install -d -o www-data -g www-data $root/sites/default/files $root/sites/default/config_sync
cat >$root/sites/default/settings.php <<END
<?php
\$databases["default"]["default"] = [
    "driver" => "mysql", "namespace" => "Drupal\\\\mysql\\\\Driver\\\\Database\\\\mysql",
    "autoload" => "core/modules/mysql/src/Driver/Database/mysql/",
    "database" => "drupal", "username" => "drupal", "password" => "$password",
    "host" => "localhost", "unix_socket" => "/run/mysqld/mysqld.sock", "prefix" => "", "collation" => "utf8mb4_general_ci",
    "isolation_level" => "READ COMMITTED",
];
\$settings["hash_salt"] = "$(head -c 32 /dev/urandom | base64)";
\$settings["trusted_host_patterns"] = ["^10\.0\.0\.\d+\$", "^www\.gonzalonazareno\.com\$"];
\$settings["config_sync_directory"] = "sites/default/config_sync";
\$settings["file_public_path"] = "sites/default/files";
\$settings["file_temp_path"] = "/tmp";
\$settings["php_storage"]["twig"]["directory"] = "/var/cache/drupal-twig";
\$settings["skip_permissions_hardening"] = true;
END'

shared='
rm -r $code/sites
ln -s $root/sites $code/sites'

install='
runuser -u www-data -- php /var/tmp/install.php <<END
{"root": "$root", "host": "$vip", "profile": "standard", "site_name": "By hand", "mail": "admin@example.org", "admin": "admin", "password": "$password"}
END'

resources='
cat >/var/tmp/resources <<END
property stonith-enabled=false no-quorum-policy=stop
rsc_defaults resource-stickiness=100
primitive WebServer ocf:heartbeat:apache params configfile=/etc/apache2/apache2.conf statusurl="http://127.0.0.1/server-status" op start timeout=60s interval=0 op stop timeout=90s interval=0 op monitor interval=10s timeout=20s
clone WebServers WebServer
primitive HA_VIP ocf:heartbeat:IPaddr2 params ip=$vip cidr_netmask=24 op monitor interval=20s timeout=20s
colocation HA_VIP-with-WebServer inf: HA_VIP WebServers
order WebServer-before-HA_VIP inf: WebServers HA_VIP
END
tries=0
until crm_mon -1 | grep -q "Online: \[ nodoha nodoha2 nodoha3 \]"; do
    tries=$((tries + 1)); [ $tries -lt 240 ] || { crm_mon -1; exit 1; }
    sleep 0.5
done
crm -F configure load update /var/tmp/resources'

database() {
    on "$first" "bootstrap of Galera" "$bootstrap"
    # One after the other: each needs a donor for itself.
    on "${names[1]}" "join of Galera" "$join"
    on "${names[2]}" "join of Galera" "$join"
}

files() {
    on "$first" "Gluster pool" "$pool"
    everywhere "wait for the pool" "$members"
    on "$first" "Gluster volume" "$volume"
    everywhere "mount" "$mount"
    on "$first" "site on the volume" "$site"
    everywhere "links to the volume" "$shared"
}

send "$archive" /var/tmp/drupal.tar
everywhere "release" "$release" &
unpacking=$!
everywhere "packages" "$packages"
head -c 256 /dev/urandom >"$log/authkey"
send "$log/authkey" /etc/corosync/authkey
everywhere "configuration" "$configuration"
finished "$unpacking"

database &
one=$!
files &
two=$!
send "$installer" /var/tmp/install.php
finished "$one" "$two"

on "$first" "installation of Drupal" "$install"
on "$first" "cluster resources" "$resources"

until page=$(curl -s -f -m 20 "http://$vip/") && [[ $page == *"<title>"* ]]; do
    if ((SECONDS > 1800)); then
        echo "by hand: no page at http://$vip/. Pacemaker says:" >&2
        on "$first" "state" 'crm_mon -1rf; exit 1' || exit 1
    fi
    sleep 0.2
done
echo "by hand: the page is served after $SECONDS s"
