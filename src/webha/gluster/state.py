"""Data classes and parsers for the Gluster pool, volume and mount state that a node reports."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from xml.etree import ElementTree as ET

from webha.ground.conversions import JsonSerializable
from webha.ground.probe import ProbeError
from webha.secrets.certificates import Certificate

PEER_IN_CLUSTER_STATE = "3"  # glusterd's peer state "Peer in Cluster"
CHECK_GLUSTERD_HINT = "check 'systemctl status glusterd' and 'gluster pool list' there"  # for messages about a node


@dataclass(frozen=True)
class PoolMember(JsonSerializable):
    """Another node of the trusted pool, with its UUID and all host names that glusterd has for it."""

    hostnames: tuple[str, ...]
    connected: bool
    state: str
    uuid: str = ""

    @property
    def is_connected_member(self) -> bool:
        """True if the peer is connected and is a full member of the pool."""
        return self.connected and self.state == PEER_IN_CLUSTER_STATE


@dataclass(frozen=True)
class Volume:
    """A volume as reported by ``gluster volume info``; ``status`` is Created, Started or Stopped."""

    name: str
    status: str
    replica: int
    bricks: tuple[str, ...]
    options: Mapping[str, str] = field(default_factory=dict)

    @property
    def brick_nodes(self) -> tuple[str, ...]:
        """The names of the nodes that have a brick of this volume."""
        return tuple(brick.rpartition(":")[0] for brick in self.bricks)


@dataclass(frozen=True)
class GlusterNodeState(JsonSerializable):
    """The GlusterFS state of one node: glusterd, brick directory, docroot mount and TLS."""

    installed: bool
    glusterd: str
    pool: tuple[PoolMember, ...] | None = None  # the other peers; None (not empty) if glusterd does not answer
    volumes: tuple[Volume, ...] | None = None  # None (not empty) if glusterd does not answer
    # One of absent, empty, used (has a volume id) or foreign (has files but no volume id, or is not a directory).
    brick: str = "absent"
    brick_id: str | None = None  # the volume id that the brick directory carries
    brick_holds: tuple[str, ...] = ()  # the first few file names in the brick directory
    # Traces of a site on the brick. "release", "unpack" (interrupted) and "settings" come from this project;
    # "own-settings" is a foreign settings file.
    brick_site: frozenset[str] = frozenset()
    known: Mapping[str, str] = field(default_factory=dict)  # volume name to id, from glusterd's own files
    under: tuple[str, ...] = ()  # the first few file names in the docroot while nothing is mounted there
    mounted: str | None = None  # type of the file system mounted at the docroot; None if there is none
    source: str | None = None  # source of the mount at the docroot
    reachable: bool = False  # the docroot responds to stat
    sealed: bool | None = None  # the directory underneath the mount is immutable; None if unknown
    management: bool = False  # the running glusterd uses TLS for management traffic
    secure: bool = False  # secure-access exists, so glusterd will use TLS from its next start
    moving: bool = False  # a switch to or from TLS is in progress or was interrupted
    stale: tuple[str, ...] = ()  # processes (glusterd, brick, client) started before the TLS keys changed
    certificates: tuple[Certificate, ...] | None = ()  # the node's own certificates; None if unreadable
    authorities: tuple[Certificate, ...] | None = ()  # the trusted CA certificates; None if unreadable
    uuid: str | None = None  # the node's UUID in the pool; None if it has none yet
    operating: str | None = None  # glusterd's operating-version, the version of the pool's protocol
    replacing: bool = False  # the node is in the middle of replacing a lost machine
    unfilled: bool = False  # the brick is new, and the other nodes have not yet reported it as filled
    synchronous: bool = False  # the brick was made synchronous, as far as its file system allows
    outdated: bool = False  # the brick has gone back in time, and glusterd is kept off
    released: bool = False  # a repair has started the outdated brick, and has not finished
    refilling: bool = False  # a repair has set the outdated brick's files aside, and has not finished
    in_doubt: bool = False  # a comparison has found files on the brick that are wrong, or may be

    @property
    def needs_repair(self) -> bool:
        return self.outdated or self.released or (self.refilling and self.replacing)

    def get_volume(self, name: str) -> Volume | None:
        return next((volume for volume in self.volumes or () if volume.name == name), None)


def parse_pool(text: str) -> tuple[PoolMember, ...]:
    """Parse the output of ``gluster peer status --xml``."""
    root = _parse_cli_xml(text)
    return tuple(
        PoolMember(
            tuple(name.text or "" for name in peer.findall("hostnames/hostname")) or (peer.findtext("hostname", ""),),
            peer.findtext("connected") == "1",
            peer.findtext("state", ""),
            peer.findtext("uuid", ""),
        )
        for peer in root.findall("peerStatus/peer")
    )


def parse_volumes(text: str) -> tuple[Volume, ...]:
    """Parse the output of ``gluster volume info --xml``."""
    root = _parse_cli_xml(text)
    return tuple(
        Volume(
            volume.findtext("name", ""),
            volume.findtext("statusStr", ""),
            int(volume.findtext("replicaCount", "0")),
            tuple((brick.findtext("name") or brick.text or "").strip() for brick in volume.findall("bricks/brick")),
            {option.findtext("name", ""): option.findtext("value", "") for option in volume.findall("options/option")},
        )
        for volume in root.findall("volInfo/volumes/volume")
    )


def _parse_cli_xml(text: str) -> ET.Element:
    try:
        root = ET.fromstring(text.strip())  # noqa: S314 (from our own node's root-only command)
    except ET.ParseError as error:
        raise ProbeError(f"gluster: {text.strip() or error}") from error
    if root.findtext("opRet") != "0":
        raise ProbeError(f"gluster: {root.findtext('opErrstr') or root.findtext('opErrno')}")
    return root


def get_mount_unit_name(path: str) -> str:
    """Return the name of the systemd mount unit of ``path`` (systemd.unit(5), "String escaping")."""
    normalized_path = "/".join(part for part in path.split("/") if part) or "/"
    escaped_path = re.sub(r"^\.|[^A-Za-z0-9:_./]", _escape_bytes, normalized_path)
    return escaped_path.replace("/", "-") + ".mount"


def _escape_bytes(match: re.Match[str]) -> str:
    return "".join(f"\\x{byte:02x}" for byte in match[0].encode())
