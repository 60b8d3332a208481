"""All attacks, named as in docs/firewall.md."""

from collections.abc import Callable, Mapping

from tests.attack import doors, web

ATTACKS: Mapping[str, Callable[[], str]] = {
    "every TCP port of a node and of the virtual IP": doors.scan_tcp_ports,
    "send a packet to every UDP port that a node listens on": doors.scan_udp_ports,
    "mount the volume, write a PHP file and run it": doors.mount_volume,
    "mount the volume with a forged certificate, and run a PHP file": doors.mount_volume_with_forged_certificate,
    "read the database's password on the volume": doors.read_secrets,
    "list the volume through glusterd": doors.list_volume,
    "change the volume through glusterd": doors.change_volume,
    "join the database's cluster, by its name": doors.join_galera,
    "join it with a forged certificate": doors.join_galera_with_forged_certificate,
    "join the database's cluster, by another name": doors.join_galera_with_other_name,
    "log in to MariaDB as root, anonymously, or with the site's password": doors.log_in_to_mariadb,
    "connect to MariaDB": doors.read_mariadb_greeting,
    "replay and alter Corosync's packets": doors.replay_corosync_packets,
    "connect to the port on which a node receives a copy of the database": doors.connect_to_transfer_port,
    "capture a database row, a file, a Pacemaker attribute or an HTTPS login": doors.read_on_the_wire,
    "run an uploaded PHP file, or download private files": web.run_uploads,
    "read files outside the document root by path traversal": web.traverse_paths,
    "read settings, release markers, the installer or the server status": web.read_internal_files,
    "log in to the site with a common password": web.try_common_passwords,
    "reach the site or the health page at a node's own address": web.request_node_addresses,
}
