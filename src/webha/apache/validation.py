"""Validate Apache, PHP and TLS configuration before it is installed.

Apache checks a copy of its configuration directory, PHP checks the settings file on its own, and OpenSSL checks the key
and certificate.
"""

from webha.apache.manifest import SITE_CERTIFICATE_PATH, get_fpm_pools_path, get_php_ini_path
from webha.apache.state import PHP_VERSIONS
from webha.machine.validation import ConfigValidator

# Each line of standard input holds a kind, its directory, a name and the base64-encoded content. $1 is Apache's
# configuration directory, $2 the modules to enable and $3 the modules to disable.
APPLY_SHELL_FUNCTION = """
apply() {
  export APACHE_CONFDIR="$1" APACHE_STATEDIR="$1/.webha-state"; mkdir -p "$APACHE_STATEDIR"
  for other in $3; do ! [ -e "$1/mods-enabled/$other.load" ] || a2dismod -q -f "$other" >/dev/null; done
  a2enmod -q $2 >/dev/null </dev/null
  while read -r kind folder name content; do
    printf '%s' "$content" | base64 -d > "$1/$folder-available/.webha-new"
    mv "$1/$folder-available/.webha-new" "$1/$folder-available/$name.conf"
    "a2en$kind" -q "$name" >/dev/null
  done
  ! [ -e "$1/sites-enabled/000-default.conf" ] || a2dissite -q 000-default >/dev/null
  rm -rf "$APACHE_STATEDIR"
}
"""

# Detects two conflicts that a syntax check misses. A port that is already in use makes a reload terminate Apache. An
# unmanaged TLS site with the same server name would lose its visitors to the managed site, whose certificate they do
# not know.
_CONFLICT_CHECK_SCRIPT = r"""
held() { ss -Hltnp "sport = :$1" | grep -v '"apache2"' | sed -n 's/.*users:(("\([^"]*\)".*/\1/p' | sort -u; }
holder=$(held "$4")
[ -z "$holder" ] || { echo "port $4 is held by $holder: stop and disable it, or set health_port to a free one"; exit 1; }
case " $2 " in *" ssl "*) ;; *) exit 0;; esac
holder=$(held 443)
[ -z "$holder" ] || { echo "port 443 is held by $holder: stop and disable it, or set https to off"; exit 1; }
named=$(check -S 2>/dev/null |
  sed -n 's/^ *port 443 namevhost \([^ ]*\) (\(.*\):[0-9]*)$/\1 \2/p')
ours=$(printf '%s\n' "$named" | sed -n 's#\([^ ]*\) .*/webha\.conf$#\1#p')
theirs=$(printf '%s\n' "$named" | grep -v '/webha\.conf$' | sed -n "s#^$ours .*/#sites-enabled/#p" | head -n 1)
[ -z "$theirs" ] || { echo "$theirs is a site called $ours at port 443, too: take it away, or set https to off"; exit 1; }
"""  # noqa: E501

# An invalid file would keep Apache from starting on every node. Apache's runtime directory does not exist until Apache
# has run once since boot.
_SITES_CHECK_SCRIPT = f"""{APPLY_SHELL_FUNCTION}
copy=$(mktemp -d); trap 'rm -rf "$copy"' EXIT
cp -a /etc/apache2/. "$copy"
apply "$copy" "$2" "$3" < "$1"
check() ( . "$copy/envvars"; APACHE_RUN_DIR=$copy apache2 "$1" -d "$copy" -f "$copy/apache2.conf" )
check -t
{_CONFLICT_CHECK_SCRIPT}
"""

# If PHP cannot parse a value, it only warns and continues with another one, such as a memory_limit of 0.
_PHP_CHECK_SCRIPT = """
command -v php >/dev/null || exit 0
warned=$(php -n -c "$1" -d display_errors=1 -d display_startup_errors=1 -r '' 2>&1) || :
[ -z "$warned" ] || { printf '%s\\n' "$warned" | grep .; exit 1; }
"""


_FPM_CHECK_SCRIPT = """
{ echo '[global]'; echo "error_log = ${1%/*}/log"; echo "include = $1"; } > "$1.main"
"/usr/sbin/php-fpm$2" -n -t -y "$1.main"
"""

# A graceful reload terminates Apache if OpenSSL rejects the key or certificate. The test server has loaded both once
# its socket exists.
_TLS_CHECK_SCRIPT = """
command -v openssl >/dev/null || { echo "openssl is not installed: it belongs to apache_packages"; exit 1; }
folder=$(mktemp -d)
openssl s_server -cert "$1" -key "$1" -cert_chain "$1" -unix "$folder/socket" > "$folder/said" 2>&1 < /dev/null & \
server=$!
trap 'kill $server 2>/dev/null || :; rm -rf "$folder"' EXIT
for i in $(seq 100); do
  [ ! -S "$folder/socket" ] || exit 0
  kill -0 $server 2>/dev/null || break
  sleep 0.1
done
grep -m 2 -i error "$folder/said" || cat "$folder/said"; exit 1
"""


def build_sites_validator(modules: str, without: str, health_port: int) -> ConfigValidator:
    """Return the validator for the sites, with ``modules`` enabled and ``without`` disabled.

    Both arguments are space-separated module names.
    """
    return ConfigValidator("Apache", "sites", _SITES_CHECK_SCRIPT, (modules, without, str(health_port)))


def build_php_validator(debian: int) -> ConfigValidator:
    """Return the validator for the managed PHP settings on this Debian release."""
    return ConfigValidator("PHP", get_php_ini_path(debian), _PHP_CHECK_SCRIPT)


def build_fpm_validator(debian: int) -> ConfigValidator:
    """Return the validator for the PHP-FPM pools on this Debian release."""
    return ConfigValidator("PHP-FPM", get_fpm_pools_path(debian), _FPM_CHECK_SCRIPT, (PHP_VERSIONS[debian],))


TLS_VALIDATOR = ConfigValidator("OpenSSL", SITE_CERTIFICATE_PATH, _TLS_CHECK_SCRIPT)
