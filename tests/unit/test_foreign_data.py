"""Detecting foreign data on the nodes before a deploy."""

from dataclasses import replace

import pytest

from webha.cluster import decisions as cluster
from webha.cluster.state import ClusterNodeState
from webha.galera import decisions as galera
from webha.galera.datadir import parse_datadir_listing
from webha.galera.decisions import decide_join
from webha.gluster import decisions as gluster
from webha.gluster.state import GlusterNodeState, Volume
from webha.site.decisions import decide_install, find_data_conflicts
from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate

from .cluster.test_cluster import configuration
from .galera.test_galera import BARE, OTHER, OURS, WAS_MEMBER, stopped, synced
from .site.test_drupal import build_site_state
from .stubs import NAMES

FRESH = (
    "d .\nd mysql\nd sys\nd performance_schema\nf ibdata1\nf undo001\nf ib_logfile0\nf aria_log.00000001\n"
    "f debian-11.8.flag"
)
MEMBER = (
    f"{FRESH}\nf grastate.dat\nf gvwstate.dat\nf galera.cache\nf tc.log\nf ddl_recovery.log\nf donor_galera_info\n"
    "f ibtmp1"
)


@pytest.mark.parametrize(
    ("listing", "here", "databases", "strangers"),
    [
        ("", False, (), ()),
        ("d lost+found", False, (), ()),
        ("d .", True, (), ()),
        (FRESH, True, (), ()),
        (f"{FRESH}\nd lost+found", True, (), ()),
        (MEMBER, True, (), ()),
        (f"{MEMBER}\nd drupal", True, ("drupal",), ()),
        (f"{FRESH}\nd shop\nd a b", True, ("a b", "shop"), ()),
        (f"{FRESH}\nd test", True, ("test",), ()),
        (f"{FRESH}\nf shop.sql\nd .backup", True, (), (".backup", "shop.sql")),
        ("l /srv/gone", True, (), ("/srv/gone",)),
        ("d .\nf ibdata1\nf ib_logfile0", True, (), ("ib_logfile0", "ibdata1")),
        ("d .\nf ibdata1\nf grastate.dat", True, (), ()),
        (f"{FRESH}\nf webha-bin.000001\nf webha-bin.000001.idx\nf webha-bin.state\nf binlog.000001.idx", True, (), ()),
        (f"{FRESH}\nf mysql-bin.000001\nf mysql-bin.index\nf db1.pid\nf db1.err", True, (), ()),
    ],
)
def test_mariadb_data_directory_listing_is_split_into_databases_and_files_not_from_mariadb(
    listing, here, databases, strangers
):
    datadir = parse_datadir_listing(listing)
    assert (datadir.here, datadir.databases, datadir.strangers) == (here, databases, strangers)


SHOP = stopped(databases=("shop",))


def by_node(*states):
    return dict(zip(NAMES, states, strict=True))


@pytest.mark.parametrize(
    "members",
    [
        by_node(BARE, BARE, BARE),
        by_node(synced(), synced(), synced()),
        by_node(WAS_MEMBER, WAS_MEMBER, WAS_MEMBER),
        by_node(synced(), BARE, WAS_MEMBER),
        by_node(SHOP, BARE, BARE),
        by_node(synced(), replace(BARE, databases=("drupal",), made=("drupal",)), synced()),
        by_node(synced(), stopped(Grastate(NO_HISTORY_UUID, -1, False)), synced()),
        by_node(synced(), replace(SHOP, joining=True), synced()),
        by_node(replace(BARE, scattered=("/var/log/mysql",)), BARE, BARE),
        by_node(synced(), replace(synced(), scattered=("/var/log/mysql",)), synced()),
    ],
    ids=[
        "bare",
        "whole",
        "all stopped",
        "mixed",
        "the first brings its own",
        "a marked copy",
        "never joined",
        "a copy cut off",
        "logs of the first",
        "logs of a member",
    ],
)
def test_galera_deploy_proceeds_if_no_pre_existing_data_would_be_lost(members):
    assert galera.find_deploy_blockers(members) == []


@pytest.mark.parametrize(
    ("members", "fragments"),
    [
        (by_node(BARE, SHOP, BARE), ("nodoha2", "databases of its own (shop)", "put nodoha2 first in inventory.py")),
        (by_node(BARE, replace(SHOP, unit="active"), BARE), ("nodoha2", "databases of its own (shop)")),
        (
            by_node(synced(), synced(), SHOP),
            ("nodoha3", "databases of its own (shop)", "move them out of /var/lib/mysql"),
        ),
        (by_node(SHOP, synced(), synced()), ("nodoha:", "databases of its own (shop)")),
        (by_node(replace(SHOP, unit="active", configured=None), BARE, BARE), ("nodoha:", "systemctl stop mariadb")),
        (
            by_node(BARE, replace(BARE, unit="active", configured=None), BARE),
            ("nodoha2", "runs outside a cluster", "systemctl stop mariadb"),
        ),
        (by_node(BARE, replace(BARE, instances=("mariadb@shop.service",)), BARE), ("nodoha2", "mariadb@shop.service")),
        (
            by_node(BARE, replace(BARE, scattered=("/srv/fast",), configured=None), BARE),
            ("nodoha2", "/srv/fast", "would empty"),
        ),
        (by_node(BARE, replace(synced(uuid=OTHER), configured=None), BARE), ("nodoha2", OTHER)),
        (by_node(BARE, replace(BARE, strangers=("shop.sql",)), BARE), ("nodoha2", "that are not MariaDB's (shop.sql)")),
        (by_node(BARE, replace(BARE, elsewhere=("/srv/db",)), BARE), ("nodoha2", "/srv/db", "a link to them")),
        (by_node(replace(BARE, elsewhere=("/srv/db",)), BARE, BARE), ("nodoha:", "/srv/db")),
        (by_node(BARE, None, BARE), ("nodoha2", "cannot read")),
        (by_node(BARE, replace(stopped(Grastate(OTHER, 5, False)), configured=None), BARE), ("nodoha2", OTHER)),
        (by_node(synced(), replace(stopped(Grastate(OTHER, 5, False)), configured=None), BARE), ("nodoha2", OTHER)),
    ],
)
def test_galera_deploy_refuses_to_overwrite_pre_existing_data_and_says_how_to_proceed(members, fragments):
    (problem,) = galera.find_deploy_blockers(members)
    assert [fragment for fragment in fragments if fragment not in problem] == []


def test_galera_deploy_refuses_a_first_node_with_its_own_databases_if_a_stopped_cluster_exists():
    """Its databases would be erased as soon as the other nodes form a primary component again."""
    (problem,) = galera.find_deploy_blockers(by_node(SHOP, WAS_MEMBER, WAS_MEMBER))
    assert problem.startswith("nodoha: has databases of its own (shop)")
    assert "first in inventory.py" not in problem


def test_galera_deploy_refuses_if_a_database_it_did_not_create_has_the_name_of_the_site_database():
    foreign = replace(SHOP, databases=("drupal",), configured=None)
    assert galera.find_deploy_blockers(by_node(foreign, BARE, BARE), "shop_site") == []
    (problem,) = galera.find_deploy_blockers(by_node(foreign, BARE, BARE), "drupal")
    assert "set site_database_name to another name" in problem
    assert galera.find_deploy_blockers(by_node(replace(foreign, made=("drupal",)), BARE, BARE), "drupal") == []


def test_galera_deploy_accepts_a_former_member_without_config_whose_data_has_this_clusters_uuid():
    returning = replace(stopped(Grastate(OURS, 5, False)), configured=None)
    assert galera.find_deploy_blockers(by_node(synced(), synced(), returning)) == []


def test_node_may_join_galera_with_a_database_from_the_deploy_but_not_with_unknown_files_in_its_datadir():
    managed = replace(BARE, databases=("drupal",), made=("drupal",))
    assert decide_join("nodoha3", by_node(synced(), synced(), managed)).action == "join"
    assert (
        decide_join("nodoha3", by_node(synced(), synced(), replace(managed, strangers=("x.sql",)))).action == "refuse"
    )


def test_deploy_refuses_a_node_that_belongs_to_another_corosync_cluster():
    shop = ClusterNodeState(True, "active", "active", configuration=configuration("shop"))
    (problem,) = cluster.find_foreign_cluster_problems(
        by_node(ClusterNodeState(False, "inactive", "inactive"), shop, ClusterNodeState(False, "inactive", "inactive")),
        "hacloud",
    )
    assert problem.startswith("nodoha2: this node belongs to the cluster 'shop'")
    assert len(cluster.find_foreign_cluster_problems(by_node(None, shop, None), "hacloud")) == 3


ID = "a" * 32
NOTHING = GlusterNodeState(False, "inactive")
BRICK = GlusterNodeState(
    True, "active", brick="used", brick_id=ID, known={"fs_ha": ID}, mounted="fuse.glusterfs", source="localhost:/fs_ha"
)


def find_storage_problems(*states):
    return gluster.describe_foreign_data(by_node(*states), "fs_ha", "/gluster", "/var/www/html/drupal")


def test_gluster_deploy_accepts_empty_directories_and_the_volumes_own_bricks():
    assert find_storage_problems(NOTHING, replace(NOTHING, brick="empty"), NOTHING) == []
    assert find_storage_problems(BRICK, BRICK, BRICK) == []
    assert find_storage_problems(BRICK, replace(BRICK, known={}), BRICK) == [], "another node's glusterd knows the id"


@pytest.mark.parametrize(
    ("state", "fragments"),
    [
        (None, ("nodoha2", "cannot read")),
        (
            replace(NOTHING, brick="foreign", brick_holds=("photos",)),
            ("nodoha2: /gluster has files of no volume (photos)", "move it away"),
        ),
        (replace(NOTHING, brick="foreign"), ("/gluster is not a directory",)),
        (replace(NOTHING, brick="used", brick_id="b" * 32), ("b" * 32, "may have the last copy")),
        (replace(NOTHING, mounted="nfs4", source="nas:/x"), ("nodoha2: nas:/x is mounted at /var/www/html/drupal",)),
        (replace(NOTHING, mounted="fuse.glusterfs", source="localhost:/other"), ("localhost:/other is mounted",)),
        (replace(NOTHING, under=("index.html",)), ("nodoha2: /var/www/html/drupal", "(index.html)")),
    ],
)
def test_gluster_deploy_refuses_and_names_pre_existing_files_or_mounts_in_its_directories(state, fragments):
    (problem,) = find_storage_problems(NOTHING, state, NOTHING)
    assert [fragment for fragment in fragments if fragment not in problem] == []


def test_site_deploy_is_refused_if_the_volume_has_unknown_files_or_a_node_cannot_be_queried():
    assert len(find_data_conflicts(by_node(build_site_state(), build_site_state(), None), "/r")) == 1
    assert (
        find_data_conflicts(
            by_node(build_site_state(code="none"), build_site_state(code="partial"), build_site_state()), "/r"
        )
        == []
    )
    (problem,) = find_data_conflicts(
        by_node(build_site_state(), build_site_state(code="foreign"), build_site_state()), "/r"
    )
    assert "nodoha2" in problem


def test_deploy_still_accepts_the_existing_site_database_if_a_node_has_the_volume_unmounted():
    old = build_site_state(tables=70, made=False)
    unmounted = build_site_state(tables=70, made=False, mounted=False, settings="absent", release=None, code=None)
    assert find_data_conflicts(by_node(old, unmounted, old), "/r") == []
    assert find_data_conflicts(by_node(unmounted, unmounted, unmounted), "/r") == []


def test_site_install_refuses_a_database_with_tables_not_created_by_the_deploy():
    foreign = build_site_state(code="none", release=None, settings="absent", made=False, tables=7)
    (problem,) = find_data_conflicts(by_node(foreign, foreign, foreign), "/r")
    assert "7 tables that pyinfra-webha did not make: set site_database_name to another name" in problem
    assert decide_install(replace(foreign, code="complete", release="sha256:1")).action == "refuse"
    assert find_data_conflicts(by_node(*[replace(foreign, installing=True)] * 3), "/r") == []
    assert find_data_conflicts(by_node(*[replace(foreign, settings="foreign")] * 3), "/r") == []


def test_gluster_deploy_refuses_an_existing_volume_with_different_bricks():
    volume = Volume("fs_ha", "Started", 3, tuple(f"{name}:/gluster" for name in NAMES))
    states = by_node(replace(BRICK, volumes=(volume,)), replace(BRICK, volumes=None), BRICK)
    args = (states, "fs_ha")
    assert gluster.describe_foreign_data(*args, "/gluster", "/r", NAMES[::-1]) == gluster.describe_foreign_data(
        *args, "/gluster", "/r"
    )
    assert gluster.describe_foreign_data(*args, "/gluster", "/r", (*NAMES, "nodoha4")) == gluster.describe_foreign_data(
        *args, "/gluster", "/r"
    )
    for brick, names in (("/data", NAMES), ("/gluster", NAMES[:2]), ("/gluster", (*NAMES[1:], "nodoha4"))):
        (problem,) = gluster.describe_foreign_data(*args, brick, "/r", names)
        assert problem.startswith("volume fs_ha exists with other bricks (nodoha:/gluster, nodoha2:/gluster")
        assert all(f"{name}:{brick}" in problem for name in names)
