"""What Apache's step puts on every node."""

from webha.apache.facts import RELOADED, SERVER_CONF, SWITCH_MARKER
from webha.apache.state import AGENT, PHP_VERSIONS, UNIT
from webha.ground.manifest import LIBRARY, Part, drop_in
from webha_node.watch.looks import OVERLOAD_MARKER

HEALTH = f"{LIBRARY}/health"
SITES = ("webha", "webha-health")
PROTECTION = "webha-protection"
CERTIFICATE = "/etc/apache2/webha-site.pem"  # its key, too
STATUS_USERS = "/etc/apache2/webha-status.htpasswd"  # who may see the status page
APACHE_DROP_IN = drop_in(UNIT)
TMPFILES = "/etc/tmpfiles.d/webha-apache.conf"
PREPEND = f"{LIBRARY}/prepend.php"
RUNTIME = "/run/webha-php"  # locks of prepend.php and of the page cache
LOGS = {
    "/var/log/apache2": "0750 root adm",
    RUNTIME: "0700 www-data www-data",
}  # the first as Debian's package makes it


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
    """Return the path of our settings of PHP on the command line, cron's."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/cli/conf.d/90-webha.ini"


def server(debian: int) -> Part:
    """Return the web server as it is on this Debian release."""
    return Part(
        "Apache and PHP",
        files=(
            *(f"/etc/apache2/sites-enabled/{one}.conf" for one in SITES),
            *(f"/etc/apache2/sites-available/{one}.conf" for one in SITES),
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
        # Pacemaker's Apache, which systemd does not know of.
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
