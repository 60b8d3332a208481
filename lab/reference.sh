# Runs on the reference server: installs a stock Debian web server for the site that was copied to /var/www/site.
# $1 is the served directory. $2 lists further packages.
set -eu
served=$1
export DEBIAN_FRONTEND=noninteractive
packages="apache2 libapache2-mod-php mariadb-server ssl-cert curl $2"
# shellcheck disable=SC2086
dpkg -s $packages >/dev/null 2>&1 || { apt-get -q update && apt-get -qy install --no-install-recommends $packages; } >&2
# The lab's variant "packaged" has the cluster's daemons, too.
for unit in pacemaker corosync glusterd 'php*-fpm'; do systemctl stop "$unit.service" 2>/dev/null || :; done
a2dismod -q mpm_event >/dev/null
a2enmod -q mpm_prefork rewrite headers expires ssl "$(basename /etc/apache2/mods-available/php*.load .load)" >/dev/null
a2ensite -q default-ssl >/dev/null
sed -i "s#DocumentRoot .*#DocumentRoot $served#" /etc/apache2/sites-available/*default*.conf
printf '<Directory %s>\nAllowOverride All\n</Directory>\n' "$served" > /etc/apache2/conf-enabled/site.conf
for folder in /etc/php/*/apache2/conf.d; do
    printf 'memory_limit=256M\nupload_max_filesize=32M\npost_max_size=32M\n' > "$folder/90-site.ini"
done
chown -R www-data: /var/www/site
systemctl restart apache2 mariadb
