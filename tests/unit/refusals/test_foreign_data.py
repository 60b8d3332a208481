"""Unmanaged data on the machines is reported before anything changes."""

import pytest

from .nodes import CONFIRMATION, CONVERGED, answer, refused

DOCROOT = "/var/www/html/drupal"
DEFAULT_DATADIR = "d .\nd mysql\nd sys\nd performance_schema\nf ibdata1\n"  # as mariadb-server leaves it


def galera_on_nodoha2(**changed):
    return {"nodoha2": [answer("galera", installed="/usr/sbin/mariadbd", **changed)]}


def test_deploy_is_refused_if_the_brick_directory_or_document_root_already_has_files():
    answers = {"nodoha3": [answer("gluster", brick="foreign", brick_holds="photo", under="index.html")]}
    output = refused("deploy.py", answers)
    assert "nodoha3: /gluster has files of no volume (photo)" in output
    assert f"nodoha3: {DOCROOT} has files that exist on this node only (index.html)" in output


def test_reset_refuses_to_erase_a_directory_that_is_not_a_gluster_brick():
    answers = {"nodoha3": [answer("belongings", within="gluster", brick="foreign", brick_holds="photo")]}
    output = refused("tasks/reset.py", answers, **CONFIRMATION, gluster_brick="/data")
    assert "nodoha3: /data is not a brick of fs_ha (photo)" in output


def test_deploy_refuses_a_node_that_belongs_to_another_corosync_cluster():
    answers = {"nodoha": [answer("cluster", configuration="totem {\n    cluster_name: shop\n}")]}
    assert "nodoha: this node belongs to the cluster 'shop', not to 'hacloud'" in refused("deploy.py", answers)


@pytest.mark.parametrize("task", ["deploy.py", "tasks/galera.py"])
@pytest.mark.parametrize("unit", ["inactive", "active"])
def test_node_with_its_own_databases_is_refused_before_joining_galera(task, unit):
    output = refused(task, galera_on_nodoha2(databases=f"{DEFAULT_DATADIR}d shop", unit=unit))
    assert "nodoha2: has databases of its own (shop) and was never in the cluster" in output
    assert "nothing was changed on any node" in output


def test_galera_step_refuses_a_node_with_a_nonstandard_mariadb_data_directory():
    output = refused("tasks/galera.py", galera_on_nodoha2(places="data /srv/db"))
    assert "nodoha2: mariadbd keeps its data in /srv/db" in output


def test_galera_setup_refuses_a_node_with_a_non_mariadb_file_in_the_mariadb_data_directory():
    output = refused("tasks/galera.py", galera_on_nodoha2(databases=f"{DEFAULT_DATADIR}f shop.sql"))
    assert "that are not MariaDB's (shop.sql)" in output


@pytest.mark.parametrize("suite", ["trixie-bare", CONVERGED])
def test_reset_refuses_to_erase_databases_that_webha_did_not_create(suite):
    answers = {"nodoha2": [answer("belongings", suite, within="galera", databases=f"{DEFAULT_DATADIR}d shop")]}
    output = refused("tasks/reset.py", answers, suite=suite, **CONFIRMATION)
    assert "nodoha2: /var/lib/mysql holds data that pyinfra-webha did not make (shop)" in output
