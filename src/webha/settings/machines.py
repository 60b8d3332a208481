"""Settings of the inventory, failover, the cluster, and who reaches its nodes. group_data/all.py and docs/data.md are made of this: python -m tests.data_reference"""

from collections.abc import Sequence
from typing import Annotated

from webha.settings import types
from webha.settings.failover import Columns
from webha.settings.validators import number


class Machines:
    """The inventory, failover, the cluster, and who reaches its nodes."""

    # fmt: off
    # --- the inventory ------------------------------------------------------------------------------------------------
    nodes_group: types.Word = "nodes"  # the inventory's group with the cluster's machines
    control_group: types.Word = "control"  # the inventory's group with the control machine, @local; the OpenStack step needs it

    # --- failover -----------------------------------------------------------------------------------------------------
    # How soon a silent node counts as lost. "document": after 8.0 s, with the how-to's timers, for clouds whose machines stand still
    # for seconds (live migration, busy hosts). "fast": after 2.2 s, for machines of your own. Both compared: docs/failover.md; what
    # visitors notice: docs/failures.md.
    failover: types.Word = "document"
    # The timers of both. A setting of the same name that is not None wins, and so does a key of gluster_options or
    # wsrep_provider_options; knet_ping_timeout, ready_interval, ready_patience and guard_patience can be set here only.
    failovers: Columns = {
        "document": {
            "corosync_token": 3000,  # milliseconds, the how-to's
            "corosync_token_coefficient": None,  # corosync adds 650 ms for the third node: a lost node is known after 8.0 s
            # Milliseconds. A ring of one link gains nothing by declaring it down, as knet does after two lost pings: all that
            # is sent meanwhile is lost, and a network that loses one packet in twenty ends the membership again and again.
            "knet_ping_timeout": 10000,
            "vip_monitor_interval": "20s",  # the how-to's
            "apache_monitor_interval": "10s",
            # A node that was away joins by IST, not by a full copy, up to this much of missed writes.
            "wsrep_provider_options": {"gcache.size": "256M"},
            "gluster_options": {
                "network.ping-timeout": "10",  # Gluster's own: 42, a freeze of up to 80 s when a node loses power
                "client.tcp-user-timeout": "6",
                "server.tcp-user-timeout": "6",
            },
            # Readiness: seconds between two looks, and how long an answer may take. Longer than what all nodes wait for at
            # once when one of them is lost: moving the VIP helps nobody then.
            "ready_interval": 2,
            "ready_patience": 20,
            # Without an answer of a quorate corosync for so long a node lets go of the VIP: before the others take it (8.0 s).
            "guard_patience": 6.0,
        },
        "fast": {
            "corosync_token": 1000,
            "corosync_token_coefficient": 0,  # a lost node is known after 2.2 s
            "knet_ping_timeout": 5000,
            "vip_monitor_interval": "5s",
            "apache_monitor_interval": "5s",
            # In proportion to the token: a write waits 2-3 s for a database that was lost, 5-6 s with Galera's own timers.
            "wsrep_provider_options": {
                "gcache.size": "256M",
                "evs.keepalive_period": "PT0.5S",
                "evs.inactive_check_period": "PT0.25S",
                "evs.suspect_timeout": "PT2S",
                "evs.inactive_timeout": "PT5S",
                "evs.install_timeout": "PT5S",
                # Below suspect_timeout: the third node relays before a broken link is taken for a dead node.
                "gmcast.peer_timeout": "PT1S",
            },
            "gluster_options": {
                "network.ping-timeout": "3",
                "client.tcp-user-timeout": "4",
                "server.tcp-user-timeout": "4",
            },
            "ready_interval": 1,
            "ready_patience": 8,
            "guard_patience": 1.5,
        },
    }

    # --- the cluster --------------------------------------------------------------------------------------------------
    cluster_name: types.Word = "hacloud"  # the cluster's name in Corosync (§2.3.2); you confirm a reset with it
    domain: types.HostName = "gonzalonazareno.com"  # a node's full name is NODE.domain (§2.1.2)
    vip: types.Address = "10.0.0.250"  # the virtual IP, inside the nodes' subnet (§2.3.3)
    vip_netmask: types.PrefixLength = 24  # the length of that subnet's prefix (§2.3.3: cidr_netmask)

    # --- what a machine needs -----------------------------------------------------------------------------------------
    # tasks/guards.py refuses a machine with less (the how-to's §3: "no había RAM suficiente").

    minimum_ram_mb: Annotated[int, number(0, 10**9)] | None = None  # the least memory of a machine; None: 1200, or 900 in an existing cluster
    minimum_disk_mb: Annotated[int, number(0, 10**9)] = 3000  # the least free disk
    maximum_clock_skew: Annotated[float, number(0, 3600, whole=False)] = 1.0  # seconds by which two nodes' clocks may differ

    # --- who is told of trouble ---------------------------------------------------------------------------------------
    # Without the first two nobody is told when a node fails: docs/monitoring.md. tasks/alert.py sends a test message.
    alert_mail: types.MailAddress | None = None  # who gets a mail, by the server site_mail_relay
    alert_url: types.WebUrl | None = None  # a webhook, which gets the same as JSON; it may hold a secret
    # An address that the node with the virtual IP asks every minute: a monitor elsewhere that misses it tells you that all nodes are off.
    alert_alive_url: types.WebUrl | None = None
    # True: a page with the cluster's state at https://VIP/webha-status/, for who has its password: docs/monitoring.md.
    status_page: bool = False

    # --- who reaches the nodes ----------------------------------------------------------------------------------------
    # True: SSH and the site at the virtual IP are open to everybody, the cluster's ports to the nodes, nothing else. False: everything is
    # open, as in the how-to, and every run says what that means. Rules of others (fail2ban, Docker) are never touched.
    firewall: bool = True
    firewall_packages: types.Packages = ["nftables"]  # Debian's
    # Who may use SSH: addresses and networks, IPv4 and IPv6. Rules that would shut you out are taken back.
    ssh_sources: types.Networks = ["0.0.0.0/0", "::/0"]
    web_sources: Sequence[types.Network] = []  # who may ask a node's own address for the site, beside the nodes: a load balancer, a monitor
    database_sources: Sequence[types.Network] = []  # who may reach MariaDB's port 3306; the site needs nobody here
    # Other open ports: "tcp 9100", "udp 60000-61000 from 10.0.0.0/8"; or a protocol without ports: "vrrp from 10.0.0.0/24" for keepalived, "esp" for IPsec.
    firewall_open: Sequence[types.Opening] = []

    # --- metrics for Prometheus (tasks/metrics.py) --------------------------------------------------------------------
    metrics: bool = False  # True: every node has Debian's exporters for the machine, MariaDB, Apache and Pacemaker
    metrics_sources: Sequence[types.Network] = []  # who may read them: your Prometheus' address
