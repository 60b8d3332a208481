"""Sandbox settings that limit the privileges of this project's systemd units.

See systemd.exec(5) and capabilities(7).
"""

from dataclasses import dataclass, replace
from pathlib import PurePosixPath

_DEFAULT_ADDRESS_FAMILIES = ("AF_UNIX", "AF_INET", "AF_INET6")
_NETLINK_FAMILIES = (*_DEFAULT_ADDRESS_FAMILIES, "AF_NETLINK")
_ARP_FAMILIES = (*_NETLINK_FAMILIES, "AF_PACKET")
_MYSQL_CONFIG_DIR = "/etc/mysql"
# Paths with our keys and those of the daemons. They are hidden from a program unless it lists them in ``reads``.
_SECRET_PATHS = (
    "/etc/ssl/private",
    "/etc/ssl/glusterfs.key",
    "/etc/apache2",
    "/etc/corosync",
    "/var/lib/glusterd",
    _MYSQL_CONFIG_DIR,
)
# Directives that need a private mount namespace, and the paths that each one hides or makes read-only.
_MOUNT_PROTECTIONS = {
    "ProtectHome=yes": ("/home", "/root", "/run/user"),
    "PrivateTmp=yes": ("/tmp", "/var/tmp"),  # noqa: S108  # these directories are hidden, not used
    # Not "strict", for which systemd touches every mount: a hanging docroot would keep the daemon from starting.
    "ProtectSystem=full": ("/usr", "/boot", "/efi", "/etc"),
}


@dataclass(frozen=True)
class UnitRights:
    """The privileges of one unit, in systemd's terms."""

    capabilities: tuple[str, ...] = ()
    families: tuple[str, ...] = _DEFAULT_ADDRESS_FAMILIES
    calls: tuple[str, ...] = ()  # system calls needed in addition to @system-service
    # True if the unit runs in the host's mount namespace, because its mounts must be visible to all processes or
    # because it runs when no private namespace can be created. No paths are hidden from such a unit.
    shared: bool = False
    reads: tuple[str, ...] = ()  # the secret paths that the unit needs to read

    @property
    def hidden(self) -> tuple[str, ...]:
        """The paths that are hidden from the unit, provided that they exist when it starts."""
        return tuple(path for path in _SECRET_PATHS if path not in self.reads)

    def tree(self, docroot: str) -> tuple[str, ...]:
        """Return the mount protection directives, except those that would hide or write-protect the docroot."""
        docroot_parents = {str(parent) for parent in PurePosixPath(docroot).parents}
        return tuple(
            directive
            for directive, protected_paths in _MOUNT_PROTECTIONS.items()
            if not docroot_parents & set(protected_paths)
        )


# Pacemaker's IPC channel belongs to Pacemaker's own account even when the client is root. A program that writes an
# attribute therefore needs DAC_OVERRIDE, while one that only reads the configuration needs just DAC_READ_SEARCH. SETUID
# and SETGID are for runuser, which is used to query a MariaDB that locks root out and to read a data directory's
# position. Starting and stopping units needs root but no capability.
_PROGRAM_RIGHTS = {
    # Tests Apache's configuration, which may name the owner's keys, before it reloads Apache.
    "acme": UnitRights(("CAP_DAC_OVERRIDE",), reads=("/etc/apache2", "/etc/ssl/private")),
    "aside": UnitRights(("CAP_DAC_READ_SEARCH",)),
    # Copies other users' files with their ownership, stops the scratch database, and lowers its own priority.
    "backup": UnitRights(
        ("CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_FSETID", "CAP_KILL", "CAP_SETGID", "CAP_SETUID"),
        calls=("@resources",),
        reads=(_MYSQL_CONFIG_DIR, "/etc/corosync", "/var/lib/glusterd", "/etc/ssl/glusterfs.key"),
    ),
    "docroot-keeper": UnitRights(
        ("CAP_DAC_OVERRIDE", "CAP_KILL", "CAP_SYS_ADMIN", "CAP_SYS_PTRACE"),
        _NETLINK_FAMILIES,
        calls=("@mount",),
        shared=True,
    ),
    # Works in the site's working copy with the site's IDs, and may have to switch this node to another release.
    "editor": UnitRights(("CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_KILL", "CAP_SETGID", "CAP_SETUID"), ("AF_UNIX",)),
    "galera-keeper": UnitRights(
        ("CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_KILL", "CAP_SETGID", "CAP_SETUID"),
        reads=(_MYSQL_CONFIG_DIR,),
    ),
    "guard": UnitRights(
        ("CAP_DAC_OVERRIDE", "CAP_NET_ADMIN", "CAP_NET_BIND_SERVICE", "CAP_NET_RAW"),
        _ARP_FAMILIES,
    ),
    "handover": UnitRights(("CAP_DAC_READ_SEARCH", "CAP_KILL"), ("AF_UNIX", "AF_NETLINK"), shared=True),
    "ready": UnitRights(("CAP_DAC_OVERRIDE", "CAP_SETGID", "CAP_SETUID")),
    # Reads certificates and the firewall's rules, and must see the host's own mounts.
    "inspection": UnitRights(("CAP_DAC_OVERRIDE", "CAP_NET_ADMIN"), _NETLINK_FAMILIES, shared=True),
    # Finds out which process owns each socket, and loads nft rules.
    "ssh-ports": UnitRights(("CAP_NET_ADMIN", "CAP_SYS_PTRACE"), _NETLINK_FAMILIES, shared=True),
    # Uses ARP to find out who answers for the virtual IP.
    "watch": UnitRights(("CAP_DAC_OVERRIDE", "CAP_NET_RAW"), _ARP_FAMILIES),
}
# For webha-ready if it checks the public link, which it does with ip and arping
PUBLIC_LINK_RIGHTS = UnitRights((*_PROGRAM_RIGHTS["ready"].capabilities, "CAP_NET_RAW"), _ARP_FAMILIES)
# For webha-handover behind a load balancer, where it writes this node's score
BALANCED_HANDOVER_RIGHTS = replace(_PROGRAM_RIGHTS["handover"], capabilities=("CAP_DAC_OVERRIDE", "CAP_KILL"))
# Debian's Prometheus exporters, which do not run as root. The node exporter measures the host's mounts and queries the
# clock's synchronisation.
EXPORTER_RIGHTS = {
    "node": UnitRights(families=_NETLINK_FAMILIES, calls=("adjtimex", "clock_adjtime"), shared=True),
    "database": UnitRights(),
    "web": UnitRights(),
    "cluster": UnitRights(),
}
# For nft, which loads the firewall rules
FIREWALL_RIGHTS = UnitRights(("CAP_NET_ADMIN",), ("AF_UNIX", "AF_NETLINK"), shared=True)


def get_program_rights(program: str) -> UnitRights:
    """Return the privileges of a node program. Raises KeyError if it has no unit of its own."""
    return _PROGRAM_RIGHTS[program]
