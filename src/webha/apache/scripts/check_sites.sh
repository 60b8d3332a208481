#!/bin/sh
# Validate new sites and modules on a copy of /etc/apache2. Needs apply() from apply_function.sh.
# $1 is a file with the input of apply(), $2 the modules to enable, $3 the modules to disable and $4 the health port.
#
# An invalid file would keep Apache from starting on every node. Apache's runtime directory does not exist until Apache
# has run once since boot, so the copy takes its place.
#
# The script also detects two conflicts that a syntax check misses. A port that is already in use makes a reload
# terminate Apache. An unmanaged TLS site with the same server name would lose its visitors to the managed site, whose
# certificate they do not know.

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -a /etc/apache2/. "$copy"
# Without this variable, /usr/sbin/a2enmod records the changes to the copy in /var/lib/apache2.
export APACHE_STATE_DIRECTORY="$copy/.webha-state"
apply "$copy" "$2" "$3" < "$1"
check() (
  # shellcheck source=/dev/null
  . "$copy/envvars"
  APACHE_RUN_DIR=$copy apache2 "$1" -d "$copy" -f "$copy/apache2.conf"
)
check -t

list_other_listeners() {
  ss -Hltnp "sport = :$1" | grep -v '"apache2"' | sed -n 's/.*users:(("\([^"]*\)".*/\1/p' | sort -u
}
listener=$(list_other_listeners "$4")
[ -z "$listener" ] || {
  echo "port $4 is held by $listener: stop and disable it, or set health_port to a free one"
  exit 1
}
case " $2 " in
  *" ssl "*) ;;
  *) exit 0;;
esac
listener=$(list_other_listeners 443)
[ -z "$listener" ] || {
  echo "port 443 is held by $listener: stop and disable it, or set https to off"
  exit 1
}

tls_sites=$(check -S 2>/dev/null | sed -n 's/^ *port 443 namevhost \([^ ]*\) (\(.*\):[0-9]*)$/\1 \2/p')
server_name=$(printf '%s\n' "$tls_sites" | sed -n 's#\([^ ]*\) .*/webha\.conf$#\1#p')
other_site=$(printf '%s\n' "$tls_sites" | grep -v '/webha\.conf$' |
  sed -n "s#^$server_name .*/#sites-enabled/#p" | head -n 1)
[ -z "$other_site" ] || {
  echo "$other_site is a site called $server_name at port 443, too: disable it (a2dissite), or set https to off"
  exit 1
}
