"""How a reset tells managed data from unmanaged data, which it must keep."""

from dataclasses import replace

import pytest

from tests.unit.test_foreign_data import BRICK, ID, NOTHING, SHOP
from webha.cluster.state import ClusterNodeState
from webha.galera.facts import Galera
from webha.reset import decisions as reset
from webha.reset import operations
from webha.reset.decisions import NodeLayers, find_several_sites_problem

from ..cluster.test_cluster import configuration
from ..galera.test_galera import BARE, WAS_MEMBER
from ..site.test_drupal import build_site_state
from ..stubs import ROOT, execute_operation


def build_layers(**changes):
    deployed = NodeLayers(
        galera=replace(WAS_MEMBER, databases=("drupal",), made=("drupal",)),
        cluster=ClusterNodeState(True, "active", "active", configuration=configuration("hacloud")),
        gluster=replace(BRICK, brick_holds=("index.php",), brick_site=frozenset({"release", "settings"})),
        drupal=build_site_state(tables=70),
    )
    return replace(deployed, **changes)


def find_reset_problems(node, layers=reset.LAYERS):
    return reset.find_foreign_data_problems(
        {"nodoha": node}, layers, database="drupal", volume="fs_ha", brick="/gluster", root="/r", cluster_name="hacloud"
    )


BARE_NODE = NodeLayers(
    BARE,
    ClusterNodeState(False, "inactive", "inactive"),
    NOTHING,
    build_site_state(
        mounted=False, code=None, release=None, database=False, tables=None, settings="absent", made=False
    ),
)


@pytest.mark.parametrize(
    "node",
    [
        build_layers(),
        BARE_NODE,
        build_layers(drupal=build_site_state(tables=70, made=False), galera=replace(WAS_MEMBER, databases=("drupal",))),
        build_layers(drupal=build_site_state(code="partial", release=None, tables=0, settings="absent", made=False)),
        build_layers(gluster=replace(BRICK, brick_holds=("core",), brick_site=frozenset({"unpack"}))),
        build_layers(drupal=BARE_NODE.drupal, galera=replace(WAS_MEMBER, databases=("drupal",))),
    ],
    ids=["deployed", "bare", "database without marker", "interrupted unpacking", "interrupted unpacking on the brick", (
"database without marker, unmounted"
)],
)  # fmt: skip
def test_reset_is_allowed_on_nodes_that_have_only_data_created_by_the_deploy(node):
    assert find_reset_problems(node) == []


@pytest.mark.parametrize(
    ("node", "layer", "message"),
    [
        (None, "vip", "cannot read"),
        (build_layers(galera=None), "galera", "cannot read"),
        (build_layers(galera=replace(WAS_MEMBER, databases=("drupal", "shop"), made=("drupal",))), "galera", "(shop)"),
        (build_layers(galera=replace(WAS_MEMBER, strangers=("shop.sql",))), "galera", "(shop.sql)"),
        (replace(BARE_NODE, galera=SHOP), "galera", "(shop)"),
        (replace(BARE_NODE, galera=replace(SHOP, databases=("drupal",))), "galera", "(drupal)"),
        (build_layers(gluster=None), "gluster", "cannot read"),
        (build_layers(gluster=replace(NOTHING, brick="foreign", brick_holds=("photos",))), "gluster", (
"not a brick of fs_ha (photos)"
)),
        (build_layers(gluster=replace(BRICK, brick_id="b" * 32)), "gluster", "another volume"),
        (build_layers(gluster=replace(BRICK, known={})), "gluster", "another volume"),
        (build_layers(gluster=replace(BRICK, known={"fs_ha": ID, "theirs": "c"})), "gluster", (
"also has the volume theirs"
)),
        (build_layers(gluster=replace(BRICK, brick_holds=("photos",)), drupal=BARE_NODE.drupal), "gluster", (
"did not put there (photos)"
)),
        (build_layers(gluster=replace(BRICK, brick_site=frozenset({"release", "own-settings"}))), "gluster", (
"settings.php of its own"
)),
        (build_layers(drupal=None), "drupal", "cannot read"),
        (build_layers(drupal=build_site_state(code="foreign", release=None)), "drupal", "did not put there"),
        (build_layers(drupal=build_site_state(release=None)), "drupal", "did not put there"),
        (build_layers(drupal=build_site_state(settings="foreign")), "drupal", "settings.php is not from pyinfra-webha"),
        (replace(BARE_NODE, drupal=build_site_state(mounted=False, code=None, release=None, tables=7, settings="absent", made=False)), (  # noqa: E501
"drupal"
), (
"was not made by pyinfra-webha"
)),
        (build_layers(cluster=ClusterNodeState(True, "active", "active", configuration=configuration("shop"))), (
"cluster"
), (
"'shop', not to 'hacloud'"
)),
        (build_layers(cluster=None), "cluster", "cannot read"),
    ],
)  # fmt: skip
def test_reset_is_refused_if_a_node_has_data_not_created_by_the_deploy_or_its_state_is_unreadable(node, layer, message):
    (problem,) = find_reset_problems(node, (layer,))
    assert problem.startswith("nodoha: ")
    assert message in problem


DEPLOY_APT_OPTIONS = (
    "-o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold install "
    "--no-install-recommends"
)
HISTORY = f"""Commandline: apt-get -q -y {DEPLOY_APT_OPTIONS} mariadb-server curl
Install: libx:amd64 (1.2-3+b1, automatic), mariadb-server:amd64 (1:11.8), mysql-common:all (5.8, automatic)
--
Commandline: apt-get -q -y {DEPLOY_APT_OPTIONS.replace("install", "--no-remove install", 1)} php apache2
Requested-By: debian (1000)
Install: php:amd64 (2:8.4+96), php8.4:amd64 (8.4, automatic), apache2:amd64 (2.4)
--
Commandline: apt install htop
Install: htop:amd64 (3.4)
"""


def test_packages_installed_by_the_deploy_are_identified_from_apts_history():
    assert reset.find_managed_packages((), HISTORY) == {"mariadb-server", "php", "apache2"}
    assert reset.find_managed_packages((), "") == frozenset()
    assert reset.find_managed_packages(("socat", "php"), HISTORY) == {"mariadb-server", "php", "apache2", "socat"}


@pytest.mark.parametrize(
    "later_history",
    [
        "Commandline: apt purge apache2\nPurge: apache2:amd64 (2.4)\n",
        (
            "Commandline: apt remove apache2\nRemove: apache2:amd64 (2.4)\nCommandline: apt install apache2\nInstall: "
            "apache2:amd64 (2.4)\n"
        ),
    ],
)
def test_package_that_an_administrator_removed_or_reinstalled_no_longer_counts_as_installed_by_the_deploy(
    later_history,
):
    assert reset.find_managed_packages(("apache2",), HISTORY + later_history) == {"mariadb-server", "php"}


def test_apt_history_entry_without_a_command_line_is_not_attributed_to_the_deploy():
    assert reset.find_managed_packages(
        (), f"{HISTORY}Start-Date: 2026-11-25\nInstall: nginx:amd64 (1.26)\n"
    ) == reset.find_managed_packages((), HISTORY)


def test_reset_of_galera_alone_does_not_purge_a_package_that_corosync_still_needs():
    lists = {"galera": ["mariadb-server", "socat"], "cluster": ["corosync", "socat"]}
    assert reset.find_removable_packages(lists, "galera", ("galera",)) == ("mariadb-server",)
    assert reset.find_removable_packages(lists, "galera", reset.LAYERS) == ("mariadb-server", "socat")


UNINSTALLED = replace(BARE, installed=False)


@pytest.mark.parametrize(
    ("member", "erased"),
    [
        (UNINSTALLED, None),
        (replace(UNINSTALLED, here=True), None),
        (replace(UNINSTALLED, here=True, purged=True), "all"),
        (replace(WAS_MEMBER, installed=False, here=True, databases=("drupal",)), "all"),
        (replace(WAS_MEMBER, here=True, installed=True, databases=("drupal",)), "state"),
        (replace(BARE, here=True, installed=True), None),
        (replace(BARE, here=True, installed=True, purged=True), "note"),
        (replace(UNINSTALLED, purged=True), "note"),
    ],
)
def test_reset_erases_only_the_mariadb_data_that_the_deploy_created(member, erased):
    outcome = execute_operation(operations.erase_databases, "drupal", facts={Galera: member})
    assert outcome.idle if erased is None else outcome.text.endswith(f"webha {erased}")


def test_reset_refuses_to_erase_mariadb_data_that_includes_a_database_not_created_by_the_deploy():
    unmanaged = replace(WAS_MEMBER, here=True, databases=("drupal", "shop"))
    assert "(shop)" in execute_operation(operations.erase_databases, "drupal", facts={Galera: unmanaged}).refused
    assert execute_operation(operations.erase_databases, "drupal", facts={Galera: None}).refused


def test_reset_of_the_site_layer_is_refused_if_it_would_erase_further_sites():
    assert "would also erase shop" in find_several_sites_problem(("vip", "drupal"), ["main", "shop"])
    assert find_several_sites_problem(("vip", "drupal"), ["main"]) is None
    assert find_several_sites_problem(("vip", "drupal", "gluster"), ["main", "shop"]) is None


def test_help_of_reset_lists_every_layer():
    *others, last = reset.LAYERS
    assert f"The layers are {', '.join(others)} and {last}." in (ROOT / "tasks/reset.py").read_text()
