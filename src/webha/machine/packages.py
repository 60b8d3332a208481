"""The Debian packages of each layer, shared by tasks/packages.py, the layer's own task and a reset."""

from typing import Any

from webha.ground.exporters import EXPORTERS
from webha.settings.schema import Settings

_PHP_HANDLERS = {"fpm": "php-fpm", "mod_php": "libapache2-mod-php"}


def get_packages_by_layer(data: Settings, php_handler: str | None = None) -> dict[str, tuple[str, ...]]:
    """Return the packages that each layer needs with these settings, including disabled layers.

    Without ``php_handler``, Apache's packages include those of both handlers.
    """
    handlers = [package for name, package in _PHP_HANDLERS.items() if php_handler in (name, None)]
    # rsync has no TLS of its own, so MariaDB's wsrep_sst_rsync script starts stunnel for a state transfer.
    sst_packages = ("stunnel4",) if data.galera_tls and data.wsrep_sst_method == "rsync" else ()
    acme_packages = ("dehydrated", "python3") if data.https == "acme" else ()
    app_packages = ("php-imagick",) if data.site.app.name in ("wordpress", "bedrock") else ()  # Site Health asks for it
    return {
        "firewall": (*data.firewall_packages, "python3"),  # python3 runs the program that follows sshd's port
        "galera": (*data.galera_packages, *sst_packages),
        "apache": tuple(dict.fromkeys((*data.apache_packages, *handlers, *app_packages, *acme_packages))),
        "cluster": tuple(data.cluster_packages),
        "gluster": tuple(data.gluster_packages),
        "backup": tuple(data.backup_packages),
        "metrics": tuple(exporter.package for exporter in EXPORTERS),
    }


def list_deploy_packages(data: Settings, php_handler: str | None = None) -> tuple[str, ...]:
    """Return the packages of all enabled layers, without duplicates."""
    optional_layers = {"firewall": data.firewall, "backup": data.backup_target is not None, "metrics": data.metrics}
    disabled = {layer for layer, is_enabled in optional_layers.items() if not is_enabled}
    layers = get_packages_by_layer(data, php_handler)
    return tuple(dict.fromkeys(name for layer, names in layers.items() if layer not in disabled for name in names))


def build_mariadb_repository_arguments(data: Settings, suite: str) -> dict[str, Any]:
    """Return the arguments for the operation that adds MariaDB's apt repository for the Debian ``suite``.

    They come from the ``mariadb_repository`` settings; see :func:`webha.machine.repository.repository`.
    """
    return {
        "slug": "mariadb",
        "uri": data.mariadb_repository,
        "suite": suite,
        "key": data.mariadb_repository_key,
        "fingerprint": data.mariadb_repository_fingerprint,
    }
