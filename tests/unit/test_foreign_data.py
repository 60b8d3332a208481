"""What is somebody else's: told from what a node says, before a deploy."""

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
from .site.test_drupal import site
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
def test_mariadb_datadir_listing_is_split_into_databases_and_foreign_files(listing, here, databases, strangers):
    found = parse_datadir_listing(listing)
    assert (found.here, found.databases, found.strangers) == (here, databases, strangers)


SHOP = stopped(databases=("shop",))


def of(*answers):
    return dict(zip(NAMES, answers, strict=True))


@pytest.mark.parametrize(
    "members",
    [
        of(BARE, BARE, BARE),
        of(synced(), synced(), synced()),
        of(WAS_MEMBER, WAS_MEMBER, WAS_MEMBER),
        of(synced(), BARE, WAS_MEMBER),
        of(SHOP, BARE, BARE),
        of(synced(), replace(BARE, databases=("drupal",), made=("drupal",)), synced()),
        of(synced(), stopped(Grastate(NO_HISTORY_UUID, -1, False)), synced()),
        of(synced(), replace(SHOP, joining=True), synced()),
        of(replace(BARE, scattered=("/var/log/mysql",)), BARE, BARE),
        of(synced(), replace(synced(), scattered=("/var/log/mysql",)), synced()),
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
def test_galera_deploy_proceeds_if_no_foreign_data_would_be_lost(members):
    assert galera.find_deploy_blockers(members) == []


@pytest.mark.parametrize(
    ("members", "words"),
    [
        (of(BARE, SHOP, BARE), ("nodoha2", "databases of its own (shop)", "put nodoha2 first in inventory.py")),
        (of(BARE, replace(SHOP, unit="active"), BARE), ("nodoha2", "databases of its own (shop)")),
        (of(synced(), synced(), SHOP), ("nodoha3", "databases of its own (shop)", "move them out of /var/lib/mysql")),
        (of(SHOP, synced(), synced()), ("nodoha:", "databases of its own (shop)")),
        (of(replace(SHOP, unit="active", configured=None), BARE, BARE), ("nodoha:", "systemctl stop mariadb")),
        (
            of(BARE, replace(BARE, unit="active", configured=None), BARE),
            ("nodoha2", "runs outside a cluster", "systemctl stop mariadb"),
        ),
        (of(BARE, replace(BARE, instances=("mariadb@shop.service",)), BARE), ("nodoha2", "mariadb@shop.service")),
        (
            of(BARE, replace(BARE, scattered=("/srv/fast",), configured=None), BARE),
            ("nodoha2", "/srv/fast", "would empty"),
        ),
        (of(BARE, replace(synced(uuid=OTHER), configured=None), BARE), ("nodoha2", OTHER)),
        (of(BARE, replace(BARE, strangers=("shop.sql",)), BARE), ("nodoha2", "that are not MariaDB's (shop.sql)")),
        (of(BARE, replace(BARE, elsewhere=("/srv/db",)), BARE), ("nodoha2", "/srv/db", "a link to them")),
        (of(replace(BARE, elsewhere=("/srv/db",)), BARE, BARE), ("nodoha:", "/srv/db")),
        (of(BARE, None, BARE), ("nodoha2", "cannot read")),
        (of(BARE, replace(stopped(Grastate(OTHER, 5, False)), configured=None), BARE), ("nodoha2", OTHER)),
        (of(synced(), replace(stopped(Grastate(OTHER, 5, False)), configured=None), BARE), ("nodoha2", OTHER)),
    ],
)
def test_galera_deploy_refuses_to_overwrite_foreign_data_and_says_how_to_proceed(members, words):
    (said,) = galera.find_deploy_blockers(members)
    assert [word for word in words if word not in said] == []


def test_galera_deploy_refuses_a_first_node_with_its_own_databases_if_a_stopped_cluster_exists():
    """Its databases would be erased as soon as the others are primary again."""
    (said,) = galera.find_deploy_blockers(of(SHOP, WAS_MEMBER, WAS_MEMBER))
    assert said.startswith("nodoha: has databases of its own (shop)")
    assert "first in inventory.py" not in said


def test_galera_deploy_refuses_a_foreign_database_with_the_sites_database_name():
    brought = replace(SHOP, databases=("drupal",), configured=None)
    assert galera.find_deploy_blockers(of(brought, BARE, BARE), "shop_site") == []
    (said,) = galera.find_deploy_blockers(of(brought, BARE, BARE), "drupal")
    assert "set drupal_db to another name" in said
    assert galera.find_deploy_blockers(of(replace(brought, made=("drupal",)), BARE, BARE), "drupal") == []


def test_galera_deploy_accepts_an_unconfigured_node_with_the_clusters_own_uuid():
    back = replace(stopped(Grastate(OURS, 5, False)), configured=None)
    assert galera.find_deploy_blockers(of(synced(), synced(), back)) == []


def test_galera_join_accepts_a_managed_database_but_refuses_foreign_files():
    ours = replace(BARE, databases=("drupal",), made=("drupal",))
    assert decide_join("nodoha3", of(synced(), synced(), ours)).action == "join"
    assert decide_join("nodoha3", of(synced(), synced(), replace(ours, strangers=("x.sql",)))).action == "refuse"


def test_deploy_refuses_a_node_that_belongs_to_another_corosync_cluster():
    shop = ClusterNodeState(True, "active", "active", configuration=configuration("shop"))
    (said,) = cluster.find_foreign_cluster_problems(
        of(ClusterNodeState(False, "inactive", "inactive"), shop, ClusterNodeState(False, "inactive", "inactive")),
        "hacloud",
    )
    assert said.startswith("nodoha2: this node belongs to the cluster 'shop'")
    assert len(cluster.find_foreign_cluster_problems(of(None, shop, None), "hacloud")) == 3


ID = "a" * 32
NOTHING = GlusterNodeState(False, "inactive")
BRICK = GlusterNodeState(
    True, "active", brick="used", brick_id=ID, known={"fs_ha": ID}, mounted="fuse.glusterfs", source="localhost:/fs_ha"
)


def storage(*stores):
    return gluster.describe_foreign_data(of(*stores), "fs_ha", "/gluster", "/var/www/html/drupal")


def test_gluster_deploy_accepts_empty_directories_and_the_volumes_own_bricks():
    assert storage(NOTHING, replace(NOTHING, brick="empty"), NOTHING) == []
    assert storage(BRICK, BRICK, BRICK) == []
    assert storage(BRICK, replace(BRICK, known={}), BRICK) == [], "another node's glusterd knows the id"


@pytest.mark.parametrize(
    ("store", "words"),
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
def test_gluster_deploy_refuses_foreign_files_or_mounts_and_names_them(store, words):
    (said,) = storage(NOTHING, store, NOTHING)
    assert [word for word in words if word not in said] == []


def test_site_deploy_refuses_a_volume_with_foreign_files_or_an_unreadable_node():
    assert len(find_data_conflicts(of(site(), site(), None), "/r")) == 1
    assert find_data_conflicts(of(site(code="none"), site(code="partial"), site()), "/r") == []
    (said,) = find_data_conflicts(of(site(), site(code="foreign"), site()), "/r")
    assert "nodoha2" in said


def test_unmounted_volume_on_one_node_does_not_make_the_sites_database_look_foreign():
    old = site(tables=70, made=False)
    away = site(tables=70, made=False, mounted=False, settings="absent", release=None, code=None)
    assert find_data_conflicts(of(old, away, old), "/r") == []
    assert find_data_conflicts(of(away, away, away), "/r") == []


def test_site_install_refuses_a_database_with_foreign_tables():
    theirs = site(code="none", release=None, settings="absent", made=False, tables=7)
    (said,) = find_data_conflicts(of(theirs, theirs, theirs), "/r")
    assert "7 tables that pyinfra-webha did not make: set drupal_db to another name" in said
    assert decide_install(replace(theirs, code="complete", release="sha256:1")).action == "refuse"
    assert find_data_conflicts(of(*[replace(theirs, installing=True)] * 3), "/r") == []
    assert find_data_conflicts(of(*[replace(theirs, settings="foreign")] * 3), "/r") == []


def test_gluster_deploy_refuses_an_existing_volume_with_different_bricks():
    volume = Volume("fs_ha", "Started", 3, tuple(f"{name}:/gluster" for name in NAMES))
    stores = of(replace(BRICK, volumes=(volume,)), replace(BRICK, volumes=None), BRICK)
    args = (stores, "fs_ha")
    assert gluster.describe_foreign_data(*args, "/gluster", "/r", NAMES[::-1]) == gluster.describe_foreign_data(
        *args, "/gluster", "/r"
    )
    assert gluster.describe_foreign_data(*args, "/gluster", "/r", (*NAMES, "nodoha4")) == gluster.describe_foreign_data(
        *args, "/gluster", "/r"
    )
    for brick, names in (("/data", NAMES), ("/gluster", NAMES[:2]), ("/gluster", (*NAMES[1:], "nodoha4"))):
        (said,) = gluster.describe_foreign_data(*args, brick, "/r", names)
        assert said.startswith("volume fs_ha exists with other bricks (nodoha:/gluster, nodoha2:/gluster")
        assert all(f"{name}:{brick}" in said for name in names)
