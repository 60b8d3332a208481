"""Nodes return after a power cut has left state files empty, full of NUL bytes or without a cluster's UUID."""

import re
from pathlib import Path

import pytest

from lab.layout import NODES
from tests.lab.nodes import (
    ADDRESSES,
    converge,
    everywhere,
    find_active_node,
    lab,
    on,
    pyinfra,
    wait_for_healthy_cluster,
)
from tests.lab.test_power_cuts import FOLDER
from webha.ground.manifest import NODE_ARCHIVE
from webha_node.galera.grastate import NO_HISTORY_UUID

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils]


def get_root(name: str) -> Path:
    return next(node.root for node in NODES if node.name == name)


def cut_passive_node() -> str:
    wait_for_healthy_cluster()
    name = max(set(ADDRESSES) - {find_active_node()})
    lab("cut", name)
    return name


def blank_files(name: str, *patterns: str, keep_size: bool) -> None:
    """Discard the content of files on a node that is switched off."""
    for pattern in patterns:
        paths = list(get_root(name).glob(pattern.lstrip("/")))
        assert paths, pattern
        for path in paths:
            size = path.stat().st_size
            with path.open("wb") as file:
                file.truncate(size if keep_size else 0)


def test_node_with_blank_state_files_returns_by_itself() -> None:
    name = cut_passive_node()
    blank_files(name, "/var/lib/mysql/g*state.dat", "/var/lib/pacemaker/cib/cib.xml", keep_size=True)
    blank_files(name, "/var/lib/glusterd/vols/*/*.vol", keep_size=False)
    blank_files(
        name, "/var/lib/mysql/galera.cache", "/var/lib/corosync/ringid_*", "/var/lib/webha/site/*.json", keep_size=False
    )
    lab("boot", name)
    wait_for_healthy_cluster(300)


@pytest.mark.parametrize("patterns", [("glusterd.info", "peers/*"), ("vols/*/info",)], ids=["pool", "volume"])
def test_node_gets_glusterds_blank_state_files_back_from_its_peers(patterns: tuple[str, ...]) -> None:
    name = cut_passive_node()
    blank_files(name, *(f"/var/lib/glusterd/{pattern}" for pattern in patterns), keep_size=False)
    lab("boot", name)
    wait_for_healthy_cluster(300)
    assert "is restored from another node" in on(name, "journalctl -b -u glusterd")


def test_status_names_the_deploy_that_repairs_blank_managed_files() -> None:
    name = cut_passive_node()
    blank_files(name, NODE_ARCHIVE, "/etc/systemd/system/webha-watch.service", keep_size=False)
    blank_files(name, "/etc/webha/node.json", "/var/lib/webha/deployment*", keep_size=True)
    lab("boot", name)
    assert "managed files are empty" in pyinfra("tasks/status.py").text
    converge("deploy.py")
    wait_for_healthy_cluster()
    assert "managed files are empty" not in pyinfra("tasks/status.py").text


@pytest.mark.long
def test_database_returns_by_itself_after_all_nodes_were_cut_during_a_schema_change() -> None:
    wait_for_healthy_cluster()
    on("nodoha", "mariadb drupal -e 'CREATE TABLE torn (id INT PRIMARY KEY); INSERT INTO torn VALUES (7)'")
    for name in ADDRESSES:
        lab("cut", name)
        path = get_root(name) / "var/lib/mysql/grastate.dat"
        path.write_text(re.sub(r"uuid:.*", f"uuid:    {NO_HISTORY_UUID}", path.read_text()))
    for name in ADDRESSES:
        lab("boot", name)
    wait_for_healthy_cluster(480)
    assert set(everywhere("mariadb drupal -Ne 'SELECT id FROM torn'").values()) == {"7"}
    on("nodoha", "mariadb drupal -e 'DROP TABLE torn'")
