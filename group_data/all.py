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

# The inventory group that contains the control machine, @local. The OpenStack step needs it.
control_group = "control"

# --- Failover -----------------------------------------------------------------------------------------------------

# The timer profile, which determines how soon an unresponsive node counts as lost. "document": after 8.0 s, with
# the how-to's timers. "balanced", which `webha init` selects: after 5.1 s; it tolerates the same pauses of a
# machine (live migration, busy hosts). "fast": after 2.2 s; for your own hardware. See docs/failover.md.
failover = "document"

# Whether the other nodes shut out a passive node for which their writes have waited for a minute. It stays out
# until `webha back`. With False, they only send an alert. See docs/troubleshooting.md.
evict_slow_node = False

# The timers of each profile. A setting of the same name overrides a timer unless it is None, and so does a key in
# gluster_options or wsrep_provider_options. The other timers can only be set here. A profile that your own table
# lacks keeps the package's timers.
failovers = {
    "document": {
        "corosync_token": 3000,  # milliseconds, as in the how-to
        "corosync_token_coefficient": None,  # Corosync's default, 650 ms: a lost node is detected after 8.0 s
        # In milliseconds. Knet declares a link down after two lost pings, which does not help with a single link:
        # everything sent meanwhile is dropped, and 5% packet loss then breaks the membership repeatedly.
        "knet_ping_timeout": 10000,
        "vip_monitor_interval": "20s",  # as in the how-to
        "apache_monitor_interval": "10s",
        # A node that missed up to this amount of writes rejoins by IST instead of a full copy.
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
        # A node that sends but does not receive disturbs the others until Knet gives its link up.
        "knet_ping_timeout": 6500,
        "vip_monitor_interval": "20s",
        "apache_monitor_interval": "10s",
        # Galera gives a node up at the same moment as Corosync, and then needs less time for the new membership.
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
        # Optional: a shorter timeout for an Apache, PHP-FPM or MariaDB that neither answers nor works.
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

# The DNS domain. A node's fully qualified name is NODE.domain (§2.1.2).
domain = "gonzalonazareno.com"

# The virtual IP (§2.3.3). It must be in the nodes' subnet unless vip_interface is set. None: there is no virtual
# IP, and a load balancer in web_sources sends visitors to the active node. See docs/going-live.md.
vip = "10.0.0.250"

# The prefix length of the nodes' subnet.
vip_netmask = 24

# The network interface for the virtual IP, such as "eth1" on a public network. It must have this name on every
# node. None: the interface with the node's own address.
vip_interface = None

# With vip_interface: the router for replies from the virtual IP. None: use the node's own routes.
vip_gateway = None

# With vip_interface: an IPv6 address for visitors, which moves with the virtual IP.
vip6 = None

# With vip6: the router for replies from that address, such as "fe80::1". None: use the node's own routes.
vip6_gateway = None

# The port of the health URL, which answers 200 only on the active node. It is open to the nodes and web_sources,
# and exists only if vip is None or vip_interface is set.
active_port = 8082

# With vip = None: the seconds for which a node keeps serving after a planned switchover. The load balancer's health
# checks must notice the change within this time.
balancer_grace_seconds = 10

# --- Machine requirements -----------------------------------------------------------------------------------------
# A deploy refuses machines that do not meet these limits.

# The minimum memory of a machine, in MB. None: 1200, or 900 in an existing cluster.
minimum_ram_mb = None

# The minimum free disk space, in MB.
minimum_disk_mb = 3000

# The maximum difference between the clocks of two nodes, in seconds.
maximum_clock_skew = 1.0

# --- Alerts -------------------------------------------------------------------------------------------------------
# Without alert_mail or alert_url, nobody is alerted when a node fails. Run `webha alert` to send a test message.
# See docs/monitoring.md.

# The address that receives alerts by mail, through the server in site_mail_relay.
alert_mail = None

# A webhook that receives the same alerts as JSON. The URL may contain a secret.
alert_url = None

# A URL that the active node requests every minute. An external monitor can then alert you when the requests stop
# because all nodes are down.
alert_alive_url = None

# True: serve a password-protected page with the cluster's status at https://VIP/webha-status/. See
# docs/monitoring.md.
status_page = False

# --- Firewall -----------------------------------------------------------------------------------------------------

# True: SSH and the site at the virtual IP are open to everyone, the cluster's ports are open to the nodes, and all
# other ports are closed. False: all ports are open, as in the how-to, and every run warns about it. Rules of other
# software (fail2ban, Docker) are never changed.
firewall = True

# The Debian packages for the firewall.
firewall_packages = ["nftables"]

# The IPv4 and IPv6 addresses and networks that may use SSH. Rules that would lock you out are rolled back.
ssh_sources = ["0.0.0.0/0", "::/0"]

# The addresses and networks, besides the nodes, that may request the site at a node's own address, such as a load
# balancer or a monitor.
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

# The Debian packages for MariaDB and Galera.
galera_packages = ["mariadb-server", "galera-4", "mariadb-backup", "rsync", "socat"]

# An apt repository for MariaDB, such as "https://deb.mariadb.org/11.8/debian". None: use Debian's packages.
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

# True: encrypt replication, state transfers and client connections over the network, with certificates from the
# cluster's own CA. False: no encryption, as in the how-to.
galera_tls = True

# The method by which a node receives a full copy of the database (SST). The how-to uses rsync, which blocks the
# donor.
wsrep_sst_method = "mariabackup"

# True: every node keeps binary logs, so that you can restore to a given second (docs/backup.md).
# This costs one more disk write per commit, and disk space for galera_binlog_days of writes.
galera_binlog = False

# The number of days for which binary logs are kept.
galera_binlog_days = 3

# The number of threads that apply the writes of other nodes.
wsrep_slave_threads = 4

# The memory for caching MariaDB's tables, such as "512M". "auto": derived from the node's memory. None: "auto" for
# a new database, while an existing one keeps its size.
innodb_buffer_pool_size = None

# MariaDB's max_connections. "auto": enough for the node's PHP workers. None: "auto" for a new database, while an
# existing one keeps its limit.
galera_max_connections = None

# Galera options, merged over those in failovers. For example, a node that missed less than gcache.size receives
# only the missed writes instead of a full copy.
wsrep_provider_options = {}

# --- §2.2 Apache --------------------------------------------------------------------------------------------------

# The Debian packages for Apache, PHP with the extensions that Drupal needs, curl, openssl, and msmtp for mail. The
# package for php_handler is added automatically.
apache_packages = [
    "apache2", "curl", "openssl", "php", "php-cli", "php-gd", "php-mysql", "php-xml", "php-mbstring",
    "php-curl", "php-zip", "php-intl", "php-apcu", "msmtp",
]  # fmt: skip

# The Apache modules to enable, in addition to Debian's defaults and those for PHP.
apache_modules = ["rewrite", "headers", "expires", "status"]

# The way Apache runs PHP. "fpm": PHP-FPM, with the event MPM and HTTP/2. "mod_php": as in the how-to. None: "fpm"
# for a new cluster, while an existing one keeps its handler.
php_handler = None

# The number of PHP requests that a node runs at the same time. None: derived from its memory and CPU cores.
php_workers = None

# The number of Apache threads with "fpm", rounded up to a multiple of 256. None: derived from the CPU cores.
apache_threads = None

# The number of seconds for which pages are cached for anonymous visitors; 0 disables the cache. Requires "fpm".
# None: 5 for a new cluster, while an existing one keeps its value.
page_cache_seconds = None

# True: also cache the anonymous pages of a Drupal or WordPress that does not declare them public itself. None: as
# False, but an upgrade from 0.4.0 says that such pages are no longer cached.
page_cache_public = None

# True: keep Drupal's or WordPress's caches in Valkey (Redis on Debian 12) instead of the database. The site's code
# needs Drupal's redis module, or the plugin Redis Object Cache.
object_cache = False

# The megabytes for that cache. None: a 32nd of the node's memory for all sites together, and 32 to 512 for each.
object_cache_mb = None

# True: the passive nodes render the anonymous pages of a Drupal or WordPress when the active node's cores are busy.
# Requires "fpm" and galera_tls.
render_on_all_nodes = False

# The port on which the nodes pass these pages to each other.
render_port = 8083

# True: one address gets only a few PHP workers, and its repeated logins are slowed. Requires "fpm". webha init
# turns this on.
client_limits = False

# The addresses and networks to which client_limits does not apply.
client_limits_exempt = []

# The rules of .htaccess files in the site's code that Apache applies. "all": also redirects, headers and rewrite
# rules. "access": only access rules, and none at the top. None: "all" for a new cluster, unless site_code is
# "volume", while an existing one keeps its value.
htaccess = None

# The site's host name.
server_name = "www.gonzalonazareno.com"

# The site's other host names, such as ["example.org"]. They are in the certificate and among the trusted hosts.
server_aliases = []

# True: redirect visitors from server_aliases to server_name.
redirect_aliases = False

# True: on the nodes, server_name and server_aliases lead to this cluster, whatever DNS says. None: True, unless one
# of trusted_proxies holds the site's certificate.
resolve_site_locally = None

# HTTPS on port 443, in addition to port 80. "self-signed": use a certificate from the cluster's own CA
# (secrets/ca.crt). "acme": the nodes order and renew a certificate at acme_directory, whose terms of service you
# accept. "files": use your own certificate. With "acme" and "files", visitors are redirected from port 80. "off":
# serve port 80 only.
https = "self-signed"

# With "acme": the CA's directory URL. The default is Let's Encrypt's.
acme_directory = "https://acme-v02.api.letsencrypt.org/directory"

# With "files": the certificate and its chain, as a PEM file on the control machine.
https_certificate = None

# With "files": the certificate's private key, as a PEM file without a passphrase on the control machine.
https_key = None

# With "acme" or "files": the number of seconds for which browsers must use only HTTPS (Strict-Transport-Security).
# None: the header is not sent.
https_hsts = None

# The addresses and networks of proxies that terminate TLS in front of the site. Access rules, logs and PHP use the
# visitor's address from their X-Forwarded-For header.
trusted_proxies = []

# True: trusted_proxies only forward TCP, and name the visitor with the PROXY protocol. Their X-Forwarded headers
# are then ignored. Everyone else connects without the protocol.
proxy_protocol = False

# With proxy_protocol: True if trusted_proxies also use the protocol for the health URL.
proxy_protocol_checks = False

# The mail server for the site's mail and for alerts, such as "mail.example.org" or "mail.example.org:587". Ports
# 465 and 587 require TLS with a valid certificate. None: no mail is sent.
site_mail_relay = None

# The account at that server. Write its password into secrets/site_mail_password; it is sent only over TLS with a
# valid certificate. None: the server accepts mail without a login.
site_mail_user = None

# The sender's address. None: site_mail_user if that is an address, otherwise drupal_admin_mail.
site_mail_from = None

# A file on the control machine with your own Apache directives for the site, such as redirects, a second
# application or password protection. None: no extra directives.
apache_rules = None

# The port for server-status and the health page, on 127.0.0.1 only.
health_port = 8081

# Settings for php.ini. Yours are merged over these defaults, and a value of None removes one.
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

# The milliseconds without a response after which a node is suspected to have failed. None: 3000 or 1000, depending
# on the failover profile.
corosync_token = None

# The milliseconds added to the token timeout for each node beyond the second. None: 650 or 0, depending on the
# failover profile.
corosync_token_coefficient = None

# The cipher that encrypts Corosync's traffic. The how-to uses none.
corosync_crypto_cipher = "aes256"

# The hash that authenticates Corosync's traffic. The how-to uses none.
corosync_crypto_hash = "sha256"

# Corosync's UDP port (mcastport in the how-to).
corosync_port = 5405

# The fence agent and its parameters for each node (docs/fencing.md). Empty: no fencing, as in the how-to, and every
# run warns about the risk.
fencing = {}

# The nodes that reset themselves through their watchdog when they are cut off (diskless SBD), such as ["web1",
# "web2", "web3"]. A node that also has a fence device uses SBD if that device fails. Not possible in containers.
sbd_nodes = []

# Seconds after which the watchdog resets such a node. The other nodes wait twice as long before they take over.
sbd_timeout = 5

# True: enable fencing with devices that you have configured in Pacemaker yourself. They are left alone.
stonith_enabled = False

# --- §2.3.3-2.3.4 Pacemaker resources -----------------------------------------------------------------------------

# The interval at which Pacemaker checks the virtual IP. None: "20s" or "5s", depending on the failover profile.
vip_monitor_interval = None

# The interval at which Pacemaker checks Apache. None: "10s" or "5s", depending on the failover profile.
apache_monitor_interval = None

# The timeouts for starting, stopping and monitoring Apache. Pacemaker's default of 20 s is shorter than the
# resource agent's own timeout, so one slow download would make a planned stop fail. Without fencing, a failed stop
# blocks the resource permanently.
apache_timeouts = {"start": "60s", "stop": "90s", "monitor": "20s"}

# The timeouts for starting, stopping and monitoring the virtual IP.
vip_timeouts = {"start": "20s", "stop": "90s", "monitor": "20s"}

# Pacemaker's defaults for all resources. A resource stays on its current node, and three failures ban it from a
# node. Failures expire after a minute, so a brief problem needs no manual cleanup.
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

# The volume's name.
gluster_volume = "fs_ha"

# The directory on each node that holds its copy of the files (the brick).
gluster_brick = "/gluster"

# The volume's options, merged over the timeouts in failovers.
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
    "network.inode-lru-limit": "50000",  # each of these files takes about 3 KB of a brick's memory
    "storage.reserve": "1",
}

# True: encrypt all Gluster traffic between the nodes with certificates from the cluster's own CA, and allow only
# the nodes to mount the volume. False: no encryption, as in the how-to.
gluster_tls = True

# The options for mounting the volume at the document root.
gluster_mount_options = "defaults,_netdev"

# --- §2.5 Drupal --------------------------------------------------------------------------------------------------

# The mount point of the volume. The default is the how-to's.
drupal_root = "/var/www/html/drupal"

# A release archive, as a file on the control machine or a URL. None: the newest supported release that runs on the
# node's PHP.
drupal_archive = _environ.get("WEBHA_DRUPAL_ARCHIVE")

# The checksum of the release in drupal_archive or drupal_version, as "sha512:…" or "sha256:…". Required for a URL.
drupal_checksum = None

# A specific release to install instead of the newest, such as "11.4.7".
drupal_version = None

# True: install drupal_version even if drupal.org marks it as insecure.
drupal_insecure = False

# The URL of drupal.org's list of releases. None: do not query it.
drupal_feed = "https://updates.drupal.org/release-history/drupal/current"

# The releases to use if that list is unavailable. For each of Debian "13" and "12", give an archive, its checksum,
# and the date on which it was the newest release, such as "2026-12-01". None: without the list, a new site is
# refused until drupal_archive names a release.
drupal_releases = None

# The application: "drupal", "wordpress", "bedrock", or "php" for your own code.
app = "drupal"

# Your own site, to deploy instead of a plain release: a git URL, or a folder or an archive on the control machine.
# A Drupal project must include vendor/, or create it in site_build.
site_source = None

# The branch, tag or commit of the git repository in site_source. None: its default branch.
site_ref = None

# The subfolder of that repository or folder that holds the site, such as "sites/shop". None: all of it.
site_folder = None

# A shell command that builds a clean checkout of that repository, such as "composer install --no-dev".
site_build = None

# The commands that change the database in an update, such as ["drush config:import"]. They run while the site is
# closed, and are rolled back with the update.
site_database_commands = []

# The commands that run after an update, such as ["wp cache flush"].
site_after_commands = []

# True: dump the database before each update that may change data, because plugins migrate their tables when they
# load. False: dump it only before database updates and site_database_commands, which is quicker on a large site.
site_update_dump = True

# The pages that must still work after an update, such as ["/checkout/"]. If one of them, the front page or the
# login page breaks, the update is undone.
site_check_paths = []

# True, as in a new folder: the active node asks wordpress.org or drupal.org for updates four times a day. The
# status lists them, and an insecure version sends an alert. See docs/updates.md.
update_checks = False

# The server from which the control machine gets WordPress, and with which it compares the updates from a node.
wordpress_downloads = "https://downloads.wordpress.org"

# WordPress's zip file on the control machine, for a site_source that has only wp-content. None: download it.
wordpress_archive = None

# wp-cli for a site that has none of its own: a URL, or a file on the control machine.
wp_cli_phar = "https://github.com/wp-cli/wp-cli/releases/download/v2.12.0/wp-cli-2.12.0.phar"

# Its checksum: "sha256:…" or "sha512:…".
wp_cli_checksum = "sha256:ce34ddd838f7351d6759068d09793f26755463b4a4610a5a5c0a97b68220d85c"

# The location of the site's code. "local": on each node's disk. "volume": on the shared volume, as in the how-to.
# None: "local" for a new site, while an existing one keeps its location. Run webha update to move the code.
site_code = None

# Further folders that the site may write to, such as {"wp-content/exports": "private"}. "public": served and backed
# up. "private": only backed up. "cache": only served. "backups": neither. Yours are merged over WordPress's
# well-known folders, and a value of None removes one.
writable_folders = {}

# The number of older releases to keep for a rollback.
site_keep = 2

# False: skip the installation, so that you can install the site in the browser or import one. Unless site_source is
# set, the web installer is then open to everyone until this is True again.
drupal_install = True

# Drupal's installation profile.
drupal_profile = "standard"

# The language of a new site, such as "es" for Drupal or "es_ES" for WordPress. None: English.
site_language = None

# The site's title.
drupal_site_name = "Servidor Web HA"

# The administrator's user name. The password is in secrets/drupal_admin_password.
drupal_admin = "admin"

# The mail address of the administrator and of the site.
drupal_admin_mail = "admin@example.org"

# The name of the site's database.
drupal_db = "drupal"

# The site's database user, at localhost.
drupal_db_user = "drupal"

# Additional host names that Drupal accepts, as regular expressions. It always accepts server_name,
# server_aliases, the virtual and floating IPs, and the nodes' names and addresses.
drupal_trusted_hosts = []

# The minutes between two cron runs. Cron runs on the active node. None: 1 for a new WordPress and 15 for the other
# applications, while an existing site keeps its value.
drupal_cron_minutes = None

# --- Several sites ------------------------------------------------------------------------------------------------

# More sites and staging copies by name, each with settings like those of the first site, "main". See
# docs/several-sites.md. Unless this is None, each site runs under its own Unix account.
further_sites = None

# With further_sites: the ID of the site's Unix user and group. None: one from 50000 to 59999 that follows from the
# site's name.
site_uid = None

# --- Restore points -----------------------------------------------------------------------------------------------

# The location of the restore points: a directory that all nodes share at this path (NFS, for example), another
# machine over SSH ("sftp://user@host//path"), or S3 ("s3:https://host/bucket"). None: no backups are made.
backup_target = None

# The public SSH host key of an SFTP target, such as "ssh-ed25519 AAAA…".
backup_host_key = None

# True: the password in secrets/backup_second_password also opens the restore points, so that you can store it in a
# second safe place.
backup_second_password = False

# The time of the daily backup, which runs on a node other than the active one.
backup_at = "03:15"

# The day and time of the weekly test restore of the newest restore point.
backup_drill_at = "Sun 05:15"

# The number of restore points to keep, in addition to all from the last two days.
backup_keep = {"daily": 7, "weekly": 5, "monthly": 12}

# The age in hours at which the status reports the newest restore point as too old.
backup_max_age = 48

# With galera_binlog: the minutes between two backups of the binary logs.
backup_log_minutes = 5

# The upload limit for backups, in KiB per second; 0 means no limit.
backup_limit = 0

# The Debian packages for backups.
backup_packages = ["restic", "rsync"]

# --- §2.3.3 OpenStack ---------------------------------------------------------------------------------------------

# The name of a cloud in clouds.yaml, or "envvars" to use the OS_* environment variables. None: the run skips the
# OpenStack step and says so.
openstack_cloud = None

# A floating IP of the OpenStack project. None, as in a new folder: allocate one. The default is the how-to's.
floating_ip = "172.22.206.1"

# True: take over the floating IP even if it is attached elsewhere.
floating_ip_takeover = False

# The name or ID of the nodes' network. None: the network that contains the nodes' addresses.
openstack_network = None

# The name or ID of the external network. None: use the only one that exists.
openstack_external_network = None

# The name of a security group to create for the nodes. None: do not create one.
openstack_security_group = None
