"""Settings for Galera, Apache, Corosync, Pacemaker and GlusterFS.

After editing this file, regenerate group_data/all.py and docs/data.md: python -m tests.data_reference
"""

from collections.abc import Sequence
from typing import Annotated, Literal

from webha.settings import types
from webha.settings.validators import accept_number


class ServiceSettings:
    """Defaults and types of the settings for Galera, Apache, Corosync, Pacemaker and GlusterFS."""

    # fmt: off
    # --- §2.1 Galera --------------------------------------------------------------------------------------------------

    # The Debian packages for MariaDB and Galera.
    galera_packages: types.Packages = ["mariadb-server", "galera-4", "mariadb-backup", "rsync", "socat"]

    # An apt repository for MariaDB, such as "https://deb.mariadb.org/11.8/debian". None: use Debian's packages.
    mariadb_repository: types.PackageSource = None

    # The repository's signing key, as a file on the control machine.
    mariadb_repository_key: str | types.FilePath | None = None

    # The signing key's fingerprint, as published by the repository's owner.
    mariadb_repository_fingerprint: types.Fingerprint | None = None

    # The cluster's name in Galera.
    galera_cluster_name: types.Identifier = "warner"

    # The addresses on which MariaDB listens for clients. None: localhost and the node's cluster address. The how-to
    # uses "0.0.0.0", which means all addresses.
    galera_bind_address: types.BindAddress | None = None

    # True: encrypt replication, state transfers and client connections over the network, with certificates from the
    # cluster's own CA. False: no encryption, as in the how-to.
    galera_tls: bool = True

    # The method by which a node receives a full copy of the database (SST). The how-to uses rsync, which blocks the
    # donor.
    wsrep_sst_method: Literal["mariabackup", "rsync"] = "mariabackup"

    # True: every node keeps binary logs, so that you can restore to a given second (docs/backup.md).
    # This costs one more disk write per commit, and disk space for galera_binlog_days of writes.
    galera_binlog: bool = False

    # The number of days for which binary logs are kept.
    galera_binlog_days: Annotated[int, accept_number(1, 90)] = 3

    # The number of threads that apply the writes of other nodes.
    wsrep_slave_threads: Annotated[int, accept_number(1, 512)] = 4

    # The memory for caching MariaDB's tables, such as "512M". "auto": derived from the node's memory. None: "auto" for
    # a new database, while an existing one keeps its size.
    innodb_buffer_pool_size: types.Size | Literal["auto"] | None = None

    # MariaDB's max_connections. "auto": enough for the node's PHP workers. None: "auto" for a new database, while an
    # existing one keeps its limit.
    galera_max_connections: Annotated[int, accept_number(40, 100_000)] | Literal["auto"] | None = None

    # Galera options, merged over those in failovers. For example, a node that missed less than gcache.size receives
    # only the missed writes instead of a full copy.
    wsrep_provider_options: types.ProviderOptions = {}

    # --- §2.2 Apache --------------------------------------------------------------------------------------------------

    # The Debian packages for Apache, PHP with the extensions that Drupal needs, curl, openssl, and msmtp for mail. The
    # package for php_handler is added automatically.
    apache_packages: types.Packages = [
        "apache2", "curl", "openssl", "php", "php-cli", "php-gd", "php-mysql", "php-xml", "php-mbstring",
        "php-curl", "php-zip", "php-intl", "php-apcu", "msmtp",
    ]  # fmt: skip

    # The Apache modules to enable, in addition to Debian's defaults and those for PHP.
    apache_modules: Sequence[types.ModuleName] = ["rewrite", "headers", "expires", "status"]

    # The way Apache runs PHP. "fpm": PHP-FPM, with the event MPM and HTTP/2. "mod_php": as in the how-to. None: "fpm"
    # for a new cluster, while an existing one keeps its handler.
    php_handler: Literal["fpm", "mod_php"] | None = None

    # The number of PHP requests that a node runs at the same time. None: derived from its memory and CPU cores.
    php_workers: Annotated[int, accept_number(1, 200)] | None = None

    # The number of Apache threads with "fpm", rounded up to a multiple of 256. None: derived from the CPU cores.
    apache_threads: Annotated[int, accept_number(256, 4096)] | None = None

    # The number of seconds for which pages are cached for anonymous visitors; 0 disables the cache. Requires "fpm".
    # None: 5 for a new cluster, while an existing one keeps its value.
    page_cache_seconds: Annotated[int, accept_number(0, 50)] | None = None

    # True: also cache the anonymous pages of a Drupal or WordPress that does not declare them public itself. None: as
    # False, but an upgrade from 0.4.0 says that such pages are no longer cached.
    page_cache_public: bool | None = None

    # True: keep Drupal's or WordPress's caches in Valkey (Redis on Debian 12) instead of the database. The site's code
    # needs Drupal's redis module, or the plugin Redis Object Cache.
    object_cache: bool = False

    # The megabytes for that cache. None: a 32nd of the node's memory for all sites together, and 32 to 512 for each.
    object_cache_mb: Annotated[int, accept_number(16, 100_000)] | None = None

    # True: the passive nodes render the anonymous pages of a Drupal or WordPress when the active node's cores are busy.
    # Requires "fpm" and galera_tls.
    render_on_all_nodes: bool = False

    # The port on which the nodes pass these pages to each other.
    render_port: types.Port = 8083

    # True: one address gets only a few PHP workers, and its repeated logins are slowed. Requires "fpm". webha init
    # turns this on.
    client_limits: bool = False

    # The addresses and networks to which client_limits does not apply.
    client_limits_exempt: Sequence[types.Network] = []

    # The rules of .htaccess files in the site's code that Apache applies. "all": also redirects, headers and rewrite
    # rules. "access": only access rules, and none at the top. None: "all" for a new cluster, unless site_code is
    # "volume", while an existing one keeps its value.
    htaccess: Literal["all", "access"] | None = None

    # The site's host name.
    server_name: types.HostName = "www.gonzalonazareno.com"

    # The site's other host names, such as ["example.org"]. They are in the certificate and among the trusted hosts.
    server_aliases: Sequence[types.HostName] = []

    # True: redirect visitors from server_aliases to server_name.
    redirect_aliases: bool = False

    # True: on the nodes, server_name and server_aliases lead to this cluster, whatever DNS says. None: True, unless one
    # of trusted_proxies holds the site's certificate.
    resolve_site_locally: bool | None = None

    # HTTPS on port 443, in addition to port 80. "self-signed": use a certificate from the cluster's own CA
    # (secrets/ca.crt). "acme": the nodes order and renew a certificate at acme_directory, whose terms of service you
    # accept. "files": use your own certificate. With "acme" and "files", visitors are redirected from port 80. "off":
    # serve port 80 only.
    https: Literal["off", "self-signed", "acme", "files"] = "self-signed"

    # With "acme": the CA's directory URL. The default is Let's Encrypt's.
    acme_directory: types.HttpsUrl = "https://acme-v02.api.letsencrypt.org/directory"

    # With "files": the certificate and its chain, as a PEM file on the control machine.
    https_certificate: str | None = None

    # With "files": the certificate's private key, as a PEM file without a passphrase on the control machine.
    https_key: str | None = None

    # With "acme" or "files": the number of seconds for which browsers must use only HTTPS (Strict-Transport-Security).
    # None: the header is not sent.
    https_hsts: Annotated[int, accept_number(0, 10**9)] | None = None

    # The addresses and networks of proxies that terminate TLS in front of the site. Access rules, logs and PHP use the
    # visitor's address from their X-Forwarded-For header.
    trusted_proxies: Sequence[types.Network] = []

    # True: trusted_proxies only forward TCP, and name the visitor with the PROXY protocol. Their X-Forwarded headers
    # are then ignored. Everyone else connects without the protocol.
    proxy_protocol: bool = False

    # With proxy_protocol: True if trusted_proxies also use the protocol for the health URL.
    proxy_protocol_checks: bool = False

    # The mail server for the site's mail and for alerts, such as "mail.example.org" or "mail.example.org:587". Ports
    # 465 and 587 require TLS with a valid certificate. None: no mail is sent.
    site_mail_relay: types.MailRelay | None = None

    # The account at that server. Write its password into secrets/site_mail_password; it is sent only over TLS with a
    # valid certificate. None: the server accepts mail without a login.
    site_mail_user: str | None = None

    # The sender's address. None: site_mail_user if that is an address, otherwise drupal_admin_mail.
    site_mail_from: types.MailAddress | None = None

    # A file on the control machine with your own Apache directives for the site, such as redirects, a second
    # application or password protection. None: no extra directives.
    apache_rules: str | None = None

    # The port for server-status and the health page, on 127.0.0.1 only.
    health_port: types.Port = 8081

    # Settings for php.ini. Yours are merged over these defaults, and a value of None removes one.
    php_settings: types.PhpSettings = {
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
    cluster_packages: types.Packages = [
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
    corosync_token: Annotated[int, accept_number(100, 600_000)] | None = None

    # The milliseconds added to the token timeout for each node beyond the second. None: 650 or 0, depending on the
    # failover profile.
    corosync_token_coefficient: Annotated[int, accept_number(0, 60_000)] | None = None

    # The cipher that encrypts Corosync's traffic. The how-to uses none.
    corosync_crypto_cipher: Literal["none", "aes128", "aes192", "aes256"] = "aes256"

    # The hash that authenticates Corosync's traffic. The how-to uses none.
    corosync_crypto_hash: Literal["none", "md5", "sha1", "sha256", "sha384", "sha512"] = "sha256"

    # Corosync's UDP port (mcastport in the how-to).
    corosync_port: types.Port = 5405

    # The fence agent and its parameters for each node (docs/fencing.md). Empty: no fencing, as in the how-to, and every
    # run warns about the risk.
    fencing: types.FenceDevices = {}

    # The nodes that reset themselves through their watchdog when they are cut off (diskless SBD), such as ["web1",
    # "web2", "web3"]. A node that also has a fence device uses SBD if that device fails. Not possible in containers.
    sbd_nodes: Sequence[types.HostName] = []

    # Seconds after which the watchdog resets such a node. The other nodes wait twice as long before they take over.
    sbd_timeout: Annotated[int, accept_number(5, 30)] = 5

    # True: enable fencing with devices that you have configured in Pacemaker yourself. They are left alone.
    stonith_enabled: bool = False

    # --- §2.3.3-2.3.4 Pacemaker resources -----------------------------------------------------------------------------

    # The interval at which Pacemaker checks the virtual IP. None: "20s" or "5s", depending on the failover profile.
    vip_monitor_interval: types.Duration | None = None

    # The interval at which Pacemaker checks Apache. None: "10s" or "5s", depending on the failover profile.
    apache_monitor_interval: types.Duration | None = None

    # The timeouts for starting, stopping and monitoring Apache. Pacemaker's default of 20 s is shorter than the
    # resource agent's own timeout, so one slow download would make a planned stop fail. Without fencing, a failed stop
    # blocks the resource permanently.
    apache_timeouts: types.Timeouts = {"start": "60s", "stop": "90s", "monitor": "20s"}

    # The timeouts for starting, stopping and monitoring the virtual IP.
    vip_timeouts: types.Timeouts = {"start": "20s", "stop": "90s", "monitor": "20s"}

    # Pacemaker's defaults for all resources. A resource stays on its current node, and three failures ban it from a
    # node. Failures expire after a minute, so a brief problem needs no manual cleanup.
    resource_defaults: types.Options = {
        "resource-stickiness": "100",
        "migration-threshold": "3",
        "failure-timeout": "60s",
    }

    # Pacemaker's cluster properties.
    cluster_properties: types.Options = {
        "no-quorum-policy": "stop",
        # Count a failed start like any other failure, instead of banning the node until a manual cleanup.
        "start-failure-is-fatal": "false",
        "cluster-recheck-interval": "60s",
    }

    # --- §2.4 GlusterFS -----------------------------------------------------------------------------------------------

    # The Debian packages for GlusterFS.
    gluster_packages: types.Packages = ["glusterfs-server", "glusterfs-client", "attr", "e2fsprogs"]

    # The volume's name.
    gluster_volume: types.Identifier = "fs_ha"

    # The directory on each node that holds its copy of the files (the brick).
    gluster_brick: types.FolderPath = "/gluster"

    # The volume's options, merged over the timeouts in failovers.
    gluster_options: types.Options = {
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
    gluster_tls: bool = True

    # The options for mounting the volume at the document root.
    gluster_mount_options: types.MountOptions = "defaults,_netdev"
