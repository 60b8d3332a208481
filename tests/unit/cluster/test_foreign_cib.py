"""A cluster of somebody's is known by whatever its configuration has, and is not erased without a copy."""

import os
import subprocess

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.cluster import operations as cluster
from webha.cluster.decisions import classify_existing_cluster
from webha.cluster.facts import Cluster
from webha.cluster.manifest import DAEMONS
from webha.ground import probe

from ..captured_facts import text
from ..stubs import NAMES, fake_program, perform
from .test_cluster import BARE, configuration, peer
from .test_cluster_operations import of

CIB = '<cib epoch="7"><configuration><resources>{}</resources><constraints/></configuration></cib>'
SHIPPED = {"configuration": configuration("debian"), "running_configuration": configuration("debian"), "shipped": True}
OURS = '<primitive id="HA_VIP" class="ocf" provider="heartbeat" type="IPaddr2"/>'


def seen(folder, cib):
    """What the fact makes of a node's configuration: its own question about it, and a real node's other answers."""
    (folder / "cib.xml").write_text(cib)
    question = probe.find_command(Cluster().command(), "cib")
    question = question.replace("/var/lib/pacemaker/cib", str(folder))
    told = subprocess.run(["sh", "-c", question], capture_output=True, text=True, check=False).stdout
    before, rest = text("trixie", "cluster").split("@@webha-begin cib\n")
    return Cluster().process(
        [
            *before.splitlines(),
            "@@webha-begin cib",
            *told.splitlines(),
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
        (f'<group id="all">{OURS}<primitive id="shop"/></group>', ("all", "HA_VIP", "shop")),
        ("", ()),
    ],
)
def test_cluster_fact_finds_every_cib_resource_regardless_of_its_kind_or_xml_layout(tmp_path, resources, names):
    assert seen(tmp_path, CIB.format(resources)).resources == names


def test_cluster_fact_detects_a_resource_that_uses_the_webha_resource_agent(tmp_path):
    assert not seen(tmp_path, CIB.format(OURS)).agent
    ours = '<clone id="WebServer-clone"><primitive type="apache" provider="webha" class="ocf" id="WebServer"/></clone>'
    assert seen(tmp_path, CIB.format(ours)).agent


def test_cluster_fact_fails_on_a_truncated_cib_file(tmp_path):
    with pytest.raises(FactProcessError):
        seen(tmp_path, CIB[:30])


def test_debians_default_cluster_is_refused_if_its_cib_file_has_a_foreign_resource(tmp_path):
    one = seen(tmp_path, CIB.format('<primitive class="ocf" id="ClusterIP"/>'))
    used = peer(**SHIPPED, has_cib=True, resources=one.resources)
    assert classify_existing_cluster(used, "hacloud").action == "refuse"


def node(folder, command):
    """Run ``command`` where a node's folders are below ``folder``; return the copies of its configuration."""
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
    done = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=False, env=env)
    assert done.returncode == 0, done.stderr
    return {one.name: one.read_text() for one in (folder / "var/backups").rglob("*") if one.is_file()}


def test_cib_of_debians_default_cluster_is_backed_up_before_it_is_deleted(tmp_path):
    (tmp_path / "var/lib/pacemaker/cib").mkdir(parents=True)
    (tmp_path / "var/lib/pacemaker/cib/cib.xml").write_text("theirs")
    (command,) = perform(cluster.remove_default_cluster, "hacloud", NAMES, peers=of(peer(**SHIPPED), BARE, BARE)).texts
    assert list(node(tmp_path, command).values()) == ["theirs"]
    assert list((tmp_path / "var/lib/pacemaker/cib").iterdir()) == []


@pytest.mark.parametrize(
    ("cib", "kept"),
    [
        (CIB.format(OURS), False),
        (CIB.format(f'{OURS}<primitive class="ocf" id="ClusterIP"/>'), True),
        (CIB.format(f'<bundle id="web"/>{OURS}'), True),
        (CIB[:30], True),
        (None, False),
    ],
    ids=["ours alone", "one of somebody's", "a bundle", "damaged", "none"],
)
def test_reset_backs_up_a_cib_that_is_damaged_or_has_foreign_resources(tmp_path, cib, kept):
    (tmp_path / "var/lib/pacemaker/cib").mkdir(parents=True)
    if cib is not None:
        (tmp_path / "var/lib/pacemaker/cib/cib.xml").write_text(cib)
    assert bool(node(tmp_path, DAEMONS.stop)) is kept
