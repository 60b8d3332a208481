"""All that is tried, by the words of docs/security.md."""

from collections.abc import Callable, Mapping

from tests.attack import doors, web

ATTACKS: Mapping[str, Callable[[], str]] = {
    "every TCP port of a node and of the virtual IP": doors.ports,
    "every UDP port that a node listens on": doors.datagrams,
    "mount the volume, write PHP and run it": doors.volume_mounted,
    "the same with a forged certificate": doors.volume_mounted_in_tls,
    "read the database's password on the volume": doors.secrets_read,
    "list the volume through glusterd": doors.pool_asked,
    "change the volume through glusterd": doors.volume_changed,
    "join the database's cluster, by its name": doors.database_joined,
    "join it with a forged certificate": doors.database_joined_in_tls,
    "join the database's cluster, by another name": doors.database_joined_unnamed,
    "log in to MariaDB: root, nobody, the site with its password": doors.database_asked,
    "connect to MariaDB": doors.database_greets,
    "replay and alter Corosync's packets": doors.cluster_talked_to,
    "reach the port of a state transfer": doors.transfer_reached,
    "read on the wire: a row, a file, an attribute, a log-in over https": doors.read_on_the_wire,
    "run an upload, read private files": web.uploads_run,
    "path traversal": web.climbed_out,
    "read settings, release markers, the installer or the server status": web.not_for_visitors,
    "log in to the site with a common password": web.default_password,
    "reach the site or the health page at a node's own address": web.other_doors,
}
