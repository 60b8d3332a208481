"""Files and directories that the Apache task installs on every node."""

from collections.abc import Iterator

from webha.apache import php_packages
from webha.apache.facts import RELOAD_MARKER, SERVER_CONF
from webha.apache.state import APACHE_UNIT, RESOURCE_AGENT_PATH
from webha.ground.manifest import PROGRAM_DIR, Component, get_drop_in_path
from webha.ground.php_versions import PHP_VERSIONS
from webha.ground.ports import Port
from webha.settings.schema import Settings
from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.acme.program import LOCAL_BUNDLE_PATH
from webha_node.acme.report import REPORT_PATH
from webha_node.monitor.watch.checks import OVERLOAD_MARKER
from webha_node.site import writable
from webha_node.web.account import APACHE_BIN_DIR, Account

ACME_UNIT = "webha-acme.service"
ACME_PART = Component(
    "ACME service", files=(str(LOCAL_BUNDLE_PATH.parent), str(CHALLENGE_DIR), str(REPORT_PATH)), units=(ACME_UNIT,)
)
HEALTH_DIR = f"{PROGRAM_DIR}/health"
ACTIVE_PAGE_PATH = f"{HEALTH_DIR}/active.php"  # the health URL
SITE_NAMES = ("webha", "webha-health")
PROTECTION_CONF = "webha-protection"
SITE_CERTIFICATE_PATH = "/etc/apache2/webha-site.pem"  # also contains the private key
STAGING_CERTIFICATE_PATH = "/etc/apache2/webha-staging.pem"  # for staging sites that the owner's certificate lacks
STATUS_HTPASSWD_PATH = "/etc/apache2/webha-status.htpasswd"  # users who may view the status page
APACHE_DROP_IN = get_drop_in_path(APACHE_UNIT)
TMPFILES = "/etc/tmpfiles.d/webha-apache.conf"
PREPEND_SCRIPT_PATH = f"{PROGRAM_DIR}/prepend.php"
SENDMAIL_PATH = f"{PROGRAM_DIR}/sendmail"
DELIVERY_PATH = f"{PROGRAM_DIR}/msmtp"  # msmtp's queue runs the command of this name
INSTALLER_HTPASSWD_PATH = "/etc/apache2/webha-installer.htpasswd"  # labelled with a further site's name
MAIL_PASSWORD_PATH = "/etc/php/webha-mail-password"
STAGING_HTPASSWD_PATH = "/etc/apache2/webha-staging.htpasswd"  # labelled with a site's name
PHP_RUNTIME_DIR = "/run/webha-php"  # lock files of prepend.php and the page cache
# A cluster of 0.7.0 has these if its only site ran as Apache's user.
FILES_OF_APACHES_ACCOUNT = (
    PREPEND_SCRIPT_PATH,
    SENDMAIL_PATH,
    DELIVERY_PATH,
    MAIL_PASSWORD_PATH,
    f"{APACHE_BIN_DIR}/php",
    "/etc/tmpfiles.d/webha-drupal.conf",
)
# /var/log/apache2 has the same mode and owner as in Debian's package
TMPFILES_DIRS = {
    "/var/log/apache2": "0750 root adm",
    PHP_RUNTIME_DIR: "0700 www-data www-data",
}


def get_site_file(path: str, account: Account) -> str:
    """Return the account's own version of the file ``path``."""
    return f"{account.config_dir}/{path.rpartition('/')[2]}" if account.label else path


def get_php_ini_path(debian: int) -> str:
    """Return the path of the managed settings for PHP-FPM on this Debian release."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/fpm/conf.d/90-webha.ini"


def get_fpm_unit(debian: int) -> str:
    """Return the name of PHP-FPM's unit on this Debian release."""
    return f"php{PHP_VERSIONS[debian]}-fpm.service"


def get_fpm_pools_path(debian: int) -> str:
    """Return the path of the file with the health check's pool."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/fpm/pool.d/webha.conf"


def get_cli_ini_path(debian: int) -> str:
    """Return the path of the managed settings for command-line PHP, which cron uses."""
    return f"/etc/php/{PHP_VERSIONS[debian]}/cli/conf.d/90-webha.ini"


def list_config_paths(kind: str, *names: str) -> list[str]:
    """Return the links and then the files of Apache's ``kind`` of configuration, which is "sites" or "conf"."""
    return [f"/etc/apache2/{kind}-{state}/{name}.conf" for state in ("enabled", "available") for name in names]


def build_apache_manifest(debian: int) -> Component:
    """Return the manifest of Apache and PHP on this Debian release."""
    return Component(
        "Apache and PHP",
        files=(
            *list_config_paths("sites", *SITE_NAMES),
            *list_config_paths("conf", PROTECTION_CONF, SERVER_CONF),
            get_fpm_pools_path(debian),
            get_drop_in_path(get_fpm_unit(debian)),
            *php_packages.REPOSITORY_FILES,
            *FILES_OF_APACHES_ACCOUNT,
            str(APACHE_BIN_DIR),
            str(writable.CONFIG_PATH),
            INSTALLER_HTPASSWD_PATH,
            str(OVERLOAD_MARKER),
            PHP_RUNTIME_DIR,
            SITE_CERTIFICATE_PATH,
            STAGING_CERTIFICATE_PATH,
            STATUS_HTPASSWD_PATH,
            get_php_ini_path(debian),
            get_cli_ini_path(debian),
            HEALTH_DIR,
            RESOURCE_AGENT_PATH,
            APACHE_DROP_IN,
            TMPFILES,
            RELOAD_MARKER,
        ),
        # Stop the Apache that Pacemaker started, which systemd does not track.
        stop=f"[ ! -e {APACHE_DROP_IN} ] || systemctl stop {APACHE_UNIT} || :; "
        "[ ! -e /etc/apache2/sites-enabled/webha.conf ] || pkill -x apache2 || :; "
        f"[ ! -e {get_fpm_pools_path(debian)} ] || systemctl stop {get_fpm_unit(debian)} || :; "
        # Debian's unit registers its socket as an alternative, and leaves the link behind when it stops.
        "[ -e /etc/alternatives/php-fpm.sock ] || rm -f /etc/alternatives/php-fpm.sock "
        "/var/lib/dpkg/alternatives/php-fpm.sock",
        folders=(
            "/etc/apache2",
            "/etc/php",
            "/var/lib/apache2",
            "/var/log/apache2",
            RESOURCE_AGENT_PATH.rpartition("/")[0],
            APACHE_DROP_IN.rpartition("/")[0],
            get_drop_in_path(get_fpm_unit(debian)).rpartition("/")[0],
        ),
    )


def list_packages(data: Settings) -> tuple[str, ...]:
    """Return the Debian packages of this layer."""
    acme_packages = ("dehydrated", "python3") if data.https == "acme" else ()
    has_wordpress = any(site.app.family == "wordpress" for site in data.sites)
    app_packages = ("php-imagick",) * has_wordpress  # Site Health asks for it
    app_packages += ("nftables", "msmtp")  # for a quiet site, and for mail
    app_packages += ("brotli",)  # for the copies of styles and scripts
    return tuple(dict.fromkeys((*data.apache_packages, "php-fpm", *app_packages, *acme_packages)))


def list_ports(data: Settings) -> Iterator[Port]:
    """Yield the ports that Apache listens on."""
    process = ("apache2",)
    yield Port("Apache", 80, 80, "tcp", "anywhere", process)
    if data.https != "off":
        yield Port("Apache over TLS", 443, 443, "tcp", "anywhere", process, 'set https to "off"')
    if port := data.active_url_port:
        yield Port("the health URL", port, port, "tcp", "web_sources", process, "set active_port")
    port = data.health_port
    yield Port("the health page", port, port, "tcp", "nobody", process, "set health_port to a free one")
