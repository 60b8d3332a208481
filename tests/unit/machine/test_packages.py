"""A deploy installs all packages in one operation, and they are the same that its steps would install."""

from unittest.mock import patch

import pytest

from webha.layers.lists import get_packages_by_layer
from webha.machine import operations
from webha.settings.schema import Settings

from ..prepared import prepare
from ..settings.drawn_data import DEFAULTS

COMBINED_OPERATION = "Packages: all steps' packages"
LAST = "VIP: packages for evictions and security updates"
STEPS = ["Galera: packages", "Apache: packages", "Cluster: packages", "Gluster: packages"]


def record_packages(file, **settings):
    """Return the packages that each operation of the deploy file asks for, by the operation's name, in order."""
    requested = {}
    install = operations.packages

    def record(*, name, names):
        requested[name] = set(names)
        return install(name=name, names=names)

    with patch.object(operations, "packages", record):
        prepare(file, **settings)
    return requested


@pytest.mark.parametrize(
    ("settings", "steps"),
    [
        ({}, ["Firewall: packages", "Network: packages", COMBINED_OPERATION, *STEPS, "Backup: restic", LAST]),
        ({"firewall": False}, ["Network: packages", COMBINED_OPERATION, *STEPS, "Backup: restic", LAST]),
        (
            {"wsrep_sst_method": "rsync"},
            ["Firewall: packages", "Network: packages", COMBINED_OPERATION, *STEPS, "Backup: restic", LAST],
        ),
        (
            {"backups": False},
            ["Firewall: packages", "Network: packages", COMBINED_OPERATION, *STEPS, LAST],
        ),
    ],
)
def test_combined_package_installation_covers_the_packages_of_every_deploy_step(settings, steps):
    requested = record_packages("deploy.py", **settings)
    assert list(requested) == steps
    assert requested[COMBINED_OPERATION] == set().union(
        *(names for name, names in requested.items() if name != COMBINED_OPERATION)
    )


@pytest.mark.parametrize("step", ["firewall", "galera", "apache", "cluster", "gluster"])
def test_deploy_step_run_on_its_own_installs_its_packages(step):
    (names,) = record_packages(f"tasks/{step}.py").values()
    extra_packages = {"firewall": {"python3"}, "apache": {"php-fpm", "haproxy", "socat", "msmtp", "nftables", "brotli"}}
    assert names == set(DEFAULTS[f"{step}_packages"]) | extra_packages.get(step, set())


def test_stunnel_is_installed_only_for_rsync_state_transfers_with_tls():
    def get_galera_packages(**settings):
        return get_packages_by_layer(Settings(DEFAULTS | settings))["galera"]

    assert "stunnel4" in get_galera_packages(wsrep_sst_method="rsync")
    assert "stunnel4" not in get_galera_packages(wsrep_sst_method="rsync", galera_tls=False)
    assert "stunnel4" not in get_galera_packages()


def test_package_list_for_uninstalling_includes_the_packages_of_disabled_features():
    settings = Settings(DEFAULTS | {"firewall": False, "backup_target": None})
    assert get_packages_by_layer(settings)["firewall"] == ("nftables", "python3")
    assert get_packages_by_layer(settings)["backup"] == ("restic", "rsync")


def test_mariadb_apt_repository_is_added_before_packages_are_installed():
    settings = {"mariadb_repository": "https://deb.mariadb.org/11.8/debian", "mariadb_repository_key": __file__}
    planned = prepare("deploy.py", **settings).operations
    assert planned.index("Packages: MariaDB's apt repository") < planned.index(COMBINED_OPERATION)
    assert "Galera: MariaDB's apt repository" in prepare("tasks/galera.py", **settings).operations
