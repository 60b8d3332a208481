"""Settings of Galera, Apache, Corosync and Pacemaker, GlusterFS. group_data/all.py and docs/data.md are made of this: python -m tests.data_reference"""

from collections.abc import Sequence
from typing import Annotated, Literal

from webha.settings import types
from webha.settings.validators import number


class Services:
    """Galera, Apache, Corosync and Pacemaker, GlusterFS."""

    # fmt: off
    # --- §2.1 Galera --------------------------------------------------------------------------------------------------
    # Debian's packages.
    galera_packages: types.Packages = ["mariadb-server", "galera-4", "mariadb-backup", "rsync", "socat"]
    # None: Debian's own packages; or another repository, e.g. "https://deb.mariadb.org/11.8/debian".
    mariadb_repository: types.PackageSource = None
    mariadb_repository_key: str | types.FilePath | None = None  # its signing key, a file on the control machine
    mariadb_repository_fingerprint: types.Fingerprint | None = None  # the key's fingerprint, as the repository's owner publishes it
    galera_cluster_name: types.Word = "warner"  # the cluster's name in Galera
    # Where MariaDB listens for clients. None: on the node itself and at its address in the cluster. The how-to: "0.0.0.0", everywhere.
    galera_bind_address: types.BindAddress | None = None
    # True: replication, full copies and connections over the network are encrypted, by certificates of the cluster's own authority. False:
    # all in clear, as in the how-to.
    galera_tls: bool = True
    wsrep_sst_method: Literal["mariabackup", "rsync"] = "mariabackup"  # how a node gets a full copy; the how-to: rsync, which blocks the donor
    # True: every node keeps binary logs, so that you can restore to a given second (tasks/restore.py, until=). It costs another write to the
    # disk for each commit, and room for galera_binlog_days of writes.
    galera_binlog: bool = False
    galera_binlog_days: Annotated[int, number(1, 90)] = 3  # for how many days the binary logs are kept
    wsrep_slave_threads: Annotated[int, number(1, 512)] = 4  # threads that apply the other nodes' writes
    # Memory for MariaDB's tables, such as "512M". "auto": derived from the node's memory. None: "auto" for a new database; an existing one keeps its size.
    innodb_buffer_pool_size: types.Size | Literal["auto"] | None = None
    # MariaDB's max_connections. "auto": enough for the node's PHP workers. None: "auto" for a new database; an existing one keeps its limit.
    galera_max_connections: Annotated[int, number(40, 100_000)] | Literal["auto"] | None = None
    # Galera's options, beside those of failovers. gcache.size: a node that missed less than this gets the missed writes, not a full copy.
    wsrep_provider_options: types.ProviderOptions = {}

    # --- §2.2 Apache --------------------------------------------------------------------------------------------------
    # Debian's packages: Apache, PHP with what Drupal needs, curl, openssl, msmtp for mail. The package for php_handler is added.
    apache_packages: types.Packages = [
        "apache2", "curl", "openssl", "php", "php-cli", "php-gd", "php-mysql", "php-xml", "php-mbstring",
        "php-curl", "php-zip", "php-intl", "php-apcu", "msmtp",
    ]  # fmt: skip
    apache_modules: Sequence[types.ModuleName] = ["rewrite", "headers", "expires", "status"]  # Apache's modules, beside Debian's own and PHP's
    # "fpm": PHP-FPM, with the event MPM and HTTP/2. "mod_php": as in the how-to. None: "fpm" for a new cluster; an existing one stays as it is.
    php_handler: Literal["fpm", "mod_php"] | None = None
    php_workers: Annotated[int, number(1, 200)] | None = None  # PHP requests that a node runs at once; None: derived from its memory and cores
    apache_threads: Annotated[int, number(256, 4096)] | None = None  # with "fpm", rounded up to a multiple of 256; None: derived from the cores
    # Seconds for which pages are cached for anonymous visitors; 0: no cache. Needs "fpm". None: 5 for a new cluster; an existing one stays as it is.
    page_cache_seconds: Annotated[int, number(0, 50)] | None = None
    server_name: types.HostName = "www.gonzalonazareno.com"  # the site's host name
    # The site at port 443, beside 80. "self-signed": with a certificate of the cluster's own authority (secrets/ca.crt). "files": with your
    # own, and visitors of port 80 are redirected. "off": port 80 alone.
    https: Literal["off", "self-signed", "files"] = "self-signed"
    https_certificate: str | None = None  # with "files": the certificate and those that sign it, in PEM; a file on the control machine
    https_key: str | None = None  # with "files": its key, in PEM, without a password; a file on the control machine
    # With "files": for how many seconds browsers use HTTPS only (Strict-Transport-Security). None: they are not told to.
    https_hsts: Annotated[int, number(0, 10**9)] | None = None
    # Addresses and networks of proxies in front of the site that end TLS. Access rules, logs and PHP use the visitor's address from their X-Forwarded-For.
    trusted_proxies: Sequence[types.Network] = []
    # The mail server that takes the site's mail from the nodes without a password, "mail.example.org" or "mail.example.org:587"; None: no mail leaves.
    site_mail_relay: types.MailRelay | None = None
    # Apache's lines of your own for the site, in a file on the control machine: redirects, a second application, a password. None: none.
    apache_rules: str | None = None
    health_port: types.Port = 8081  # on 127.0.0.1 only: server-status and the health page
    php_settings: types.PhpSettings = {  # lines of php.ini; yours are merged over these, and None removes one
        "memory_limit": "256M",
        "upload_max_filesize": "32M",
        "post_max_size": "32M",
        "opcache.memory_consumption": "192",
        "opcache.max_accelerated_files": "20000",
        "realpath_cache_size": "4096K",
        "realpath_cache_ttl": "600",
    }

    # --- §2.3 Corosync and Pacemaker ----------------------------------------------------------------------------------
    cluster_packages: types.Packages = [  # Debian's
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
    corosync_token: Annotated[int, number(100, 600_000)] | None = None
    corosync_token_coefficient: Annotated[int, number(0, 60_000)] | None = None  # milliseconds more for the third node; None: as failover says, 650 or 0
    corosync_crypto_cipher: Literal["none", "aes128", "aes192", "aes256"] = "aes256"  # how Corosync encrypts; the how-to: none
    corosync_crypto_hash: Literal["none", "md5", "sha1", "sha256", "sha384", "sha512"] = "sha256"  # how Corosync authenticates; the how-to: none
    corosync_port: types.Port = 5405  # UDP, the how-to's mcastport
    # Fencing. False, as in the how-to: every run says what that costs. True: only with a fencing device that you configured.
    stonith_enabled: bool = False

    # --- §2.3.3-2.3.4 the resources -----------------------------------------------------------------------------------
    vip_monitor_interval: types.Time | None = None  # how often Pacemaker looks at the virtual IP; None: as failover says, "20s" or "5s"
    apache_monitor_interval: types.Time | None = None  # how often Pacemaker looks at Apache; None: as failover says, "10s" or "5s"
    # How long Apache's start, stop and monitor may take. Pacemaker's 20 s default is less than the agent's own patience: one
    # slow download would fail a planned stop, and a failed stop without fencing blocks the resource for good.
    apache_timeouts: types.Timeouts = {"start": "60s", "stop": "90s", "monitor": "20s"}
    vip_timeouts: types.Timeouts = {"start": "20s", "stop": "90s", "monitor": "20s"}  # the same for the virtual IP
    # For every resource: it stays where it is, three failures keep it from a node, and a failure is forgiven after a minute, so that
    # nobody has to clean up after a short trouble.
    resource_defaults: types.Options = {"resource-stickiness": "100", "migration-threshold": "3", "failure-timeout": "60s"}
    cluster_properties: types.Options = {  # Pacemaker's
        "no-quorum-policy": "stop",
        # A start that fails counts like any other failure, instead of banning the node until somebody cleans up.
        "start-failure-is-fatal": "false",
        "cluster-recheck-interval": "60s",
    }

    # --- §2.4 GlusterFS -----------------------------------------------------------------------------------------------
    gluster_packages: types.Packages = ["glusterfs-server", "glusterfs-client", "attr", "e2fsprogs"]  # Debian's
    gluster_volume: types.Word = "fs_ha"  # the volume's name
    gluster_brick: types.FolderPath = "/gluster"  # the folder on each node with its copy of the files
    gluster_options: types.Options = {  # options of the volume, beside the time-outs of failovers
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
    gluster_tls: bool = True
    gluster_mount_options: types.MountOptions = "defaults,_netdev"  # options of the mount at the docroot
