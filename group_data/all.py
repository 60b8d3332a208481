"""All settings with their defaults.

Each default is the how-to's value, or a safer one that is listed in docs/deviations.md. The comment above a setting
explains it. Set your own values here.

To change a default, its description or its limits, edit src/webha/settings. Then regenerate this file and
docs/data.md: python -m tests.data_reference
"""

from os import environ as _environ

# Secrets are not stored here. webha.secrets.credentials generates them once in secrets/ (mode 0600, ignored by git),
# or reads them from the environment (WEBHA_DRUPAL_DB_PASSWORD, WEBHA_DRUPAL_ADMIN_PASSWORD, WEBHA_DRUPAL_HASH_SALT).

# --- Inventory ----------------------------------------------------------------------------------------------------

# The inventory group that contains the cluster's machines.
nodes_group = "nodes"

# The inventory group that contains the control machine (@local), which is the machine that you deploy from. The
# OpenStack step needs this group.
control_group = "control"

# --- Failover -----------------------------------------------------------------------------------------------------

# The timer profile, which determines how soon an unresponsive node counts as lost. With "document" (the how-to's
# timers), a node counts as lost after 8.0 s. With "balanced", a node counts as lost after 5.1 s. With "fast", a
# node counts as lost after 2.2 s. Avoid "fast" on virtual machines, because a VM can pause long enough to cause a
# needless failover. See docs/failover.md.
failover = "balanced"

# True: the nodes shut out one whose disk, brick, database or CPU hangs or is very slow, until it is healthy again.
# False: they only send an alert. See docs/faulty-node.md.
evict_slow_node = True

# True: the nodes install Debian's security updates every day, one node at a time. False: only `webha upgrade`
# installs them. See docs/upgrade-debian.md.
debian_updates = True

# The timers of each failover profile. You can override some timers with separate settings, such as corosync_token,
# gluster_options and wsrep_provider_options. To change any other timer, set it in failovers, under the profile that
# you use. A profile that you omit keeps its default timers.
failovers = {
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
cluster_name = "hacloud"

# The DNS domain. A node's fully qualified name is its host name followed by this domain (§2.1.2).
domain = "gonzalonazareno.com"

# The virtual IP (§2.3.3). It must be in the nodes' subnet unless vip_interface is set. None: there is no virtual
# IP, and your load balancer sends visitors to the active node. If you use a load balancer, add its address to
# web_sources. See docs/load-balancer.md.
vip = "10.0.0.250"

# The prefix length of the nodes' subnet.
vip_netmask = 24

# The name of the network interface that carries the virtual IP. Example: "eth1". The interface must have this name
# on every node. None: use the interface that has the node's own address.
vip_interface = None

# The gateway for outgoing traffic from the virtual IP. Requires vip_interface. None: use the node's own routes.
vip_gateway = None

# An IPv6 address for visitors, which moves between the nodes together with the virtual IP. Requires vip_interface.
vip6 = None

# The gateway for outgoing traffic from the `vip6` address. Example: "fe80::1". None: use the node's own routes.
vip6_gateway = None

# The port of the health URL for a load balancer. The URL returns status 200 only on the active node. The port is
# open to the nodes and to the addresses in web_sources. The URL exists only if vip is None, or if vip_interface is
# set.
active_port = 8082

# The number of seconds for which the previously active node keeps serving after a planned switchover. The load
# balancer's health checks must notice the change within this time. Used only if `vip` is None.
balancer_grace_seconds = 10

# --- Machine requirements -----------------------------------------------------------------------------------------
# A deploy refuses machines that do not meet the following requirements.

# The amount of memory that each node must have, in MB. None: 1200.
minimum_ram_mb = None

# The minimum free disk space, in MB.
minimum_disk_mb = 3000

# True: check the ports, the MTU and the round-trip time between the nodes, before a node joins and every minute.
# On OpenStack, a deploy also requests the site through the floating IP. Set this to False if your network drops
# the test packets although the cluster works. See docs/network.md.
network_checks = True

# The maximum difference between the clocks of two nodes, in seconds.
maximum_clock_skew = 1.0

# --- Alerts -------------------------------------------------------------------------------------------------------
# Without alert_mail or alert_url, nobody is alerted when a node fails. Run `webha alert` to send a test message.
# See docs/alerts.md.

# The address that receives alerts by mail, through the server in site_mail_relay.
alert_mail = None

# A separate account at site_mail_relay for the alerts, which the sites cannot use. Write its password into
# secrets/alert_mail_password. If the name is a mail address, it is also the sender. None: use the sites' account.
alert_mail_user = None

# The URL of a webhook that receives the alerts in JSON format. The URL may contain a secret.
alert_url = None

# A URL that the active node requests every minute. If all nodes are down, the requests stop, and the monitoring
# service behind the URL can alert you.
alert_alive_url = None

# True: serve a password-protected page with the cluster's status at https://VIP/webha-status/. See
# docs/status.md.
status_page = False

# --- Firewall -----------------------------------------------------------------------------------------------------

# True: enable the firewall. By default, the SSH port is open to everyone, and so is the site at the virtual IP.
# Only the nodes can reach the cluster's internal ports. All other ports are closed. False: all ports are open, as
# in the how-to. Every deploy then prints a warning. Rules of other software (fail2ban, Docker) are never changed.
firewall = True

# The Debian packages for the firewall.
firewall_packages = ["nftables"]

# The IPv4 and IPv6 addresses and networks that may use SSH. If a new value would lock you out, the previous
# firewall rules are restored.
ssh_sources = ["0.0.0.0/0", "::/0"]

# The addresses and networks that may request the site directly from a node, rather than through the virtual IP.
# List your load balancer or monitoring server here. The nodes themselves are always allowed.
web_sources = []

# The addresses and networks that may reach MariaDB on port 3306. The site itself needs no entry here.
database_sources = []

# Additional ports to open, such as "tcp 9100" or "udp 60000-61000 from 10.0.0.0/8". Protocols without ports work
# too: "vrrp from 10.0.0.0/24" for keepalived, or "esp" for IPsec.
firewall_open = []

# --- Metrics for Prometheus ---------------------------------------------------------------------------------------

# True: every node runs Debian's Prometheus exporters for the machine, MariaDB, Apache and Pacemaker.
metrics = False

# The addresses and networks that may read the metrics, usually your Prometheus server.
metrics_sources = []

# --- §2.1 Galera --------------------------------------------------------------------------------------------------

# The Debian packages for MariaDB and Galera. With MariaDB 12.3 or later, the deploy adds mariadb-server-galera.
galera_packages = ["mariadb-server", "galera-4", "mariadb-backup", "rsync", "socat"]

# The URL of a MariaDB apt repository, such as "https://deb.mariadb.org/11.8/debian". None: use Debian's packages.
mariadb_repository = None

# The repository's signing key, as a file on the control machine.
mariadb_repository_key = None

# The signing key's fingerprint, as published by the repository's owner.
mariadb_repository_fingerprint = None

# The cluster's name in Galera.
galera_cluster_name = "warner"

# The addresses on which MariaDB listens for clients. None: localhost and the node's cluster address. The how-to
# uses "0.0.0.0", which means all addresses.
galera_bind_address = None

# True: encrypt the database's network traffic with certificates from the cluster's own CA. This covers client
# connections, replication, and the copying of the database to a joining node. False: no encryption, as in the
# how-to.
galera_tls = True

# The method for a state snapshot transfer (SST), which copies the whole database to a node. The how-to uses rsync,
# which blocks the node that sends the copy.
wsrep_sst_method = "mariabackup"

# True: every node keeps binary logs, so that you can restore the database to a given second (docs/restore.md).
# Each commit then needs one more disk write. The logs also take disk space, because they hold every change for the
# number of days in galera_binlog_days.
galera_binlog = False

# The number of days for which binary logs are kept.
galera_binlog_days = 3

# The number of threads that apply the writes of other nodes.
wsrep_slave_threads = 4

# The size of MariaDB's cache for table data, such as "512M". None or "auto": calculate the size from the node's
# memory.
innodb_buffer_pool_size = None

# The maximum number of connections to MariaDB (max_connections). None or "auto": allow enough connections for the
# node's PHP workers.
galera_max_connections = None

# Additional Galera options, which take precedence over those of the failover profile. For example, gcache.size sets
# the size of the cache of recent writes. A returning node needs a full copy of the database if it has missed more
# writes than this cache holds.
wsrep_provider_options = {}

# --- §2.2 Apache --------------------------------------------------------------------------------------------------

# The Debian packages for the web server. The default list includes msmtp (for mail) and the PHP extensions that
# Drupal needs. The deploy adds the package for PHP-FPM. Your own list replaces the default one. To add a PHP
# extension, use php_extensions.
apache_packages = [
    "apache2", "curl", "openssl", "php", "php-cli", "php-gd", "php-mysql", "php-xml", "php-mbstring",
    "php-curl", "php-zip", "php-intl", "php-apcu", "msmtp",
]  # fmt: skip

# The PHP extensions to install in addition to the default ones, such as ["soap", "bcmath"]. See docs/php.md.
php_extensions = []

# The PHP version of the site's pages, cron and tools, such as "8.5". None: use Debian's version. Any other version
# needs php_repository. See docs/php.md.
php_version = None

# The URL of an apt repository with further PHP versions, such as "https://packages.sury.org/php". Debian's own
# packages take precedence over the repository's.
php_repository = None

# The PHP repository's signing key, as a file on the control machine.
php_repository_key = None

# The fingerprint of that key, as published by the repository's owner.
php_repository_fingerprint = None

# The Apache modules to enable, in addition to Debian's defaults and those for PHP.
apache_modules = ["rewrite", "headers", "expires", "status"]

# The number of PHP requests that a node runs at the same time. None: calculate the number from the node's memory
# and CPU cores.
php_workers = None

# The number of Apache threads, rounded up to a multiple of 256. None: calculate the number from the node's CPU
# cores.
apache_threads = None

# The number of seconds for which a page is cached if the cache cannot tell when it changes, as in your own PHP
# application. A value of 0 disables the whole page cache. None: 5 seconds.
page_cache_seconds = None

# False: cache only the pages that Drupal or WordPress marks as public. None: also cache the other pages that all
# anonymous visitors get alike. True: the same, and make Drupal mark its pages as public for page_cache_seconds.
page_cache_public = None

# Further cookies that change no page, such as ["_chat_id", "stats_*"]. Any other cookie bypasses the page cache.
page_cache_cookies = []

# Further query parameters that change no page of a Drupal or WordPress site, such as ["ref", "ad_*"].
page_cache_parameters = []

# True: keep Drupal's or WordPress's caches in Valkey (Redis on Debian 12) instead of the database. A Drupal site
# needs the redis module, and a WordPress site needs the plugin Redis Object Cache.
object_cache = False

# The size of the object cache, in MB. None: the sites share 1/32 of the node's memory, but each site gets at least
# 32 MB and at most 512 MB.
object_cache_mb = None

# True: when the active node's CPU cores are busy, the passive nodes render Drupal or WordPress pages for anonymous
# visitors. Requires galera_tls.
render_on_all_nodes = False

# The port on which the passive nodes receive page requests from the active node. Used only if render_on_all_nodes
# is True.
render_port = 8083

# True: each client IP address can occupy only a few PHP workers, and repeated logins from one address are slowed
# down.
client_limits = True

# The addresses and networks to which client_limits does not apply.
client_limits_exempt = []

# The clients that get 403 from all sites: addresses, networks, or parts of a User-Agent header in any case, such as
# ["203.0.113.7", "2001:db8::/48", "BadBot"].
blocked_clients = []

# The site's host name.
server_name = "www.gonzalonazareno.com"

# The site's other host names, such as ["example.org"]. The site accepts requests for these names, and the names are
# added to its certificate.
server_aliases = []

# True: redirect visitors from server_aliases to server_name.
redirect_aliases = False

# True: the nodes resolve server_name and server_aliases to this cluster, regardless of DNS. None: the nodes use DNS
# if a proxy in trusted_proxies terminates TLS and the `https` setting is "self-signed" or "off". In all other
# cases, None means True.
resolve_site_locally = None

# The source of the site's TLS certificate. The nodes serve HTTPS on port 443, and plain HTTP on port 80. With
# "self-signed", the cluster's own CA (secrets/ca.crt) issues the certificate. With "acme", the nodes order and
# renew a certificate from an ACME CA (see acme_directory). By choosing "acme", you accept that CA's terms of
# service. With "files", you supply your own certificate. With "acme" and "files", visitors are redirected from port
# 80 to HTTPS. With "off", the nodes serve only plain HTTP.
https = "self-signed"

# The directory URL of the CA, used if `https` is "acme". The default CA is Let's Encrypt.
acme_directory = "https://acme-v02.api.letsencrypt.org/directory"

# The site's certificate and its chain, as a PEM file on the control machine. Used if `https` is "files".
https_certificate = None

# The certificate's private key, as a PEM file on the control machine. The key must have no passphrase. Used if
# `https` is "files".
https_key = None

# The number of seconds for which browsers must use only HTTPS (Strict-Transport-Security). Used if `https` is
# "acme" or "files". None: the header is not sent.
https_hsts = None

# The addresses and networks of proxies that terminate TLS in front of the site. These proxies send the visitor's
# address in the X-Forwarded-For header. Access rules, logs and PHP then use that address.
trusted_proxies = []

# True: the proxies in trusted_proxies forward TCP connections without terminating TLS, and send the visitor's
# address with the PROXY protocol. X-Forwarded headers from these proxies are then ignored. All other clients
# connect without the PROXY protocol.
proxy_protocol = False

# True: the proxies in trusted_proxies also use the PROXY protocol when they request the health URL (see
# active_port). Used only if proxy_protocol is True.
proxy_protocol_checks = False

# The server that relays the site's mail and the alerts. Example: "mail.example.org" or "mail.example.org:587".
# Ports 465 and 587 require TLS with a valid certificate. None: mail waits for up to five days, and the status
# reports it.
site_mail_relay = None

# False: the site does not need mail. Nothing is then queued or reported.
site_mail = True

# The user name for logging in to the mail server (site_mail_relay). Write the password into
# secrets/site_mail_password. The password is sent only over TLS with a valid certificate. None: send mail without
# logging in.
site_mail_user = None

# The sender address of outgoing mail. None: use site_mail_user if it is a mail address, and otherwise
# site_admin_mail.
site_mail_from = None

# A file on the control machine with your own Apache directives for the site. Use it, for example, to add redirects,
# password protection or a second application. None: no extra directives.
apache_rules = None

# The port on which each node checks its own web server. Apache serves server-status and a health page there, on
# 127.0.0.1 only.
health_port = 8081

# Settings for php.ini. Your entries add to or override the defaults. To remove a default entry, set it to None.
php_settings = {
    "memory_limit": "256M",
    "upload_max_filesize": "32M",
    "post_max_size": "32M",
    "opcache.memory_consumption": "192",
    "opcache.max_accelerated_files": "20000",
    "realpath_cache_size": "4096K",
    "realpath_cache_ttl": "600",
}

# --- §2.3 Corosync and Pacemaker ----------------------------------------------------------------------------------

# The Debian packages for Corosync and Pacemaker.
cluster_packages = [
    "corosync",
    "pacemaker",
    "pacemaker-cli-utils",
    "crmsh",
    "resource-agents",
    "iproute2",
    "iputils-arping",
    "python3",  # for the node programs
    "logrotate",  # for the logs of all layers
]

# The number of milliseconds without a response after which a node is suspected to have failed. None: use the
# failover profile's value, which is 3000 for "document", 2300 for "balanced" and 1000 for "fast".
corosync_token = None

# The number of milliseconds added to corosync_token for each node beyond the second. None: use 650 with the
# failover profile "document", and 0 with the other profiles.
corosync_token_coefficient = None

# The cipher that encrypts Corosync's traffic. The how-to uses no encryption.
corosync_crypto_cipher = "aes256"

# The hash that authenticates Corosync's traffic. The how-to uses no authentication.
corosync_crypto_hash = "sha256"

# Corosync's UDP port (mcastport in the how-to).
corosync_port = 5405

# The fence agent to use for each node, with its parameters. A fence agent is the program that switches off an
# unresponsive node (docs/fencing.md). If this setting is empty, there is no fencing, as in the how-to, and a
# deploy's summary warns about the risk.
fencing = {}

# The nodes that fence themselves with a watchdog (diskless SBD). Example: ["web1", "web2", "web3"]. If such a node
# is cut off from the cluster, its watchdog reboots it. If a node also has a fence device, SBD is used when that
# device fails. SBD does not work in containers.
sbd_nodes = []

# The number of seconds after which the watchdog reboots a node that is cut off (see sbd_nodes). The other nodes
# wait twice as long before they take over.
sbd_timeout = 5

# True: enable fencing with devices that you have configured in Pacemaker yourself. A deploy does not change these
# devices.
stonith_enabled = False

# --- §2.3.3-2.3.4 Pacemaker resources -----------------------------------------------------------------------------

# The interval at which Pacemaker checks the virtual IP. None: use "5s" with the failover profile "fast", and "20s"
# with the other profiles.
vip_monitor_interval = None

# The interval at which Pacemaker checks Apache. None: use "5s" with the failover profile "fast", and "10s" with the
# other profiles.
apache_monitor_interval = None

# The timeouts for starting, stopping and monitoring Apache. The stop timeout is long because Apache lets requests
# finish before it stops. One slow download could exceed Pacemaker's default of 20 s, and Pacemaker would then treat
# the stop as failed. Without fencing, a failed stop blocks the resource permanently.
apache_timeouts = {"start": "60s", "stop": "90s", "monitor": "20s"}

# The timeouts for starting, stopping and monitoring the virtual IP.
vip_timeouts = {"start": "20s", "stop": "90s", "monitor": "20s"}

# Pacemaker's defaults for all resources. By default, a resource stays on its current node. After three failures on
# one node, the resource is banned from that node. Pacemaker forgets failures after a minute, which lifts the ban
# without a manual cleanup.
resource_defaults = {
    "resource-stickiness": "100",
    "migration-threshold": "3",
    "failure-timeout": "60s",
}

# Pacemaker's cluster properties.
cluster_properties = {
    "no-quorum-policy": "stop",
    # Count a failed start like any other failure, instead of banning the node until a manual cleanup.
    "start-failure-is-fatal": "false",
    "cluster-recheck-interval": "60s",
}

# --- §2.4 GlusterFS -----------------------------------------------------------------------------------------------

# The Debian packages for GlusterFS.
gluster_packages = ["glusterfs-server", "glusterfs-client", "attr", "e2fsprogs"]

# The name of the GlusterFS volume, which holds the files that the nodes share.
gluster_volume = "fs_ha"

# The brick, which is the directory in which each node stores its copy of the shared files.
gluster_brick = "/gluster"

# The volume's options. They add to or override the Gluster timeouts in failovers.
gluster_options = {
    "server.keepalive-time": "10",
    "server.keepalive-interval": "2",
    "server.keepalive-count": "5",
    "cluster.quorum-type": "auto",
    "cluster.server-quorum-type": "server",
    "cluster.favorite-child-policy": "none",
    "cluster.shd-max-threads": "4",  # files healed in parallel; Gluster's default is 1
    "cluster.heal-timeout": "30",  # seconds until a failed heal is retried; Gluster's default is 600
    # Allow all of a brick's threads. With fewer, the remaining threads spin while files heal (iot_worker in
    # io-threads.c). Gluster's default is 1.
    "performance.least-prio-threads": "16",
    "features.cache-invalidation": "on",
    "features.cache-invalidation-timeout": "600",
    "performance.cache-invalidation": "on",
    "performance.md-cache-timeout": "600",
    "performance.stat-prefetch": "on",
    "performance.nl-cache": "off",  # when on, a node may not find a file that it has just written
    "performance.parallel-readdir": "on",
    "network.inode-lru-limit": "50000",  # each cached inode takes about 3 KB of a brick's memory
    "storage.reserve": "1",  # percent; a deploy raises this default if the database is on the brick's disk
}

# True: encrypt all Gluster traffic between the nodes with certificates from the cluster's own CA, and allow only
# the nodes to mount the volume. False: no encryption, as in the how-to.
gluster_tls = True

# The options for mounting the volume at the document root.
gluster_mount_options = "defaults,_netdev"

# --- §2.5 Drupal --------------------------------------------------------------------------------------------------

# The mount point of the shared volume.
site_mount_point = "/var/www/html/drupal"

# A Drupal release archive, as a file on the control machine or a URL. None: install the newest supported release
# that runs on the node's PHP.
drupal_archive = _environ.get("WEBHA_DRUPAL_ARCHIVE")

# The checksum of the release that you select with drupal_archive or drupal_version. The format is "sha512:…" or
# "sha256:…". Required if drupal_archive is a URL.
site_checksum = None

# A specific Drupal release (such as "11.4.7") to install instead of the newest.
drupal_version = None

# True: install drupal_version even if drupal.org marks it as insecure.
drupal_insecure = False

# The URL of drupal.org's list of releases. None: do not query it.
drupal_feed = "https://updates.drupal.org/release-history/drupal/current"

# The Drupal releases to install if drupal_feed is unavailable. Give a dictionary with one entry for each Debian
# version ("12" and "13"). Each entry lists a release archive, its checksum, and a date such as "2026-12-01". The
# date records when the release was known to be up to date. None: if drupal_feed is unavailable, the deploy refuses
# to install a new site until you set drupal_archive.
drupal_releases = None

# The application: "drupal", "wordpress", "bedrock", or "php" for your own code.
app = "drupal"

# Your site's own code, which is deployed instead of a stock release. Give a git URL, or the path of a folder or
# archive on the control machine. A Drupal project must include vendor/, unless the site_build command creates that
# folder.
site_source = None

# The branch, tag or commit of the git repository in site_source. None: use the repository's default branch.
site_ref = None

# The site's subfolder within site_source, such as "sites/shop". Used if site_source is a git repository or a
# folder. None: use the whole repository or folder.
site_folder = None

# The site's build command, such as "composer install --no-dev". This shell command runs in a clean checkout of the
# git repository in site_source.
site_build = None

# List the commands that change the database during an update. Example: ["drush config:import"]. These commands run
# while the site is closed to visitors. If the update is rolled back, their changes are rolled back too.
site_database_commands = []

# List the commands to run after an update. Example: ["wp cache flush"].
site_after_commands = []

# True: dump the database before each update that may change data. This includes every update that changes a PHP
# file, because a plugin may migrate its tables as soon as its new code loads. False: dump the database only if the
# update runs site_database_commands or the application's own schema migrations. False is quicker on a large site.
site_update_dump = True

# List the pages that must still work after an update. Example: ["/shop/"]. The front page, the login page and
# a few pages that these link to are always checked too. If an update breaks a page, the update is rolled back.
site_check_paths = []

# True: the active node checks wordpress.org or drupal.org for updates four times a day. `webha status` lists the
# updates, and the nodes send an alert if an installed version is insecure. See docs/updates.md.
update_checks = True

# The server from which the control machine downloads WordPress. `webha patch` also uses this server to verify the
# updates that the active node has downloaded.
wordpress_downloads = "https://downloads.wordpress.org"

# The path of WordPress's zip file on the control machine. Used if site_source contains only the wp-content folder.
# None: download WordPress.
wordpress_archive = None

# The URL of wp-cli, or its path on the control machine. Used if the site does not include wp-cli.
wp_cli_phar = "https://github.com/wp-cli/wp-cli/releases/download/v2.12.0/wp-cli-2.12.0.phar"

# The checksum of the file in wp_cli_phar, as "sha256:…" or "sha512:…".
wp_cli_checksum = "sha256:ce34ddd838f7351d6759068d09793f26755463b4a4610a5a5c0a97b68220d85c"

# Additional folders that the site may write to, each with its type. Example: {"wp-content/exports": "private"}. A
# folder of type "public" is served to visitors and backed up. A folder of type "private" is backed up but not
# served. A folder of type "cache" is served but not backed up. A folder of type "backups" is neither served nor
# backed up. Your entries add to or override a built-in list of well-known WordPress folders. To remove a folder
# from that list, set it to None.
writable_folders = {}

# The archives in the site's code that visitors may download, as paths below the web root. A "*" stands for any part
# of a name. Example: ["downloads/*.zip"]. Other archives in the code answer 403. Archives among the uploads need no
# entry.
site_downloads = []

# The number of earlier releases of the site's code to keep for a rollback.
site_keep = 2

# False: the deploy does not run the application's installer. You can then import an existing site. Without
# site_source, you can also install it in the browser, which asks for site_admin and the administrator's password.
site_install = True

# Drupal's installation profile. From Drupal 11.4 on, "standard" has no content types, so the deploy adds Article
# and Basic page from Drupal's own recipes. If that fails, Drupal's log has the reason.
drupal_profile = "standard"

# The language of a new site, such as "es" for Drupal or "es_ES" for WordPress. None: English.
site_language = None

# The title of a new site. None: its server_name.
site_title = None

# The administrator's user name. The password is in secrets/drupal_admin_password.
site_admin = "admin"

# The mail address of the administrator and of the site.
site_admin_mail = "admin@example.org"

# The name of the site's database.
site_database_name = "drupal"

# The site's database user, at localhost.
site_database_user = "drupal"

# Additional host names that Drupal accepts, as regular expressions. Drupal always accepts server_name,
# server_aliases, the virtual and floating IPs, and the nodes' names and addresses.
site_trusted_hosts = []

# The number of minutes between two cron runs. Cron runs on the active node. None: 1 for WordPress, and 15 for any
# other site.
site_cron_minutes = None

# True: the site runs no cron, sends no mail and cannot connect to other servers, until you remove this setting. A
# site is also quiet after its first import, until `webha live`. See docs/moving-in.md.
site_quiet = False

# --- Several sites ------------------------------------------------------------------------------------------------

# Additional sites and staging copies, as a dictionary from each site's name to its settings. An entry contains
# settings such as server_name and site_source. The site that you configure outside further_sites is named "main".
# See docs/several-sites.md.
further_sites = None

# The ID of the site's Unix user and group. None: calculate an ID between 50000 and 59999 from the site's name.
site_uid = None

# --- Restore points -----------------------------------------------------------------------------------------------

# False: make no restore points, and do not report that there are none.
backups = True

# The location of the restore points (backups). Give a directory, an SFTP server ("sftp://user@host//path"), an S3
# bucket ("s3:https://host/bucket") or restic's REST server ("rest:https://user@host:8000/path"). If you give a
# directory, it must be a network share (such as NFS) that every node mounts at the same path. None: keep them on
# the nodes' own disks, in at most a quarter of the volume. They then do not survive the loss of all machines.
backup_target = None

# The SFTP server's public SSH host key, such as "ssh-ed25519 AAAA…".
backup_host_key = None

# The region of the S3 bucket, such as "eu-central-1". None: ask the server, which not every provider or key allows.
backup_s3_region = None

# Where S3 requests name the bucket: "path" for https://host/bucket, or "dns" for https://bucket.host. "auto" uses
# "dns" for Amazon and Google, and "path" for all others.
backup_s3_lookup = "auto"

# True: the backup target refuses deletions, so the nodes do not try to remove old restore points or binary logs,
# and backup_keep has no effect. See docs/append-only.md.
backup_append_only = False

# True: the restore points can also be opened with a second password, which is in secrets/backup_second_password.
backup_second_password = False

# The time of the daily backup, which runs on a node other than the active one.
backup_at = "03:15"

# The day and time of the weekly drill, which is a test restore of the newest restore point.
backup_drill_at = "Sun 05:15"

# The number of daily, weekly and monthly restore points to keep. All restore points from the last two days are also
# kept.
backup_keep = {"daily": 7, "weekly": 5, "monthly": 12}

# The age in hours at which `webha status` reports the newest restore point as too old.
backup_max_age = 48

# The number of minutes between two backups of the binary logs. Used only if galera_binlog is True.
backup_log_minutes = 5

# The upload limit for backups, in KiB per second. A value of 0 means no limit.
backup_limit = 0

# The Debian packages for backups.
backup_packages = ["restic", "rsync"]

# --- §2.3.3 OpenStack ---------------------------------------------------------------------------------------------

# The name of a cloud in clouds.yaml, or "envvars" to use the OS_* environment variables. None: skip the OpenStack
# step.
openstack_cloud = None

# The OpenStack floating IP to associate with the virtual IP. The default is the address that the how-to uses. None:
# allocate a floating IP. `webha init` sets this to None.
floating_ip = "172.22.206.1"

# True: take over the floating IP even if it is attached elsewhere.
floating_ip_takeover = False

# The name or ID of the nodes' network. None: use the network that contains the nodes' addresses.
openstack_network = None

# The name or ID of the external network. None: use the cloud's external network, provided that there is only one.
openstack_external_network = None

# The name of a security group to create for the nodes. None: do not create a security group.
openstack_security_group = None
