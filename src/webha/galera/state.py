"""Data class and parsers for the MariaDB and Galera state that a node reports."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from webha.ground.conversions import JsonSerializable
from webha.ground.probe import ProbeError
from webha.ground.text import split_lines
from webha.secrets.certificates import Certificate
from webha_node.galera import grastate
from webha_node.galera.grastate import Grastate


@dataclass(frozen=True)
class GaleraNodeState(JsonSerializable):
    """The MariaDB and Galera state of one node; ``unit`` is the systemd state of mariadb.service."""

    installed: bool
    unit: str
    status: Mapping[str, str] = field(default_factory=dict)  # wsrep status and variables; empty if no answer
    grastate: Grastate | None = None
    here: bool = False  # the data directory exists
    databases: tuple[str, ...] = ()  # all databases except MariaDB's system databases
    made: tuple[str, ...] = ()  # the databases that have this project's marker comment
    strangers: tuple[str, ...] = ()  # foreign files in the data directory
    joining: bool = False  # a state transfer from a donor was interrupted
    elsewhere: tuple[str, ...] = ()  # non-standard data directories that mariadbd uses or would use
    scattered: tuple[str, ...] = ()  # directories outside the data directory that hold logs or tablespaces
    instances: tuple[str, ...] = ()  # other MariaDB instances on this machine
    purged: bool = False  # MariaDB was managed, and a reset has purged its packages
    configured: str | None = None  # digest of the configuration on disk; None if the file is missing
    running: str | None = None  # digest of the configuration that mariadbd was started with; None if unknown
    keys: str | None = None  # digest of the TLS key and CA files on disk
    keys_taken: str | None = None  # digest of the TLS key and CA files as mariadbd last read them
    certificates: tuple[Certificate, ...] | None = ()  # the node's own certificates; None if unreadable
    authorities: tuple[Certificate, ...] | None = ()  # the trusted CA certificates; None if unreadable
    recovered: tuple[str, int] | None = None  # UUID and seqno that a waiting mariadbd was started with
    keeper: str | None = None  # the last message of webha-galera-keeper on this node
    # MariaDB's error message if root cannot log in through the socket. ``status`` then comes from the mysql account,
    # provided that it can log in.
    shut_out: str | None = None

    @property
    def is_running(self) -> bool:
        return self.unit in ("active", "activating", "reloading", "deactivating")

    @property
    def is_primary(self) -> bool:
        return self.status.get("wsrep_cluster_status") == "Primary"

    @property
    def has_history(self) -> bool:
        """True if the node's grastate.dat names a cluster."""
        return self.grastate is not None and self.grastate.has_history

    @property
    def was_member(self) -> bool:
        """True if the node's data belongs, or once belonged, to a Galera cluster."""
        return self.is_primary or self.has_history

    @property
    def has_lost_history(self) -> bool:
        """True if the node was a member although its grastate.dat names no cluster.

        The evidence is that it has the managed configuration and a managed database. Galera writes a zero UUID while a
        statement changes a schema, and when it evicts a node (galera/src/saved_state.cpp, mark_unsafe and
        mark_corrupt). Such a node needs a full state transfer.
        """
        has_blank_grastate = self.grastate is not None and not self.grastate.has_history
        return has_blank_grastate and self.configured is not None and not set(self.made).isdisjoint(self.databases)

    @property
    def databases_of_unknown_age(self) -> tuple[str, ...]:
        """The managed databases on a node whose grastate.dat does not give their cluster and position."""
        return () if self.was_member else tuple(database for database in self.databases if database in self.made)

    @property
    def unmanaged_databases(self) -> tuple[str, ...]:
        """The databases that lack this project's marker comment."""
        return tuple(database for database in self.databases if database not in self.made)

    @property
    def local_only_data(self) -> tuple[str, ...]:
        """The unmanaged databases and foreign files that only this node has and that joining would erase."""
        if self.was_member or self.has_lost_history or (self.joining and self.configured is not None):
            return ()
        return (*self.unmanaged_databases, *self.strangers)

    @property
    def is_synced(self) -> bool:
        """True if the node is a working member: Primary, Synced, ready and connected.

        An active systemd unit implies none of these.
        """
        return (
            self.is_primary
            and self.status.get("wsrep_local_state_comment") == "Synced"
            and self.status.get("wsrep_ready") == "ON"
            and self.status.get("wsrep_connected") == "ON"
        )

    @property
    def cluster_size(self) -> int:
        """The number of nodes in this node's component, or 0 if it is in none."""
        return int(self.status.get("wsrep_cluster_size", "0"))

    @property
    def configured_addresses(self) -> tuple[str, ...]:
        """The hosts in the running server's wsrep_cluster_address, itself included; empty if unknown."""
        address_list = self.status.get("wsrep_cluster_address", "").removeprefix("gcomm://").partition("?")[0]
        return tuple(address.strip().partition(":")[0] for address in address_list.split(",") if address.strip())

    @property
    def component_addresses(self) -> frozenset[str]:
        """The addresses of the nodes in this node's component; empty if unknown."""
        address_list = self.status.get("wsrep_incoming_addresses", "")
        return frozenset(address.strip() for address in address_list.split(",") if address.strip() not in ("", "AUTO"))

    @property
    def uuid(self) -> str | None:
        """The cluster's UUID as reported by this running node."""
        return self.status.get("wsrep_cluster_state_uuid")

    @property
    def last_seqno(self) -> int | None:
        """The seqno of the last transaction on a node that is not serving, or None if it is unknown.

        Finding an unknown seqno requires stopping MariaDB and running galera_recovery. As in Galera itself, a seqno in
        grastate.dat takes precedence over a recovered one.
        """
        if self.grastate is None or self.status:
            return None
        if self.grastate.seqno >= 0:
            return self.grastate.seqno
        return self.recovered[1] if self.recovered and self.recovered[0] == self.grastate.uuid else None

    @property
    def tls_mode(self) -> str | None:
        """The running server's TLS mode for replication: ``off``, ``either``, ``on``, or None if unknown.

        ``either`` means that it accepts both plain and TLS connections.
        """
        provider_options = self.status.get("wsrep_provider_options")
        if provider_options is None:
            return None
        options = {
            name.strip(): value.strip().lower()
            for name, _, value in (option.partition("=") for option in provider_options.split(";"))
        }
        if options.get("socket.ssl") not in _TRUE_VALUES:
            return "off"
        return "either" if options.get("socket.dynamic") in _TRUE_VALUES else "on"

    @property
    def needs_restart(self) -> bool:
        """True if mariadbd is running with a configuration that differs from the one on disk."""
        return self.is_running and self.running != self.configured


_TRUE_VALUES = ("yes", "true", "on", "1")  # the values that Galera accepts as true

GaleraNodeStates = Mapping[str, GaleraNodeState | None]


def parse_grastate(text: str) -> Grastate:
    """Parse grastate.dat; raise ProbeError if the file is incomplete."""
    try:
        return grastate.parse_grastate(text)
    except ValueError as error:
        raise ProbeError(str(error)) from error


def parse_status(text: str) -> dict[str, str]:
    """Parse ``SHOW STATUS`` output in mariadb's batch format: name, tab, value."""
    lines = (line.partition("\t") for line in split_lines(text))
    return {name.lower(): value for name, separator, value in lines if name and separator}


def parse_grants(text: str) -> frozenset[str]:
    """Parse ``SHOW GRANTS`` output into a set of upper-case privileges.

    Global privileges (``ON *.*``) are returned by name alone. Others keep their ``ON <object>`` suffix.
    """
    privileges: set[str] = set()
    for line in split_lines(text):
        grant, separator, rest = line.removeprefix("GRANT ").partition(" ON ")
        if not line.startswith("GRANT "):
            continue
        target = rest.partition(" TO ")[0]
        privileges |= {
            privilege.strip().upper() + ("" if target == "*.*" else f" ON {target}" if separator else "")
            for privilege in grant.split(",")
        }
        if rest.endswith(" WITH GRANT OPTION"):
            privileges.add("GRANT OPTION")
    return frozenset(privileges)
