"""Settings for Galera, Apache, Corosync, Pacemaker and GlusterFS.

After editing this file, regenerate group_data/all.py and docs/data.md: python -m tests.data_reference
"""

from collections.abc import Sequence
from typing import Annotated, Literal

from webha.settings import types
from webha.settings.declaration import Risk, Setting, Trait
from webha.settings.validators import accept_number


class ServiceSettings:
    """Defaults and types of the settings for Galera, Apache, Corosync, Pacemaker and GlusterFS."""

    # fmt: off
    # --- §2.1 Galera --------------------------------------------------------------------------------------------------

    # The Debian packages for MariaDB and Galera. With MariaDB 12.3 or later, the deploy adds mariadb-server-galera.
    galera_packages: Annotated[
        types.Packages, Setting("galera packages")
    ] = ["mariadb-server", "galera-4", "mariadb-backup", "rsync", "socat"]

    # The URL of a MariaDB apt repository, such as "https://deb.mariadb.org/11.8/debian". None: use Debian's packages.
    mariadb_repository: Annotated[types.PackageSource, Setting("galera packages", Trait.DESTINATION)] = None

    # The repository's signing key, as a file on the control machine.
    mariadb_repository_key: Annotated[
        str | types.FilePath | None, Setting("galera packages", file="files/mariadb-key{}.pgp")
    ] = None

    # The signing key's fingerprint, as published by the repository's owner.
    mariadb_repository_fingerprint: Annotated[types.Fingerprint | None, Setting("galera packages")] = None

    # The cluster's name in Galera.
    galera_cluster_name: Annotated[types.Identifier, Setting("galera", Trait.IDENTITY)] = "warner"

    # The addresses on which MariaDB listens for clients. None: localhost and the node's cluster address. The how-to
    # uses "0.0.0.0", which means all addresses.
    galera_bind_address: Annotated[types.BindAddress | None, Setting("galera")] = None

    # True: encrypt the database's network traffic with certificates from the cluster's own CA. This covers client
    # connections, replication, and the copying of the database to a joining node. False: no encryption, as in the
    # how-to.
    galera_tls: Annotated[bool, Setting("galera watch")] = True

    # The method for a state snapshot transfer (SST), which copies the whole database to a node. The how-to uses rsync,
    # which blocks the node that sends the copy.
    wsrep_sst_method: Annotated[Literal["mariabackup", "rsync"], Setting("galera packages")] = "mariabackup"

    # True: every node keeps binary logs, so that you can restore the database to a given second (docs/restore.md).
    # Each commit then needs one more disk write. The logs also take disk space, because they hold every change for the
    # number of days in galera_binlog_days.
    galera_binlog: Annotated[bool, Setting("galera backups watch programs", risk=Risk.BACKUPS)] = False

    # The number of days for which binary logs are kept.
    galera_binlog_days: Annotated[int, accept_number(1, 90), Setting("galera backups programs")] = 3

    # The number of threads that apply the writes of other nodes.
    wsrep_slave_threads: Annotated[int, accept_number(1, 512), Setting("galera")] = 4

    # The size of MariaDB's cache for table data, such as "512M". None or "auto": calculate the size from the node's
    # memory.
    innodb_buffer_pool_size: Annotated[types.Size | Literal["auto"] | None, Setting("galera")] = None

    # The maximum number of connections to MariaDB (max_connections). None or "auto": allow enough connections for the
    # node's PHP workers.
    galera_max_connections: Annotated[
        Annotated[int, accept_number(40, 100_000)] | Literal["auto"] | None, Setting("galera drupal")
    ] = None

    # Additional Galera options, which take precedence over those of the failover profile. For example, gcache.size sets
    # the size of the cache of recent writes. A returning node needs a full copy of the database if it has missed more
    # writes than this cache holds.
    wsrep_provider_options: Annotated[types.ProviderOptions, Setting("galera", Trait.FREE_FORM)] = {}

    # --- §2.2 Apache --------------------------------------------------------------------------------------------------

    # The Debian packages for the web server. The default list includes msmtp (for mail) and the PHP extensions that
    # Drupal needs. The deploy adds the package for PHP-FPM. Your own list replaces the default one. To add a PHP
    # extension, use php_extensions.
    apache_packages: Annotated[types.Packages, Setting("apache packages")] = [
        "apache2", "curl", "openssl", "php", "php-cli", "php-gd", "php-mysql", "php-xml", "php-mbstring",
        "php-curl", "php-zip", "php-intl", "php-apcu", "msmtp",
    ]  # fmt: skip

    # The PHP extensions to install in addition to the default ones, such as ["soap", "bcmath"]. See docs/php.md.
    php_extensions: Annotated[
        Sequence[types.PhpExtension], Setting("apache packages", Trait.SHARED | Trait.INHERITED)
    ] = []

    # The PHP version of the site's pages, cron and tools, such as "8.5". None: use Debian's version. Any other version
    # needs php_repository. See docs/php.md.
    php_version: Annotated[
        types.PhpVersion | None, Setting("apache packages drupal", Trait.SHARED | Trait.INHERITED)
    ] = None

    # The URL of an apt repository with further PHP versions, such as "https://packages.sury.org/php". Debian's own
    # packages take precedence over the repository's.
    php_repository: Annotated[
        types.PackageSource, Setting("apache packages", Trait.DESTINATION)
    ] = None

    # The PHP repository's signing key, as a file on the control machine.
    php_repository_key: Annotated[
        str | types.FilePath | None, Setting("apache packages", file="files/php-key{}.pgp")
    ] = None

    # The fingerprint of that key, as published by the repository's owner.
    php_repository_fingerprint: Annotated[types.Fingerprint | None, Setting("apache packages")] = None

    # The Apache modules to enable, in addition to Debian's defaults and those for PHP.
    apache_modules: Annotated[
        Sequence[types.ModuleName], Setting("apache")
    ] = ["rewrite", "headers", "expires", "status"]

    # The number of PHP requests that a node runs at the same time. None: calculate the number from the node's memory
    # and CPU cores.
    php_workers: Annotated[
        Annotated[int, accept_number(1, 200)] | None, Setting("apache galera drupal", Trait.PER_SITE)
    ] = None

    # The number of Apache threads, rounded up to a multiple of 256. None: calculate the number from the node's CPU
    # cores.
    apache_threads: Annotated[Annotated[int, accept_number(256, 4096)] | None, Setting("apache")] = None

    # The number of seconds for which a page is cached if the cache cannot tell when it changes, as in your own PHP
    # application. A value of 0 disables the whole page cache. None: 5 seconds.
    page_cache_seconds: Annotated[Annotated[int, accept_number(0, 50)] | None, Setting("apache")] = None

    # False: cache only the pages that Drupal or WordPress marks as public. None: also cache the other pages that all
    # anonymous visitors get alike. True: the same, and make Drupal mark its pages as public for page_cache_seconds.
    page_cache_public: Annotated[bool | None, Setting("apache", Trait.INHERITED)] = None

    # Further cookies that change no page, such as ["_chat_id", "stats_*"]. Any other cookie bypasses the page cache.
    page_cache_cookies: Annotated[types.NamePatterns, Setting("apache", Trait.INHERITED)] = []

    # Further query parameters that change no page of a Drupal or WordPress site, such as ["ref", "ad_*"].
    page_cache_parameters: Annotated[types.NamePatterns, Setting("apache", Trait.INHERITED)] = []

    # True: keep Drupal's or WordPress's caches in Valkey (Redis on Debian 12) instead of the database. A Drupal site
    # needs the redis module, and a WordPress site needs the plugin Redis Object Cache.
    object_cache: Annotated[bool, Setting("apache packages drupal vip", Trait.INHERITED)] = False

    # The size of the object cache, in MB. None: the sites share 1/32 of the node's memory, but each site gets at least
    # 32 MB and at most 512 MB.
    object_cache_mb: Annotated[
        Annotated[int, accept_number(16, 100_000)] | None, Setting("apache", Trait.INHERITED)
    ] = None

    # True: when the active node's CPU cores are busy, the passive nodes render Drupal or WordPress pages for anonymous
    # visitors. Requires galera_tls.
    render_on_all_nodes: Annotated[
        bool, Setting("apache firewall packages drupal vip network watch programs", Trait.PER_SITE),
    ] = False

    # The port on which the passive nodes receive page requests from the active node. Used only if render_on_all_nodes
    # is True.
    render_port: Annotated[types.Port, Setting("apache firewall vip network watch programs")] = 8083

    # True: each client IP address can occupy only a few PHP workers, and repeated logins from one address are slowed
    # down.
    client_limits: Annotated[bool, Setting("apache packages")] = True

    # The addresses and networks to which client_limits does not apply.
    client_limits_exempt: Annotated[Sequence[types.Network], Setting("apache")] = []

    # The clients that get 403 from all sites: addresses, networks, or parts of a User-Agent header in any case, such as
    # ["203.0.113.7", "2001:db8::/48", "BadBot"].
    blocked_clients: Annotated[Sequence[types.Client], Setting("apache")] = []

    # The site's host name.
    server_name: Annotated[
        types.HostName, Setting("apache hosts drupal watch programs", Trait.PER_SITE, Risk.OUTAGE)
    ] = "www.gonzalonazareno.com"

    # The site's other host names, such as ["example.org"]. The site accepts requests for these names, and the names are
    # added to its certificate.
    server_aliases: Annotated[
        Sequence[types.HostName], Setting("apache hosts drupal programs", Trait.PER_SITE, Risk.OUTAGE)
    ] = []

    # True: redirect visitors from server_aliases to server_name.
    redirect_aliases: Annotated[bool, Setting("apache", Trait.PER_SITE)] = False

    # True: the nodes resolve server_name and server_aliases to this cluster, regardless of DNS. None: the nodes use DNS
    # if a proxy in trusted_proxies terminates TLS and the `https` setting is "self-signed" or "off". In all other
    # cases, None means True.
    resolve_site_locally: Annotated[bool | None, Setting("hosts")] = None

    # The source of the site's TLS certificate. The nodes serve HTTPS on port 443, and plain HTTP on port 80. With
    # "self-signed", the cluster's own CA (secrets/ca.crt) issues the certificate. With "acme", the nodes order and
    # renew a certificate from an ACME CA (see acme_directory). By choosing "acme", you accept that CA's terms of
    # service. With "files", you supply your own certificate. With "acme" and "files", visitors are redirected from port
    # 80 to HTTPS. With "off", the nodes serve only plain HTTP.
    https: Annotated[
        Literal["off", "self-signed", "acme", "files"],
        Setting("apache hosts firewall packages drupal watch vip programs", risk=Risk.OUTAGE),
    ] = "self-signed"

    # The directory URL of the CA, used if `https` is "acme". The default CA is Let's Encrypt.
    acme_directory: Annotated[
        types.HttpsUrl, Setting("apache programs", Trait.DESTINATION)
    ] = "https://acme-v02.api.letsencrypt.org/directory"

    # The site's certificate and its chain, as a PEM file on the control machine. Used if `https` is "files".
    https_certificate: Annotated[str | None, Setting("apache", Trait.LOCAL_PATH)] = None

    # The certificate's private key, as a PEM file on the control machine. The key must have no passphrase. Used if
    # `https` is "files".
    https_key: Annotated[str | None, Setting("apache", Trait.LOCAL_PATH)] = None

    # The number of seconds for which browsers must use only HTTPS (Strict-Transport-Security). Used if `https` is
    # "acme" or "files". None: the header is not sent.
    https_hsts: Annotated[Annotated[int, accept_number(0, 10**9)] | None, Setting("apache")] = None

    # The addresses and networks of proxies that terminate TLS in front of the site. These proxies send the visitor's
    # address in the X-Forwarded-For header. Access rules, logs and PHP then use that address.
    trusted_proxies: Annotated[Sequence[types.Network], Setting("apache hosts drupal", risk=Risk.OUTAGE)] = []

    # True: the proxies in trusted_proxies forward TCP connections without terminating TLS, and send the visitor's
    # address with the PROXY protocol. X-Forwarded headers from these proxies are then ignored. All other clients
    # connect without the PROXY protocol.
    proxy_protocol: Annotated[bool, Setting("apache hosts drupal", Trait.HARMFUL_WHEN_SET, Risk.OUTAGE)] = False

    # True: the proxies in trusted_proxies also use the PROXY protocol when they request the health URL (see
    # active_port). Used only if proxy_protocol is True.
    proxy_protocol_checks: Annotated[bool, Setting("apache", Trait.HARMFUL_WHEN_SET, Risk.OUTAGE)] = False

    # The server that relays the site's mail and the alerts. Example: "mail.example.org" or "mail.example.org:587".
    # Ports 465 and 587 require TLS with a valid certificate. None: mail waits for up to five days, and the status
    # reports it.
    site_mail_relay: Annotated[types.MailRelay | None, Setting("apache watch", Trait.DESTINATION, Risk.ALERTS)] = None

    # False: the site does not need mail. Nothing is then queued or reported.
    site_mail: Annotated[bool, Setting("apache", Trait.INHERITED, Risk.ALERTS)] = True

    # The user name for logging in to the mail server (site_mail_relay). Write the password into
    # secrets/site_mail_password. The password is sent only over TLS with a valid certificate. None: send mail without
    # logging in.
    site_mail_user: Annotated[str | None, Setting("apache watch", risk=Risk.ALERTS)] = None

    # The sender address of outgoing mail. None: use site_mail_user if it is a mail address, and otherwise
    # site_admin_mail.
    site_mail_from: Annotated[types.MailAddress | None, Setting("apache watch", Trait.SHARED)] = None

    # A file on the control machine with your own Apache directives for the site. Use it, for example, to add redirects,
    # password protection or a second application. None: no extra directives.
    apache_rules: Annotated[str | None, Setting("apache", Trait.INHERITED, file="files/apache-rules{}.conf")] = None

    # The port on which each node checks its own web server. Apache serves server-status and a health page there, on
    # 127.0.0.1 only.
    health_port: Annotated[types.Port, Setting("apache firewall metrics vip programs")] = 8081

    # Settings for php.ini. Your entries add to or override the defaults. To remove a default entry, set it to None.
    php_settings: Annotated[types.PhpSettings, Setting("apache", Trait.INHERITED | Trait.FREE_FORM)] = {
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
    cluster_packages: Annotated[types.Packages, Setting("cluster packages")] = [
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
    corosync_token: Annotated[
        Annotated[int, accept_number(100, 600_000)] | None, Setting("cluster vip programs")
    ] = None

    # The number of milliseconds added to corosync_token for each node beyond the second. None: use 650 with the
    # failover profile "document", and 0 with the other profiles.
    corosync_token_coefficient: Annotated[
        Annotated[int, accept_number(0, 60_000)] | None, Setting("cluster vip programs")
    ] = None

    # The cipher that encrypts Corosync's traffic. The how-to uses no encryption.
    corosync_crypto_cipher: Annotated[Literal["none", "aes128", "aes192", "aes256"], Setting("cluster")] = "aes256"

    # The hash that authenticates Corosync's traffic. The how-to uses no authentication.
    corosync_crypto_hash: Annotated[
        Literal["none", "md5", "sha1", "sha256", "sha384", "sha512"], Setting("cluster")
    ] = "sha256"

    # Corosync's UDP port (mcastport in the how-to).
    corosync_port: Annotated[types.Port, Setting("cluster firewall vip network")] = 5405

    # The fence agent to use for each node, with its parameters. A fence agent is the program that switches off an
    # unresponsive node (docs/fencing.md). If this setting is empty, there is no fencing, as in the how-to, and a
    # deploy's summary warns about the risk.
    fencing: Annotated[
        types.FenceDevices,
        Setting(
            "fencing cluster watch vip programs",
            Trait.SECRET | Trait.DESTINATION | Trait.HARDWARE | Trait.FREE_FORM,
            Risk.FENCING,
        ),
    ] = {}

    # The nodes that fence themselves with a watchdog (diskless SBD). Example: ["web1", "web2", "web3"]. If such a node
    # is cut off from the cluster, its watchdog reboots it. If a node also has a fence device, SBD is used when that
    # device fails. SBD does not work in containers.
    sbd_nodes: Annotated[
        Sequence[types.HostName], Setting("fencing cluster watch vip programs", Trait.HARDWARE, Risk.FENCING)
    ] = []

    # The number of seconds after which the watchdog reboots a node that is cut off (see sbd_nodes). The other nodes
    # wait twice as long before they take over.
    sbd_timeout: Annotated[int, accept_number(5, 30), Setting("fencing cluster")] = 5

    # True: enable fencing with devices that you have configured in Pacemaker yourself. A deploy does not change these
    # devices.
    stonith_enabled: Annotated[bool, Setting("cluster watch vip programs", Trait.HARDWARE, Risk.FENCING)] = False

    # --- §2.3.3-2.3.4 Pacemaker resources -----------------------------------------------------------------------------

    # The interval at which Pacemaker checks the virtual IP. None: use "5s" with the failover profile "fast", and "20s"
    # with the other profiles.
    vip_monitor_interval: Annotated[types.Duration | None, Setting("vip")] = None

    # The interval at which Pacemaker checks Apache. None: use "5s" with the failover profile "fast", and "10s" with the
    # other profiles.
    apache_monitor_interval: Annotated[types.Duration | None, Setting("vip")] = None

    # The timeouts for starting, stopping and monitoring Apache. The stop timeout is long because Apache lets requests
    # finish before it stops. One slow download could exceed Pacemaker's default of 20 s, and Pacemaker would then treat
    # the stop as failed. Without fencing, a failed stop blocks the resource permanently.
    apache_timeouts: Annotated[types.Timeouts, Setting("vip")] = {"start": "60s", "stop": "90s", "monitor": "20s"}

    # The timeouts for starting, stopping and monitoring the virtual IP.
    vip_timeouts: Annotated[types.Timeouts, Setting("vip")] = {"start": "20s", "stop": "90s", "monitor": "20s"}

    # Pacemaker's defaults for all resources. By default, a resource stays on its current node. After three failures on
    # one node, the resource is banned from that node. Pacemaker forgets failures after a minute, which lifts the ban
    # without a manual cleanup.
    resource_defaults: Annotated[types.Options, Setting("vip")] = {
        "resource-stickiness": "100",
        "migration-threshold": "3",
        "failure-timeout": "60s",
    }

    # Pacemaker's cluster properties.
    cluster_properties: Annotated[types.Options, Setting("cluster fencing vip")] = {
        "no-quorum-policy": "stop",
        # Count a failed start like any other failure, instead of banning the node until a manual cleanup.
        "start-failure-is-fatal": "false",
        "cluster-recheck-interval": "60s",
    }

    # --- §2.4 GlusterFS -----------------------------------------------------------------------------------------------

    # The Debian packages for GlusterFS.
    gluster_packages: Annotated[
        types.Packages, Setting("gluster packages")
    ] = ["glusterfs-server", "glusterfs-client", "attr", "e2fsprogs"]

    # The name of the GlusterFS volume, which holds the files that the nodes share.
    gluster_volume: Annotated[types.Identifier, Setting("gluster backups watch vip programs", Trait.IDENTITY)] = "fs_ha"

    # The brick, which is the directory in which each node stores its copy of the shared files.
    gluster_brick: Annotated[
        types.FolderPath, Setting("gluster drupal backups watch vip programs", Trait.IDENTITY)
    ] = "/gluster"

    # The volume's options. They add to or override the Gluster timeouts in failovers.
    gluster_options: Annotated[types.Options, Setting("gluster", Trait.FREE_FORM)] = {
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
    gluster_tls: Annotated[bool, Setting("gluster watch")] = True

    # The options for mounting the volume at the document root.
    gluster_mount_options: Annotated[types.MountOptions, Setting("gluster")] = "defaults,_netdev"
