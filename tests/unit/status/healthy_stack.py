"""The status data of a healthy cluster, captured from real nodes, for tests to modify."""

from dataclasses import fields, is_dataclass, replace
from datetime import UTC, datetime

from webha.backup.state import BackupState, DrillResult, LastBackup
from webha.cluster.state import PageResponse
from webha.lock.state import NodeLockState
from webha.secrets.certificates import generate_ca, issue_certificate, parse_pem_certificates
from webha.settings.schema import Settings
from webha.site.table_copies import TableCopies
from webha.status.decisions import build_report
from webha.status.facts import BOOT_UNITS, OWN_UNITS
from webha.status.hosts import DISK_FULL_PERCENT
from webha.status.state import ExpectedStack, NodeStatus, UnitStatus

from ..captured_facts import parse_capture
from ..firewall.test_firewall import CLOSED
from ..stubs import NAMES

A, B, C = NAMES
VIP = "10.0.0.250"
DATA = {"vip": VIP, "backup_target": "/srv/backup", "cluster_properties": {}, "gluster_options": {}}


def build_expected_stack(**data):
    """Return the expected stack for these settings."""
    return ExpectedStack(NAMES, Settings(DATA | {"update_checks": False} | data))


EXPECTED = build_expected_stack()
NOW = datetime.now(UTC)
CA = generate_ca("hacloud", NOW)
CERTIFICATE = tuple(parse_pem_certificates(issue_certificate(CA, ["www.example.org"], NOW)))
MAC_ADDRESSES = dict(zip(NAMES, ("02:00:0a:00:00:85", "02:00:0a:00:00:86", "02:00:0a:00:00:87"), strict=True))
BRICKS = {f"{name}:/gluster": True for name in NAMES}
NOT_REACHED = "unknown, the node was not reached"
OTHER = "0a0a0a0a-e6ae-11f1-b424-5a194bf1f37b"
MOUNT = "var-www-html-drupal.mount"
UNITS = dict.fromkeys(OWN_UNITS, UnitStatus(True, "enabled")) | dict.fromkeys(
    (*BOOT_UNITS, MOUNT), UnitStatus(None, "enabled")
)
MACHINE, MEMBER, PEER, GLUSTER, SITE, RELEASES = (
    parse_capture("trixie", name) for name in ("machine", "galera", "cluster", "gluster", "drupal", "releases")
)
PARTS = {
    field.name: part.name for part in fields(NodeStatus) if is_dataclass(part.default) for field in fields(part.default)
}
_A_MINUTE_AGO = NOW.timestamp() - 60
BACKUPS = BackupState(
    LastBackup("0a1b2c3d", B, _A_MINUTE_AGO, _A_MINUTE_AGO, "", 9, 5, 3, 7, 1000),
    None,
    DrillResult(_A_MINUTE_AGO, C, "", 20),
    "repository",
    40,
    writable=True,
    installed=True,
)
MEMBER, GLUSTER = (
    replace(state, certificates=CERTIFICATE) for state in (MEMBER, GLUSTER)
)  # the captured certificates will expire


def build_machine(name, **changes):
    vip_mac = None if name == A else MAC_ADDRESSES[A]
    state = replace(MACHINE, clock_offset=0.0, hardware=(MAC_ADDRESSES[name],), vip_holder=vip_mac)
    return replace(state, **changes)


def build_galera_member(**status):
    return replace(MEMBER, status=MEMBER.status | {f"wsrep_{key}": value for key, value in status.items()})


def build_cluster_peer(**status):
    return replace(PEER, status=replace(PEER.status, **status))


def build_peer_with_resource(**changes):
    return build_cluster_peer(
        resources=tuple(replace(resource, **changes) for resource in PEER.status.resources[:1])
        + PEER.status.resources[1:]
    )


def replace_fields(status, **changes):
    """Return a node's status with these fields replaced, each in the part that has it."""
    for name, value in changes.items():
        part = PARTS.get(name)
        status = replace(status, **({part: replace(getattr(status, part), **{name: value})} if part else {name: value}))
    return status


def get_field(status, name):
    """Return a field of a node's status, from the part that has it."""
    return getattr(getattr(status, PARTS[name]) if name in PARTS else status, name)


def build_healthy_nodes():
    return {
        name: replace_fields(
            NodeStatus(),
            machine=build_machine(name),
            firewall=CLOSED,
            galera=MEMBER,
            cluster=PEER,
            gluster=GLUSTER,
            drupal=SITE,
            releases=RELEASES,
            unfit=(),
            table_copies=TableCopies("11.8", "7"),
            astray=(),
            points=BACKUPS,
            heal=0,
            bricks=BRICKS,
            health="ready",
            running_php={"main": "8.4"},
            page=PageResponse(200, "hacloud"),
            secure=PageResponse(200, "hacloud"),
            certificate=CERTIFICATE,
            served=CERTIFICATE,
            handed=True,
            held=name == A,
            claimants=() if name == A else (MAC_ADDRESSES[A],),
            neighbour=(MAC_ADDRESSES[{A: B, B: C, C: A}[name]],),
            disks={"/": 41, "/gluster": DISK_FULL_PERCENT - 1},
            read_only=(),
            failed=(),
            daemons=UNITS,
            refused="",
            runs=NodeLockState(None),
        )
        for name in NAMES
    }


def build_nodes_with(*names, **changes):
    """Return a healthy cluster's status data, with ``changes`` on ``names`` (default: on all nodes)."""
    return {
        name: replace_fields(status, **changes) if name in (names or NAMES) else status
        for name, status in build_healthy_nodes().items()
    }


def find_problems_by_layer(nodes, expected=EXPECTED):
    """Return the problems by layer, after checking that the ``healthy`` flags agree with them."""
    report = build_report(nodes, expected)
    assert [name for name, layer in report.layers.items() if not layer.healthy] == [
        name for name, layer in report.layers.items() if layer.problems
    ]
    assert report.healthy is not any(layer.problems for layer in report.layers.values())
    return {name: list(layer.problems) for name, layer in report.layers.items() if layer.problems}
