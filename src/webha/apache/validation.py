"""Validate Apache, PHP and TLS configuration before it is installed.

Apache checks a copy of its configuration directory, PHP checks the settings file on its own, and OpenSSL checks the key
and certificate.
"""

from webha.apache.manifest import SITE_CERTIFICATE_PATH, get_fpm_pools_path, get_php_ini_path
from webha.ground.php_versions import PHP_VERSIONS
from webha.ground.scripts import load_script
from webha.machine.validation import ConfigValidator

APPLY_SHELL_FUNCTION = load_script("apache/apply_function")
_SITES_CHECK_SCRIPT = f"{APPLY_SHELL_FUNCTION}\n{load_script('apache/check_sites')}"

# If PHP cannot parse a value, it only warns and continues with another one, such as a memory_limit of 0.
_PHP_CHECK_SCRIPT = """
command -v "php$2" >/dev/null || exit 0
warned=$("php$2" -n -c "$1" -d display_errors=1 -d display_startup_errors=1 -r '' 2>&1) || :
[ -z "$warned" ] || { printf '%s\\n' "$warned" | grep .; exit 1; }
"""


_FPM_CHECK_SCRIPT = """
{ echo '[global]'; echo "error_log = ${1%/*}/log"; echo "include = $1"; } > "$1.main"
"/usr/sbin/php-fpm$2" -n -t -y "$1.main"
"""


def build_sites_validator(to_enable: str, to_disable: str, health_port: int) -> ConfigValidator:
    """Return the validator for the sites, with the modules that they need.

    ``to_enable`` and ``to_disable`` are space-separated module names.
    """
    return ConfigValidator("Apache", "sites", _SITES_CHECK_SCRIPT, (to_enable, to_disable, str(health_port)))


def build_php_validator(debian: int, version: str | None = None) -> ConfigValidator:
    """Return the validator for the managed PHP settings, with the PHP ``version`` or else Debian's."""
    return ConfigValidator("PHP", get_php_ini_path(debian), _PHP_CHECK_SCRIPT, (version or PHP_VERSIONS[debian],))


def build_fpm_validator(debian: int) -> ConfigValidator:
    """Return the validator for the PHP-FPM pools on this Debian release."""
    return ConfigValidator("PHP-FPM", get_fpm_pools_path(debian), _FPM_CHECK_SCRIPT, (PHP_VERSIONS[debian],))


TLS_VALIDATOR = ConfigValidator("OpenSSL", SITE_CERTIFICATE_PATH, load_script("apache/check_certificate"))
