"""Since MariaDB 12.3, Galera's scripts are in the package mariadb-server-galera."""

from types import SimpleNamespace

import pytest

from webha.galera import operations
from webha.machine.facts import Files, Packages

from ..prepared import prepare
from ..stubs import execute_operation


def test_galera_step_adds_the_scripts_after_installing_mariadb_from_its_own_repository():
    settings = {"mariadb_repository": "https://deb.mariadb.org/12.3/debian", "mariadb_repository_key": __file__}
    planned = prepare("tasks/galera.py", **settings).operations
    assert planned[planned.index("Galera: packages") + 1] == "Galera: cluster scripts"


@pytest.mark.parametrize(
    ("installed", "has_script", "is_needed"),
    [({"mariadb-server"}, False, True), ({"mariadb-server"}, True, False), (set(), False, False)],
    ids=["12.3", "11.8", "dry run on a bare node"],
)
def test_galera_package_is_installed_only_if_the_installed_server_lacks_the_scripts(installed, has_script, is_needed):
    facts = {
        Packages: SimpleNamespace(installed=installed, interrupted=False, start_blocked=False),
        Files: {"/usr/bin/galera_new_cluster": SimpleNamespace(exists=has_script)},
    }
    assert ("mariadb-server-galera" in execute_operation(operations.cluster_scripts, facts=facts).text) == is_needed
