"""The Debian packages of each layer, said once: for tasks/packages.py, for the layer's own step, and for a reset."""

from typing import Any

from webha.ground.exporters import EXPORTERS
from webha.settings.schema import Settings

_PHP_HANDLERS = {"fpm": "php-fpm", "mod_php": "libapache2-mod-php"}


def of_layers(data: Settings, php_handler: str | None = None) -> dict[str, tuple[str, ...]]:
    """Return the packages that each layer needs with these settings, also of a layer that is switched off.

    Without ``php_handler``, Apache's packages include those of both handlers.
    """
    handlers = [package for name, package in _PHP_HANDLERS.items() if php_handler in (name, None)]
    # The rsync of a state transfer has no TLS of its own: MariaDB's script wsrep_sst_rsync starts stunnel for it.
    transfer = ("stunnel4",) if data.galera_tls and data.wsrep_sst_method == "rsync" else ()
    return {
        "firewall": (*data.firewall_packages, "python3"),  # of the program that follows sshd's port
        "galera": (*data.galera_packages, *transfer),
        "apache": tuple(dict.fromkeys((*data.apache_packages, *handlers))),
        "cluster": tuple(data.cluster_packages),
        "gluster": tuple(data.gluster_packages),
        "backup": tuple(data.backup_packages),
        "metrics": tuple(one.package for one in EXPORTERS),
    }


def of_deploy(data: Settings, php_handler: str | None = None) -> tuple[str, ...]:
    """Return the packages that a whole deploy installs, each once: those of the layers that are switched on."""
    switched = {"firewall": data.firewall, "backup": data.backup_target is not None, "metrics": data.metrics}
    off = {layer for layer, on in switched.items() if not on}
    layers = of_layers(data, php_handler)
    return tuple(dict.fromkeys(name for layer, names in layers.items() if layer not in off for name in names))


def mariadb_repository(data: Settings, suite: str) -> dict[str, Any]:
    """Return the arguments of :func:`webha.machine.repository.repository` for ``mariadb_repository``, on the Debian ``suite``."""
    return {
        "slug": "mariadb",
        "uri": data.mariadb_repository,
        "suite": suite,
        "key": data.mariadb_repository_key,
        "fingerprint": data.mariadb_repository_fingerprint,
    }
