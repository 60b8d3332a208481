"""Settings for the inventory, failover, machine requirements, alerts, firewall and metrics.

After editing this file, regenerate group_data/all.py and docs/data.md: python -m tests.data_reference
"""

from collections.abc import Sequence
from typing import Annotated

from webha.settings import types
from webha.settings.declaration import Risk, Setting, Trait
from webha.settings.failover import FailoverProfiles
from webha.settings.validators import accept_number


class MachineSettings:
    """Defaults and types of the settings that apply to the machines and the cluster as a whole."""

    # fmt: off
    # --- Inventory ----------------------------------------------------------------------------------------------------

    # The inventory group that contains the cluster's machines.
    nodes_group: Annotated[types.Identifier, Setting("", Trait.GROUP)] = "nodes"

    # The inventory group that contains the control machine (@local), which is the machine that you deploy from. The
    # OpenStack step needs this group.
    control_group: Annotated[types.Identifier, Setting("", Trait.GROUP)] = "control"

    # --- Failover -----------------------------------------------------------------------------------------------------

    # The timer profile, which determines how soon an unresponsive node counts as lost. With "document" (the how-to's
    # timers), a node counts as lost after 8.0 s. With "balanced", a node counts as lost after 5.1 s. With "fast", a
    # node counts as lost after 2.2 s. Avoid "fast" on virtual machines, because a VM can pause long enough to cause a
    # needless failover. See docs/failover.md.
    failover: Annotated[types.Identifier, Setting("cluster galera gluster vip programs")] = "balanced"

    # True: the nodes shut out one whose disk, brick, database or CPU hangs or is very slow, until it is healthy again.
    # False: they only send an alert. See docs/faulty-node.md.
    evict_slow_node: Annotated[bool, Setting("vip programs")] = True

    # True: the nodes install Debian's security updates every day, one node at a time. False: only `webha upgrade`
    # installs them. See docs/upgrade-debian.md.
    debian_updates: Annotated[bool, Setting("vip packages")] = True

    # The timers of each failover profile. You can override some timers with separate settings, such as corosync_token,
    # gluster_options and wsrep_provider_options. To change any other timer, set it in failovers, under the profile that
    # you use. A profile that you omit keeps its default timers.
    failovers: Annotated[FailoverProfiles, Setting("cluster galera gluster vip programs")] = {
        "document": {
            "corosync_token": 3000,  # milliseconds, as in the how-to
            "corosync_token_coefficient": None,  # Corosync's default, 650 ms: a lost node is detected after 8.0 s
            # In milliseconds. Knet declares a link down after two lost pings, which does not help with a single link:
            # everything sent meanwhile is dropped, and 5% packet loss then breaks the membership repeatedly.
            "knet_ping_timeout": 10000,
            "vip_monitor_interval": "20s",  # as in the how-to
            "apache_monitor_interval": "10s",
            # A node that missed up to this amount of writes receives only those writes (IST), not a full copy.
            "wsrep_provider_options": {"gcache.size": "256M"},
            "gluster_options": {
                "network.ping-timeout": "10",  # Gluster's default of 42 freezes I/O for up to 80 s on a power loss
                "client.tcp-user-timeout": "6",
                "server.tcp-user-timeout": "6",
            },
            # The interval and the timeout of the readiness check, in seconds. The timeout outlasts the stall that all
            # nodes share when one is lost, because moving the virtual IP would not help then.
            "ready_interval": 2,
            "ready_patience": 20,
            # A node releases the virtual IP after this many seconds without a response from a quorate Corosync.
            # That must happen before the other nodes take the address (8.0 s).
            "guard_patience": 6.0,
        },
        "balanced": {
            "corosync_token": 2300,
            "corosync_token_coefficient": 0,  # a lost node is detected after 5.1 s
            # A node that sends but does not receive disturbs the others until Knet declares its link down.
            "knet_ping_timeout": 6500,
            "vip_monitor_interval": "20s",
            "apache_monitor_interval": "10s",
            # Galera declares a node lost at the same moment as Corosync, and then forms the new membership faster.
            "wsrep_provider_options": {
                "gcache.size": "256M",
                "evs.keepalive_period": "PT0.5S",
                "evs.inactive_check_period": "PT0.25S",
                "evs.join_retrans_period": "PT0.25S",
                "evs.suspect_timeout": "PT5S",
            },
            "gluster_options": {
                "network.ping-timeout": "6",
                "client.tcp-user-timeout": "7",
                "server.tcp-user-timeout": "7",
            },
            "ready_interval": 2,
            "ready_patience": 20,
            # Optional: a shorter timeout for an Apache, PHP-FPM or MariaDB that does not answer and is not busy.
            "ready_hang_timeout": 6,
            "guard_patience": 3.7,
        },
        "fast": {
            "corosync_token": 1000,
            "corosync_token_coefficient": 0,  # a lost node is detected after 2.2 s
            "knet_ping_timeout": 5000,
            "vip_monitor_interval": "5s",
            "apache_monitor_interval": "5s",
            # Scaled to the token timeout: writes stall for 2-3 s when a node is lost, or 5-6 s with Galera's defaults.
            "wsrep_provider_options": {
                "gcache.size": "256M",
                "evs.keepalive_period": "PT0.5S",
                "evs.inactive_check_period": "PT0.25S",
                "evs.suspect_timeout": "PT2S",
                "evs.inactive_timeout": "PT5S",
                "evs.install_timeout": "PT5S",
                # Below suspect_timeout, so that the third node relays before a broken link is taken for a dead node.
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

    # --- Cluster ------------------------------------------------------------------------------------------------------

    # The cluster's name in Corosync (§2.3.2). You also type it to confirm a reset.
    cluster_name: Annotated[
        types.Identifier, Setting("cluster apache drupal backups watch vip programs", Trait.IDENTITY)
    ] = "hacloud"

    # The DNS domain. A node's fully qualified name is its host name followed by this domain (§2.1.2).
    domain: Annotated[types.HostName, Setting("hosts galera apache gluster drupal")] = "gonzalonazareno.com"

    # The virtual IP (§2.3.3). It must be in the nodes' subnet unless vip_interface is set. None: there is no virtual
    # IP, and your load balancer sends visitors to the active node. If you use a load balancer, add its address to
    # web_sources. See docs/load-balancer.md.
    vip: Annotated[
        types.Address | None,
        Setting(
            "vip firewall galera apache gluster drupal backups watch programs", Trait.HARMFUL_WHEN_SET, Risk.OUTAGE
        ),
    ] = "10.0.0.250"

    # The prefix length of the nodes' subnet.
    vip_netmask: Annotated[types.PrefixLength, Setting("apache")] = 24

    # The name of the network interface that carries the virtual IP. Example: "eth1". The interface must have this name
    # on every node. None: use the interface that has the node's own address.
    vip_interface: Annotated[
        types.InterfaceName | None,
        Setting("vip firewall apache watch programs", Trait.HARMFUL_WHEN_SET, Risk.OUTAGE, requires="vip"),
    ] = None

    # The gateway for outgoing traffic from the virtual IP. Requires vip_interface. None: use the node's own routes.
    vip_gateway: Annotated[
        types.Address | None, Setting("vip programs", risk=Risk.OUTAGE, requires="vip_interface")
    ] = None

    # An IPv6 address for visitors, which moves between the nodes together with the virtual IP. Requires vip_interface.
    vip6: Annotated[
        types.Ipv6Address | None,
        Setting("vip firewall apache drupal programs", risk=Risk.OUTAGE, requires="vip_interface"),
    ] = None

    # The gateway for outgoing traffic from the `vip6` address. Example: "fe80::1". None: use the node's own routes.
    vip6_gateway: Annotated[types.Ipv6Address | None, Setting("vip", risk=Risk.OUTAGE, requires="vip6")] = None

    # The port of the health URL for a load balancer. The URL returns status 200 only on the active node. The port is
    # open to the nodes and to the addresses in web_sources. The URL exists only if vip is None, or if vip_interface is
    # set.
    active_port: Annotated[types.Port, Setting("apache firewall watch vip programs", risk=Risk.OUTAGE)] = 8082

    # The number of seconds for which the previously active node keeps serving after a planned switchover. The load
    # balancer's health checks must notice the change within this time. Used only if `vip` is None.
    balancer_grace_seconds: Annotated[int, accept_number(0, 100), Setting("vip gluster programs")] = 10

    # --- Machine requirements -----------------------------------------------------------------------------------------
    # A deploy refuses machines that do not meet the following requirements.

    # The amount of memory that each node must have, in MB. None: 1200.
    minimum_ram_mb: Annotated[Annotated[int, accept_number(0, 10**9)] | None, Setting("guards", Trait.LOCAL)] = None

    # The minimum free disk space, in MB.
    minimum_disk_mb: Annotated[int, accept_number(0, 10**9), Setting("guards", Trait.LOCAL)] = 3000

    # True: check the ports, the MTU and the round-trip time between the nodes, before a node joins and every minute.
    # On OpenStack, a deploy also requests the site through the floating IP. Set this to False if your network drops
    # the test packets although the cluster works. See docs/network.md.
    network_checks: Annotated[bool, Setting("watch programs network vip")] = True

    # The maximum difference between the clocks of two nodes, in seconds.
    maximum_clock_skew: Annotated[
        float, accept_number(0, 3600, integer_only=False), Setting("guards", Trait.LOCAL)
    ] = 1.0

    # --- Alerts -------------------------------------------------------------------------------------------------------
    # Without alert_mail or alert_url, nobody is alerted when a node fails. Run `webha alert` to send a test message.
    # See docs/alerts.md.

    # The address that receives alerts by mail, through the server in site_mail_relay.
    alert_mail: Annotated[types.MailAddress | None, Setting("watch", Trait.DESTINATION, Risk.ALERTS)] = None

    # A separate account at site_mail_relay for the alerts, which the sites cannot use. Write its password into
    # secrets/alert_mail_password. If the name is a mail address, it is also the sender. None: use the sites' account.
    alert_mail_user: Annotated[str | None, Setting("watch", risk=Risk.ALERTS)] = None

    # The URL of a webhook that receives the alerts in JSON format. The URL may contain a secret.
    alert_url: Annotated[types.WebUrl | None, Setting("watch", Trait.WEBHOOK, Risk.ALERTS)] = None

    # A URL that the active node requests every minute. If all nodes are down, the requests stop, and the monitoring
    # service behind the URL can alert you.
    alert_alive_url: Annotated[types.WebUrl | None, Setting("watch", Trait.WEBHOOK, Risk.ALERTS)] = None

    # True: serve a password-protected page with the cluster's status at https://VIP/webha-status/. See
    # docs/status.md.
    status_page: Annotated[bool, Setting("apache watch programs")] = False

    # --- Firewall -----------------------------------------------------------------------------------------------------

    # True: enable the firewall. By default, the SSH port is open to everyone, and so is the site at the virtual IP.
    # Only the nodes can reach the cluster's internal ports. All other ports are closed. False: all ports are open, as
    # in the how-to. Every deploy then prints a warning. Rules of other software (fail2ban, Docker) are never changed.
    firewall: Annotated[bool, Setting("firewall packages watch")] = True

    # The Debian packages for the firewall.
    firewall_packages: Annotated[types.Packages, Setting("firewall packages")] = ["nftables"]

    # The IPv4 and IPv6 addresses and networks that may use SSH. If a new value would lock you out, the previous
    # firewall rules are restored.
    ssh_sources: Annotated[types.Networks, Setting("firewall")] = ["0.0.0.0/0", "::/0"]

    # The addresses and networks that may request the site directly from a node, rather than through the virtual IP.
    # List your load balancer or monitoring server here. The nodes themselves are always allowed.
    web_sources: Annotated[Sequence[types.Network], Setting("firewall apache", risk=Risk.OUTAGE)] = []

    # The addresses and networks that may reach MariaDB on port 3306. The site itself needs no entry here.
    database_sources: Annotated[Sequence[types.Network], Setting("firewall")] = []

    # Additional ports to open, such as "tcp 9100" or "udp 60000-61000 from 10.0.0.0/8". Protocols without ports work
    # too: "vrrp from 10.0.0.0/24" for keepalived, or "esp" for IPsec.
    firewall_open: Annotated[Sequence[types.FirewallRule], Setting("firewall")] = []

    # --- Metrics for Prometheus ---------------------------------------------------------------------------------------

    # True: every node runs Debian's Prometheus exporters for the machine, MariaDB, Apache and Pacemaker.
    metrics: Annotated[bool, Setting("metrics firewall packages vip")] = False

    # The addresses and networks that may read the metrics, usually your Prometheus server.
    metrics_sources: Annotated[Sequence[types.Network], Setting("firewall")] = []
