"""What a deploy installs at once is what its steps would install one by one."""

from types import SimpleNamespace
from unittest.mock import patch

import pytest

from webha.layers.lists import get_packages_by_layer
from webha.machine import operations

from ..prepared import prepare
from ..settings.drawn_data import DEFAULTS

AT_ONCE = "Packages: all steps' packages"
STEPS = ["Galera: packages", "Apache: packages", "Cluster: packages", "Gluster: packages"]


def asked_for(file, **settings):
    """Return the packages that each operation of the deploy file asks for, by the operation's name, in order."""
    asked = {}
    install = operations.packages

    def noted(*, name, names):
        asked[name] = set(names)
        return install(name=name, names=names)

    with patch.object(operations, "packages", noted):
        prepare(file, **settings)
    return asked


@pytest.mark.parametrize(
    ("settings", "steps"),
    [
        ({}, ["Firewall: packages", AT_ONCE, *STEPS]),
        ({"firewall": False}, [AT_ONCE, *STEPS]),
        ({"wsrep_sst_method": "rsync"}, ["Firewall: packages", AT_ONCE, *STEPS]),
        ({"backup_target": "/srv/points"}, ["Firewall: packages", AT_ONCE, *STEPS, "Backup: restic"]),
    ],
)
def test_combined_package_installation_covers_the_packages_of_every_deploy_step(settings, steps):
    asked = asked_for("deploy.py", **settings)
    assert list(asked) == steps
    assert asked[AT_ONCE] == set().union(*(names for name, names in asked.items() if name != AT_ONCE))


@pytest.mark.parametrize("step", ["firewall", "galera", "apache", "cluster", "gluster"])
def test_deploy_step_run_on_its_own_installs_its_packages(step):
    (names,) = asked_for(f"tasks/{step}.py").values()
    assert names == set(DEFAULTS[f"{step}_packages"]) | {"firewall": {"python3"}, "apache": {"php-fpm"}}.get(
        step, set()
    )


def test_stunnel_is_installed_only_for_rsync_state_transfers_with_tls():
    def of_galera(**settings):
        return get_packages_by_layer(SimpleNamespace(**DEFAULTS | settings))["galera"]

    assert "stunnel4" in of_galera(wsrep_sst_method="rsync")
    assert "stunnel4" not in of_galera(wsrep_sst_method="rsync", galera_tls=False)
    assert "stunnel4" not in of_galera()


def test_package_list_used_by_reset_includes_layers_that_are_switched_off():
    off = SimpleNamespace(**DEFAULTS | {"firewall": False, "backup_target": None})
    assert get_packages_by_layer(off)["firewall"] == ("nftables", "python3")
    assert get_packages_by_layer(off)["backup"] == ("restic", "rsync")


def test_mariadb_apt_repository_is_added_before_packages_are_installed():
    own = {"mariadb_repository": "https://deb.mariadb.org/11.8/debian", "mariadb_repository_key": "mariadb.asc"}
    planned = prepare("deploy.py", **own).operations
    assert planned.index("Packages: MariaDB's apt repository") < planned.index(AT_ONCE)
    assert "Galera: MariaDB's apt repository" in prepare("tasks/galera.py", **own).operations
