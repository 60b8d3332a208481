"""Files and directories that the Apache task installs on every node."""

from webha.apache.facts import RELOADED, SERVER_CONF, SWITCH_MARKER
from webha.apache.state import AGENT, PHP_VERSIONS, UNIT
from webha.ground.manifest import LIBRARY, Part, drop_in
from webha_node.watch.looks import OVERLOAD_MARKER

HEALTH = f"{LIBRARY}/health"
SITES = ("webha", "webha-health")
PROTECTION = "webha-protection"
CERTIFICATE = "/etc/apache2/webha-site.pem"  # also contains the private key
STATUS_USERS = "/etc/apache2/webha-status.htpasswd"  # users who may view the status page
APACHE_DROP_IN = drop_in(UNIT)
TMPFILES = "/etc/tmpfiles.d/webha-apache.conf"
PREPEND = f"{LIBRARY}/prepend.php"
RUNTIME = "/run/webha-php"  # lock files of prepend.php and the page cache
LOGS = {
    "/var/log/apache2": "0750 root adm",
    RUNTIME: "0700 www-data www-data",
}  # /var/log/apache2 has the same mode and owner as in Debian's package


def php_settings(debian: int, *, fpm: bool = False) -> str:
    """Return the path of the settings for mod_php or PHP-FPM on this Debian release."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/{'fpm' if fpm else 'apache2'}/conf.d/90-webha.ini"


def get_fpm_unit(debian: int) -> str:
    """Return the name of PHP-FPM's unit on this Debian release."""
    return f"php{PHP_VERSIONS[debian]}-fpm.service"


def get_fpm_pools_path(debian: int) -> str:
    """Return the path of the file with the site's and the health check's pools."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/fpm/pool.d/webha.conf"


def list_fpm_files(debian: int) -> tuple[str, ...]:
    """Return the files that only PHP-FPM needs."""
    return php_settings(debian, fpm=True), get_fpm_pools_path(debian), drop_in(get_fpm_unit(debian))


def commands(debian: int) -> str:
    """Return the path of the managed settings for command-line PHP, which cron uses."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/cli/conf.d/90-webha.ini"


def server(debian: int) -> Part:
    """Return the manifest of Apache and PHP on this Debian release."""
    return Part(
        "Apache and PHP",
        files=(
            *(f"/etc/apache2/sites-enabled/{site}.conf" for site in SITES),
            *(f"/etc/apache2/sites-available/{site}.conf" for site in SITES),
            f"/etc/apache2/conf-enabled/{PROTECTION}.conf",
            f"/etc/apache2/conf-available/{PROTECTION}.conf",
            f"/etc/apache2/conf-enabled/{SERVER_CONF}.conf",
            f"/etc/apache2/conf-available/{SERVER_CONF}.conf",
            *list_fpm_files(debian),
            PREPEND,
            str(OVERLOAD_MARKER),
            RUNTIME,
            SWITCH_MARKER,
            CERTIFICATE,
            STATUS_USERS,
            php_settings(debian),
            commands(debian),
            HEALTH,
            AGENT,
            APACHE_DROP_IN,
            TMPFILES,
            RELOADED,
        ),
        # Stop the Apache that Pacemaker started, which systemd does not track.
        stop=f"[ ! -e {APACHE_DROP_IN} ] || systemctl stop {UNIT} || :; "
        "[ ! -e /etc/apache2/sites-enabled/webha.conf ] || pkill -x apache2 || :; "
        f"[ ! -e {get_fpm_pools_path(debian)} ] || systemctl stop {get_fpm_unit(debian)} || :; "
        # Debian's unit registers its socket as an alternative, and leaves the link behind when it stops.
        "[ -e /etc/alternatives/php-fpm.sock ] || rm -f /etc/alternatives/php-fpm.sock /var/lib/dpkg/alternatives/php-fpm.sock",
        folders=(
            "/etc/apache2",
            "/etc/php",
            "/var/lib/apache2",
            "/var/log/apache2",
            AGENT.rpartition("/")[0],
            APACHE_DROP_IN.rpartition("/")[0],
            drop_in(get_fpm_unit(debian)).rpartition("/")[0],
        ),
    )
