"""Every setting with its default: the how-to's value, or a safer one with a row in docs/deviations.md.

The comment above a key or behind it says what it means. Set yours here. A default, its comment and its limits are changed in
src/webha/settings, of which this file and docs/data.md are made: python -m tests.data_reference
"""

from os import environ as _environ

# Secrets are not here: webha.secrets.credentials makes them once, in secrets/ (mode 0600, ignored by git), or takes them from the
# environment (WEBHA_DRUPAL_DB_PASSWORD, WEBHA_DRUPAL_ADMIN_PASSWORD, WEBHA_DRUPAL_HASH_SALT).

# --- the inventory ------------------------------------------------------------------------------------------------
nodes_group = "nodes"  # the inventory's group with the cluster's machines
control_group = "control"  # the inventory's group with the control machine, @local; the OpenStack step needs it

# --- failover -----------------------------------------------------------------------------------------------------
# How soon a silent node counts as lost. "document": after 8.0 s, with the how-to's timers, for clouds whose machines stand still
# for seconds (live migration, busy hosts). "fast": after 2.2 s, for machines of your own. Both compared: docs/failover.md; what
# visitors notice: docs/failures.md.
failover = "document"
# The timers of both. A setting of the same name that is not None wins, and so does a key of gluster_options or
# wsrep_provider_options; knet_ping_timeout, ready_interval, ready_patience and guard_patience can be set here only.
failovers = {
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
cluster_name = "hacloud"  # the cluster's name in Corosync (§2.3.2); you confirm a reset with it
domain = "gonzalonazareno.com"  # a node's full name is NODE.domain (§2.1.2)
vip = "10.0.0.250"  # the virtual IP, inside the nodes' subnet (§2.3.3)
vip_netmask = 24  # the length of that subnet's prefix (§2.3.3: cidr_netmask)

# --- what a machine needs -----------------------------------------------------------------------------------------
# tasks/guards.py refuses a machine with less (the how-to's §3: "no había RAM suficiente").

minimum_ram_mb = None  # the least memory of a machine; None: 1200, or 900 in an existing cluster
minimum_disk_mb = 3000  # the least free disk
maximum_clock_skew = 1.0  # seconds by which two nodes' clocks may differ

# --- who is told of trouble ---------------------------------------------------------------------------------------
# Without the first two nobody is told when a node fails: docs/monitoring.md. tasks/alert.py sends a test message.
alert_mail = None  # who gets a mail, by the server site_mail_relay
alert_url = None  # a webhook, which gets the same as JSON; it may hold a secret
# An address that the node with the virtual IP asks every minute: a monitor elsewhere that misses it tells you that all nodes are off.
alert_alive_url = None
# True: a page with the cluster's state at https://VIP/webha-status/, for who has its password: docs/monitoring.md.
status_page = False

# --- who reaches the nodes ----------------------------------------------------------------------------------------
# True: SSH and the site at the virtual IP are open to everybody, the cluster's ports to the nodes, nothing else. False: everything is
# open, as in the how-to, and every run says what that means. Rules of others (fail2ban, Docker) are never touched.
firewall = True
firewall_packages = ["nftables"]  # Debian's
# Who may use SSH: addresses and networks, IPv4 and IPv6. Rules that would shut you out are taken back.
ssh_sources = ["0.0.0.0/0", "::/0"]
web_sources = []  # who may ask a node's own address for the site, beside the nodes: a load balancer, a monitor
database_sources = []  # who may reach MariaDB's port 3306; the site needs nobody here
# Other open ports: "tcp 9100", "udp 60000-61000 from 10.0.0.0/8"; or a protocol without ports: "vrrp from 10.0.0.0/24" for keepalived, "esp" for IPsec.
firewall_open = []

# --- metrics for Prometheus (tasks/metrics.py) --------------------------------------------------------------------
metrics = False  # True: every node has Debian's exporters for the machine, MariaDB, Apache and Pacemaker
metrics_sources = []  # who may read them: your Prometheus' address

# --- §2.1 Galera --------------------------------------------------------------------------------------------------
# Debian's packages.
galera_packages = ["mariadb-server", "galera-4", "mariadb-backup", "rsync", "socat"]
# None: Debian's own packages; or another repository, e.g. "https://deb.mariadb.org/11.8/debian".
mariadb_repository = None
mariadb_repository_key = None  # its signing key, a file on the control machine
mariadb_repository_fingerprint = None  # the key's fingerprint, as the repository's owner publishes it
galera_cluster_name = "warner"  # the cluster's name in Galera
# Where MariaDB listens for clients. None: on the node itself and at its address in the cluster. The how-to: "0.0.0.0", everywhere.
galera_bind_address = None
# True: replication, full copies and connections over the network are encrypted, by certificates of the cluster's own authority. False:
# all in clear, as in the how-to.
galera_tls = True
wsrep_sst_method = "mariabackup"  # how a node gets a full copy; the how-to: rsync, which blocks the donor
# True: every node keeps binary logs, so that you can restore to a given second (tasks/restore.py, until=). It costs another write to the
# disk for each commit, and room for galera_binlog_days of writes.
galera_binlog = False
galera_binlog_days = 3  # for how many days the binary logs are kept
wsrep_slave_threads = 4  # threads that apply the other nodes' writes
# Memory for MariaDB's tables, such as "512M". "auto": derived from the node's memory. None: "auto" for a new database; an existing one keeps its size.
innodb_buffer_pool_size = None
# MariaDB's max_connections. "auto": enough for the node's PHP workers. None: "auto" for a new database; an existing one keeps its limit.
galera_max_connections = None
# Galera's options, beside those of failovers. gcache.size: a node that missed less than this gets the missed writes, not a full copy.
wsrep_provider_options = {}

# --- §2.2 Apache --------------------------------------------------------------------------------------------------
# Debian's packages: Apache, PHP with what Drupal needs, curl, openssl, msmtp for mail. The package for php_handler is added.
apache_packages = [
    "apache2", "curl", "openssl", "php", "php-cli", "php-gd", "php-mysql", "php-xml", "php-mbstring",
    "php-curl", "php-zip", "php-intl", "php-apcu", "msmtp",
]  # fmt: skip
apache_modules = ["rewrite", "headers", "expires", "status"]  # Apache's modules, beside Debian's own and PHP's
# "fpm": PHP-FPM, with the event MPM and HTTP/2. "mod_php": as in the how-to. None: "fpm" for a new cluster; an existing one stays as it is.
php_handler = None
php_workers = None  # PHP requests that a node runs at once; None: derived from its memory and cores
apache_threads = None  # with "fpm", rounded up to a multiple of 256; None: derived from the cores
# Seconds for which pages are cached for anonymous visitors; 0: no cache. Needs "fpm". None: 5 for a new cluster; an existing one stays as it is.
page_cache_seconds = None
server_name = "www.gonzalonazareno.com"  # the site's host name
# The site at port 443, beside 80. "self-signed": with a certificate of the cluster's own authority (secrets/ca.crt). "files": with your
# own, and visitors of port 80 are redirected. "off": port 80 alone.
https = "self-signed"
https_certificate = None  # with "files": the certificate and those that sign it, in PEM; a file on the control machine
https_key = None  # with "files": its key, in PEM, without a password; a file on the control machine
# With "files": for how many seconds browsers use HTTPS only (Strict-Transport-Security). None: they are not told to.
https_hsts = None
# Addresses and networks of proxies in front of the site that end TLS. Access rules, logs and PHP use the visitor's address from their X-Forwarded-For.
trusted_proxies = []
# The mail server that takes the site's mail from the nodes without a password, "mail.example.org" or "mail.example.org:587"; None: no mail leaves.
site_mail_relay = None
# Apache's lines of your own for the site, in a file on the control machine: redirects, a second application, a password. None: none.
apache_rules = None
health_port = 8081  # on 127.0.0.1 only: server-status and the health page
php_settings = {  # lines of php.ini; yours are merged over these, and None removes one
    "memory_limit": "256M",
    "upload_max_filesize": "32M",
    "post_max_size": "32M",
    "opcache.memory_consumption": "192",
    "opcache.max_accelerated_files": "20000",
    "realpath_cache_size": "4096K",
    "realpath_cache_ttl": "600",
}

# --- §2.3 Corosync and Pacemaker ----------------------------------------------------------------------------------
cluster_packages = [  # Debian's
    "corosync",
    "pacemaker",
    "pacemaker-cli-utils",
    "crmsh",
    "resource-agents",
    "iproute2",
    "iputils-arping",
    "python3",  # of the programs on the nodes
    "logrotate",  # of all layers' logs
]
# Milliseconds without an answer until a node is suspected. None: as failover says, 3000 or 1000.
corosync_token = None
corosync_token_coefficient = None  # milliseconds more for the third node; None: as failover says, 650 or 0
corosync_crypto_cipher = "aes256"  # how Corosync encrypts; the how-to: none
corosync_crypto_hash = "sha256"  # how Corosync authenticates; the how-to: none
corosync_port = 5405  # UDP, the how-to's mcastport
# Fencing. False, as in the how-to: every run says what that costs. True: only with a fencing device that you configured.
stonith_enabled = False

# --- §2.3.3-2.3.4 the resources -----------------------------------------------------------------------------------
vip_monitor_interval = None  # how often Pacemaker looks at the virtual IP; None: as failover says, "20s" or "5s"
apache_monitor_interval = None  # how often Pacemaker looks at Apache; None: as failover says, "10s" or "5s"
# How long Apache's start, stop and monitor may take. Pacemaker's 20 s default is less than the agent's own patience: one
# slow download would fail a planned stop, and a failed stop without fencing blocks the resource for good.
apache_timeouts = {"start": "60s", "stop": "90s", "monitor": "20s"}
vip_timeouts = {"start": "20s", "stop": "90s", "monitor": "20s"}  # the same for the virtual IP
# For every resource: it stays where it is, three failures keep it from a node, and a failure is forgiven after a minute, so that
# nobody has to clean up after a short trouble.
resource_defaults = {"resource-stickiness": "100", "migration-threshold": "3", "failure-timeout": "60s"}
cluster_properties = {  # Pacemaker's
    "no-quorum-policy": "stop",
    # A start that fails counts like any other failure, instead of banning the node until somebody cleans up.
    "start-failure-is-fatal": "false",
    "cluster-recheck-interval": "60s",
}

# --- §2.4 GlusterFS -----------------------------------------------------------------------------------------------
gluster_packages = ["glusterfs-server", "glusterfs-client", "attr", "e2fsprogs"]  # Debian's
gluster_volume = "fs_ha"  # the volume's name
gluster_brick = "/gluster"  # the folder on each node with its copy of the files
gluster_options = {  # options of the volume, beside the time-outs of failovers
    "server.keepalive-time": "10",
    "server.keepalive-interval": "2",
    "server.keepalive-count": "5",
    "cluster.quorum-type": "auto",
    "cluster.server-quorum-type": "server",
    "cluster.favorite-child-policy": "none",
    "cluster.shd-max-threads": "4",  # files healed at once; Gluster's own: 1
    "cluster.heal-timeout": "30",  # seconds until what could not be healed is tried again; Gluster's own: 600
    # All threads that a brick has: with fewer the others spin while files heal (iot_worker in io-threads.c); Gluster's own: 1.
    "performance.least-prio-threads": "16",
    "features.cache-invalidation": "on",
    "features.cache-invalidation-timeout": "600",
    "performance.cache-invalidation": "on",
    "performance.md-cache-timeout": "600",
    "performance.stat-prefetch": "on",
    "performance.nl-cache": "off",  # on, a node may not find a file that it has just written
    "performance.parallel-readdir": "on",
    "network.inode-lru-limit": "200000",
    "storage.reserve": "1",
}
# True: everything between the nodes is encrypted, by certificates of the cluster's own authority, and only they can mount the volume.
# False: all in clear, as in the how-to.
gluster_tls = True
gluster_mount_options = "defaults,_netdev"  # options of the mount at the docroot

# --- §2.5 Drupal --------------------------------------------------------------------------------------------------
drupal_root = "/var/www/html/drupal"  # where the volume is mounted, as in the how-to
# A release as a file on the control machine, or a URL. None: the newest supported one that the node's PHP runs.
drupal_archive = _environ.get("WEBHA_DRUPAL_ARCHIVE")
drupal_checksum = None  # of drupal_archive or drupal_version: "sha512:…" or "sha256:…"; a URL needs one
drupal_version = None  # a release by its number, "11.4.7", instead of the newest
drupal_insecure = False  # True: also install a drupal_version that drupal.org calls insecure
# drupal.org's list of releases. None: it is not asked.
drupal_feed = "https://updates.drupal.org/release-history/drupal/current"
# A fallback if the list cannot be asked: for "13" and "12" (Debian) a release's archive, its checksum, and the day on which it was the newest,
# "2026-12-01". None: a new site is then refused until drupal_archive names a release.
drupal_releases = None
# What the site is: "drupal", "wordpress", or "php" for code of your own. The settings drupal_… for title, administrator, database and cron apply to
# all of them.
app = "drupal"
# A site of your own instead of a plain release: the folder of a project that composer has built (web/ or docroot/, and vendor/) on the control
# machine, or a tar archive of it.
site_source = None
# Where the site's code lies. "local": on each node's disk. "volume": on the shared volume, as in the how-to. None: local for a new site; a site that
# is there stays as it is. tasks/site.py moves it.
site_code = None
site_keep = 2  # older releases that are kept for a way back, each with its database
drupal_install = True  # False: you install the site in the browser or import one; the web installer is open to everybody until this is True again
drupal_profile = "standard"  # Drupal's installation profile
drupal_site_name = "Servidor Web HA"  # the site's title
drupal_admin = "admin"  # the administrator's name; the password is in secrets/drupal_admin_password
drupal_admin_mail = "admin@example.org"  # the administrator's mail address, and the site's
drupal_db = "drupal"  # the database's name
drupal_db_user = "drupal"  # its user, at localhost
# More host names that Drupal answers to, as regular expressions. It always answers to vip, server_name, floating_ip, and the nodes' names and
# addresses.
drupal_trusted_hosts = []
drupal_cron_minutes = 15  # minutes between two runs of cron, on the node with the virtual IP

# --- Restore points (tasks/backup.py, tasks/restore.py, tasks/drill.py) ---------------------------------------------
# Where restore points are kept: a folder that all nodes share at this path (NFS, for example); another machine by SSH,
# "sftp://user@host//path"; or S3, "s3:https://host/bucket". None: none are made.
backup_target = None
backup_host_key = None  # the public host key of a machine by SSH, "ssh-ed25519 AAAA…"
backup_second_password = False  # True: secrets/backup_second_password opens them, too, for a second safe
backup_at = "03:15"  # when the daily one is made, on a node that does not serve
backup_drill_at = "Sun 05:15"  # when the newest is restored on trial
backup_keep = {"daily": 7, "weekly": 5, "monthly": 12}  # how many stay, beside all of the last two days
backup_max_age = 48  # hours until the status calls the last one too old
backup_log_minutes = 5  # with galera_binlog: minutes between two copies of the binary logs
backup_limit = 0  # KiB a second that a backup may send; 0: no limit
backup_packages = ["restic", "rsync"]  # Debian's packages

# --- §2.3.3 OpenStack ---------------------------------------------------------------------------------------------
# A name in clouds.yaml ("envvars": the OS_* variables); None: the cloud step is skipped and says so.
openstack_cloud = None
# A floating IP of the project; the default is the how-to's. None: a new one is allocated.
floating_ip = "172.22.206.1"
floating_ip_takeover = False  # True: take the floating IP from whatever has it
openstack_network = None  # name or id; None: the one that holds the nodes' addresses
openstack_external_network = None  # name or id; None: the only one there is
openstack_security_group = None  # the name of a security group to make for the nodes; None: no such group
