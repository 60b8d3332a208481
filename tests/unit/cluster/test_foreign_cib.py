"""Foreign resources in a CIB are detected, and such a CIB is never deleted without a backup."""

import os
import subprocess

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.cluster import operations as cluster
from webha.cluster.decisions import classify_existing_cluster
from webha.cluster.facts import Cluster
from webha.cluster.manifest import DAEMONS
from webha.ground import probe

from ..captured_facts import read_capture
from ..stubs import NAMES, execute_operation, fake_program
from .test_cluster import BARE, build_peer, configuration
from .test_cluster_operations import by_node_name

CIB = '<cib epoch="7"><configuration><resources>{}</resources><constraints/></configuration></cib>'
SHIPPED = {"configuration": configuration("debian"), "running_configuration": configuration("debian"), "shipped": True}
MANAGED_VIP = '<primitive id="HA_VIP" class="ocf" provider="heartbeat" type="IPaddr2"/>'


def read_cluster_fact(folder, cib):
    """Return the Cluster fact for ``cib``: its CIB query really runs, and the other answers are captured ones."""
    (folder / "cib.xml").write_text(cib)
    query = probe.find_command(Cluster().command(), "cib")
    query = query.replace("/var/lib/pacemaker/cib", str(folder))
    output = subprocess.run(["sh", "-c", query], capture_output=True, text=True, check=False).stdout
    before, rest = read_capture("trixie", "cluster").split("@@webha-begin cib\n")
    return Cluster().process(
        [
            *before.splitlines(),
            "@@webha-begin cib",
            *output.splitlines(),
            *rest[rest.index("@@webha-end cib") :].splitlines(),
        ]
    )


@pytest.mark.parametrize(
    ("resources", "names"),
    [
        ('<primitive class="ocf" id="ClusterIP" provider="heartbeat" type="IPaddr2"/>', ("ClusterIP",)),
        ("<primitive\n  type='IPaddr2'\n  id='ClusterIP'/>", ("ClusterIP",)),
        ('<bundle id="web"><podman image="httpd"/></bundle>', ("web",)),
        ('<template id="shop" class="ocf" type="x"/>', ("shop",)),
        (f'<group id="all">{MANAGED_VIP}<primitive id="shop"/></group>', ("all", "HA_VIP", "shop")),
        ("", ()),
    ],
)
def test_reading_a_nodes_cib_file_finds_every_resource_regardless_of_its_type_or_xml_formatting(
    tmp_path, resources, names
):
    assert read_cluster_fact(tmp_path, CIB.format(resources)).resources == names


def test_reading_a_nodes_cib_file_detects_a_resource_that_uses_this_projects_apache_resource_agent(tmp_path):
    assert not read_cluster_fact(tmp_path, CIB.format(MANAGED_VIP)).agent
    managed_clone = (
        '<clone id="WebServer-clone"><primitive type="apache" provider="webha" class="ocf" id="WebServer"/></clone>'
    )
    assert read_cluster_fact(tmp_path, CIB.format(managed_clone)).agent


def test_reading_a_truncated_cib_file_raises_an_error(tmp_path):
    with pytest.raises(FactProcessError):
        read_cluster_fact(tmp_path, CIB[:30])


def test_deploy_refuses_to_remove_debians_sample_corosync_cluster_if_its_cib_has_a_user_created_resource(tmp_path):
    state = read_cluster_fact(tmp_path, CIB.format('<primitive class="ocf" id="ClusterIP"/>'))
    used = build_peer(**SHIPPED, has_cib=True, resources=state.resources)
    assert classify_existing_cluster(used, "hacloud").action == "refuse"


def run_on_fake_node(folder, command):
    """Run ``command`` with a node's directories below ``folder``; return the CIB backups by file name."""
    fake_program(folder / "bin", "systemctl", "true")
    for name in (
        "/var/lib/pacemaker",
        "/var/backups",
        "/var/lib/corosync",
        "/var/lib/heartbeat",
        "/etc/corosync",
        "/run/webha",
    ):
        (folder / name[1:]).mkdir(parents=True, exist_ok=True)
        command = command.replace(name, f"{folder}{name}")
    env = {"PATH": f"{folder / 'bin'}:{os.environ['PATH']}"}
    result = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=False, env=env)
    assert result.returncode == 0, result.stderr
    return {path.name: path.read_text() for path in (folder / "var/backups").rglob("*") if path.is_file()}


def test_cib_of_debians_sample_corosync_cluster_is_backed_up_before_it_is_deleted(tmp_path):
    (tmp_path / "var/lib/pacemaker/cib").mkdir(parents=True)
    (tmp_path / "var/lib/pacemaker/cib/cib.xml").write_text("theirs")
    (command,) = execute_operation(
        cluster.remove_default_cluster, "hacloud", NAMES, peers=by_node_name(build_peer(**SHIPPED), BARE, BARE)
    ).texts
    assert list(run_on_fake_node(tmp_path, command).values()) == ["theirs"]
    assert list((tmp_path / "var/lib/pacemaker/cib").iterdir()) == []


@pytest.mark.parametrize(
    ("cib", "kept"),
    [
        (CIB.format(MANAGED_VIP), False),
        (CIB.format(f'{MANAGED_VIP}<primitive class="ocf" id="ClusterIP"/>'), True),
        (CIB.format(f'<bundle id="web"/>{MANAGED_VIP}'), True),
        (CIB[:30], True),
        (None, False),
    ],
    ids=["ours alone", "one of somebody's", "a bundle", "damaged", "none"],
)
def test_cluster_reset_backs_up_a_cib_that_is_damaged_or_has_user_created_resources(tmp_path, cib, kept):
    (tmp_path / "var/lib/pacemaker/cib").mkdir(parents=True)
    if cib is not None:
        (tmp_path / "var/lib/pacemaker/cib/cib.xml").write_text(cib)
    assert bool(run_on_fake_node(tmp_path, DAEMONS.stop)) is kept
