"""Settings for the site, its backups and OpenStack.

After editing this file, regenerate group_data/all.py and docs/data.md: python -m tests.data_reference
"""

from collections.abc import Sequence
from os import environ
from typing import Annotated, Literal

from webha.settings import types
from webha.settings.declaration import Risk, Setting, Trait
from webha.settings.validators import accept_number


class StagingSettings:
    """The settings that only an entry of ``further_sites`` can have."""

    staging_of: Annotated[
        types.SiteName | None,
        Setting("apache drupal backups watch", Trait.PER_SITE | Trait.HARMFUL_WHEN_SET, Risk.OUTAGE),
    ] = None
    staging_allow: Annotated[Sequence[types.Destination], Setting("apache", Trait.PER_SITE)] = ()
    staging_editable: Annotated[bool, Setting("apache drupal", Trait.PER_SITE)] = False


class SiteSettings:
    """Defaults and types of the settings for the site, its backups and OpenStack."""

    # fmt: off
    # --- §2.5 Drupal --------------------------------------------------------------------------------------------------

    # The mount point of the shared volume.
    site_mount_point: Annotated[
        types.FolderPath,
        Setting("drupal apache gluster backups watch vip programs", Trait.IDENTITY),
    ] = "/var/www/html/drupal"

    # A Drupal release archive, as a file on the control machine or a URL. None: install the newest supported release
    # that runs on the node's PHP.
    drupal_archive: Annotated[
        str | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE | Trait.LOCAL_PATH)
    ] = environ.get("WEBHA_DRUPAL_ARCHIVE")

    # The checksum of the release that you select with drupal_archive or drupal_version. The format is "sha512:…" or
    # "sha256:…". Required if drupal_archive is a URL.
    site_checksum: Annotated[
        types.Checksum | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE)
    ] = None

    # A specific Drupal release (such as "11.4.7") to install instead of the newest.
    drupal_version: Annotated[types.Version | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE)] = None

    # True: install drupal_version even if drupal.org marks it as insecure.
    drupal_insecure: Annotated[bool, Setting("drupal", Trait.INHERITED | Trait.SOURCE)] = False

    # The URL of drupal.org's list of releases. None: do not query it.
    drupal_feed: Annotated[
        types.HttpsUrl | None, Setting("drupal", Trait.LOCAL)
    ] = "https://updates.drupal.org/release-history/drupal/current"

    # The Drupal releases to install if drupal_feed is unavailable. Give a dictionary with one entry for each Debian
    # version ("12" and "13"). Each entry lists a release archive, its checksum, and a date such as "2026-12-01". The
    # date records when the release was known to be up to date. None: if drupal_feed is unavailable, the deploy refuses
    # to install a new site until you set drupal_archive.
    drupal_releases: Annotated[types.FallbackReleases | None, Setting("drupal", Trait.LOCAL)] = None

    # The application: "drupal", "wordpress", "bedrock", or "php" for your own code.
    app: Annotated[
        types.Application, Setting("apache packages drupal watch", Trait.INHERITED | Trait.IDENTITY)
    ] = "drupal"

    # Your site's own code, which is deployed instead of a stock release. Give a git URL, or the path of a folder or
    # archive on the control machine. A Drupal project must include vendor/, unless the site_build command creates that
    # folder.
    site_source: Annotated[
        str | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE | Trait.LOCAL_PATH | Trait.SECRET)
    ] = None

    # The branch, tag or commit of the git repository in site_source. None: use the repository's default branch.
    site_ref: Annotated[
        types.GitReference | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE, requires="site_source")
    ] = None

    # The site's subfolder within site_source, such as "sites/shop". Used if site_source is a git repository or a
    # folder. None: use the whole repository or folder.
    site_folder: Annotated[
        types.Subfolder | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE, requires="site_source")
    ] = None

    # The site's build command, such as "composer install --no-dev". This shell command runs in a clean checkout of the
    # git repository in site_source.
    site_build: Annotated[str | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE | Trait.COMMAND)] = None

    # List the commands that change the database during an update. Example: ["drush config:import"]. These commands run
    # while the site is closed to visitors. If the update is rolled back, their changes are rolled back too.
    site_database_commands: Annotated[
        Sequence[types.CommandLine], Setting("drupal", Trait.INHERITED | Trait.SOURCE | Trait.COMMAND)
    ] = []

    # List the commands to run after an update. Example: ["wp cache flush"].
    site_after_commands: Annotated[
        Sequence[types.CommandLine], Setting("drupal", Trait.INHERITED | Trait.SOURCE | Trait.COMMAND)
    ] = []

    # True: dump the database before each update that may change data. This includes every update that changes a PHP
    # file, because a plugin may migrate its tables as soon as its new code loads. False: dump the database only if the
    # update runs site_database_commands or the application's own schema migrations. False is quicker on a large site.
    site_update_dump: Annotated[bool, Setting("drupal", Trait.INHERITED)] = True

    # List the pages that must still work after an update. Example: ["/shop/"]. The front page, the login page and
    # a few pages that these link to are always checked too. If an update breaks a page, the update is rolled back.
    site_check_paths: Annotated[Sequence[types.UrlPath], Setting("apache drupal", Trait.INHERITED | Trait.SOURCE)] = []

    # True: the active node checks wordpress.org or drupal.org for updates four times a day. `webha status` lists the
    # updates, and the nodes send an alert if an installed version is insecure. See docs/updates.md.
    update_checks: Annotated[bool, Setting("drupal")] = True

    # The server from which the control machine downloads WordPress. `webha patch` also uses this server to verify the
    # updates that the active node has downloaded.
    wordpress_downloads: Annotated[types.HttpsUrl, Setting("drupal", Trait.SOURCE)] = "https://downloads.wordpress.org"

    # The path of WordPress's zip file on the control machine. Used if site_source contains only the wp-content folder.
    # None: download WordPress.
    wordpress_archive: Annotated[str | None, Setting("drupal", Trait.INHERITED | Trait.SOURCE)] = None

    # The URL of wp-cli, or its path on the control machine. Used if the site does not include wp-cli.
    wp_cli_phar: Annotated[
        str, Setting("drupal", Trait.LOCAL_PATH)
    ] = "https://github.com/wp-cli/wp-cli/releases/download/v2.12.0/wp-cli-2.12.0.phar"

    # The checksum of the file in wp_cli_phar, as "sha256:…" or "sha512:…".
    wp_cli_checksum: Annotated[
        types.Checksum, Setting("drupal", Trait.LOCAL)
    ] = "sha256:ce34ddd838f7351d6759068d09793f26755463b4a4610a5a5c0a97b68220d85c"

    # Additional folders that the site may write to, each with its type. Example: {"wp-content/exports": "private"}. A
    # folder of type "public" is served to visitors and backed up. A folder of type "private" is backed up but not
    # served. A folder of type "cache" is served but not backed up. A folder of type "backups" is neither served nor
    # backed up. Your entries add to or override a built-in list of well-known WordPress folders. To remove a folder
    # from that list, set it to None.
    writable_folders: Annotated[types.WritableFolders, Setting("apache drupal", Trait.INHERITED)] = {}

    # The archives in the site's code that visitors may download, as paths below the web root. A "*" stands for any part
    # of a name. Example: ["downloads/*.zip"]. Other archives in the code answer 403. Archives among the uploads need no
    # entry.
    site_downloads: Annotated[Sequence[types.PathPattern], Setting("apache drupal", Trait.INHERITED)] = []

    # The number of earlier releases of the site's code to keep for a rollback.
    site_keep: Annotated[int, accept_number(0, 100), Setting("drupal", Trait.INHERITED)] = 2

    # False: the deploy does not run the application's installer. You can then import an existing site. Without
    # site_source, you can also install it in the browser, which asks for site_admin and the administrator's password.
    site_install: Annotated[bool, Setting("drupal apache watch vip", Trait.PER_SITE)] = True

    # Drupal's installation profile. From Drupal 11.4 on, "standard" has no content types, so the deploy adds Article
    # and Basic page from Drupal's own recipes. If that fails, Drupal's log has the reason.
    drupal_profile: Annotated[types.ProfileName, Setting("drupal", Trait.PER_SITE)] = "standard"

    # The language of a new site, such as "es" for Drupal or "es_ES" for WordPress. None: English.
    site_language: Annotated[types.Language | None, Setting("drupal", Trait.INHERITED)] = None

    # The title of a new site. None: its server_name.
    site_title: Annotated[str | None, Setting("drupal", Trait.PER_SITE)] = None

    # The administrator's user name. The password is in secrets/drupal_admin_password.
    site_admin: Annotated[str, Setting("drupal", Trait.PER_SITE)] = "admin"

    # The mail address of the administrator and of the site.
    site_admin_mail: Annotated[
        types.MailAddress, Setting("drupal apache watch", Trait.SHARED)
    ] = "admin@example.org"

    # The name of the site's database.
    site_database_name: Annotated[
        types.SqlName, Setting("drupal backups watch programs", Trait.IDENTITY)
    ] = "drupal"

    # The site's database user, at localhost.
    site_database_user: Annotated[
        types.SqlName, Setting("drupal backups watch programs", Trait.IDENTITY)
    ] = "drupal"

    # Additional host names that Drupal accepts, as regular expressions. Drupal always accepts server_name,
    # server_aliases, the virtual and floating IPs, and the nodes' names and addresses.
    site_trusted_hosts: Annotated[
        Sequence[types.HostPattern], Setting("drupal", Trait.PER_SITE, Risk.OUTAGE)
    ] = []

    # The number of minutes between two cron runs. Cron runs on the active node. None: 1 for WordPress, and 15 for any
    # other site.
    site_cron_minutes: Annotated[
        Annotated[int, accept_number(1, 1440)] | None, Setting("drupal", Trait.PER_SITE)
    ] = None

    # True: the site runs no cron, sends no mail and cannot connect to other servers, until you remove this setting. A
    # site is also quiet after its first import, until `webha live`. See docs/moving-in.md.
    site_quiet: Annotated[
        bool, Setting("apache drupal", Trait.PER_SITE | Trait.HARMFUL_WHEN_SET, Risk.OUTAGE)
    ] = False

    # --- Several sites ------------------------------------------------------------------------------------------------

    # Additional sites and staging copies, as a dictionary from each site's name to its settings. An entry contains
    # settings such as server_name and site_source. The site that you configure outside further_sites is named "main".
    # See docs/several-sites.md.
    further_sites: Annotated[
        types.FurtherSites | None, Setting("apache hosts firewall packages drupal backups watch programs", Trait.SECRET)
    ] = None

    # The ID of the site's Unix user and group. None: calculate an ID between 50000 and 59999 from the site's name.
    site_uid: Annotated[
        Annotated[int, accept_number(100, 60000)] | None, Setting("apache firewall", Trait.PER_SITE)
    ] = None

    # --- Restore points -----------------------------------------------------------------------------------------------

    # False: make no restore points, and do not report that there are none.
    backups: Annotated[bool, Setting("backups packages watch programs", risk=Risk.BACKUPS)] = True

    # The location of the restore points (backups). Give a directory, an SFTP server ("sftp://user@host//path"), an S3
    # bucket ("s3:https://host/bucket") or restic's REST server ("rest:https://user@host:8000/path"). If you give a
    # directory, it must be a network share (such as NFS) that every node mounts at the same path. None: keep them on
    # the nodes' own disks, in at most a quarter of the volume. They then do not survive the loss of all machines.
    backup_target: Annotated[
        types.BackupTarget | None, Setting("backups watch", Trait.DESTINATION, Risk.BACKUPS)
    ] = None

    # The SFTP server's public SSH host key, such as "ssh-ed25519 AAAA…".
    backup_host_key: Annotated[types.HostKey | None, Setting("backups", risk=Risk.BACKUPS)] = None

    # The region of the S3 bucket, such as "eu-central-1". None: ask the server, which not every provider or key allows.
    backup_s3_region: Annotated[types.S3Region | None, Setting("backups", risk=Risk.BACKUPS)] = None

    # Where S3 requests name the bucket: "path" for https://host/bucket, or "dns" for https://bucket.host. "auto" uses
    # "dns" for Amazon and Google, and "path" for all others.
    backup_s3_lookup: Annotated[Literal["auto", "path", "dns"], Setting("backups", risk=Risk.BACKUPS)] = "auto"

    # True: the backup target refuses deletions, so the nodes do not try to remove old restore points or binary logs,
    # and backup_keep has no effect. See docs/append-only.md.
    backup_append_only: Annotated[bool, Setting("backups")] = False

    # True: the restore points can also be opened with a second password, which is in secrets/backup_second_password.
    backup_second_password: Annotated[bool, Setting("backups")] = False

    # The time of the daily backup, which runs on a node other than the active one.
    backup_at: Annotated[types.TimeOfDay, Setting("backups")] = "03:15"

    # The day and time of the weekly drill, which is a test restore of the newest restore point.
    backup_drill_at: Annotated[types.TimeOfWeek, Setting("backups")] = "Sun 05:15"

    # The number of daily, weekly and monthly restore points to keep. All restore points from the last two days are also
    # kept.
    backup_keep: Annotated[types.Retention, Setting("backups programs")] = {"daily": 7, "weekly": 5, "monthly": 12}

    # The age in hours at which `webha status` reports the newest restore point as too old.
    backup_max_age: Annotated[int, accept_number(1, 100_000), Setting("backups watch programs")] = 48

    # The number of minutes between two backups of the binary logs. Used only if galera_binlog is True.
    backup_log_minutes: Annotated[int, accept_number(1, 30), Setting("backups")] = 5

    # The upload limit for backups, in KiB per second. A value of 0 means no limit.
    backup_limit: Annotated[int, accept_number(0, 10**9), Setting("backups programs")] = 0

    # The Debian packages for backups.
    backup_packages: Annotated[types.Packages, Setting("backups packages")] = ["restic", "rsync"]

    # --- §2.3.3 OpenStack ---------------------------------------------------------------------------------------------

    # The name of a cloud in clouds.yaml, or "envvars" to use the OS_* environment variables. None: skip the OpenStack
    # step.
    openstack_cloud: Annotated[str | None, Setting("vip", Trait.LOCAL, requires="vip")] = None

    # The OpenStack floating IP to associate with the virtual IP. The default is the address that the how-to uses. None:
    # allocate a floating IP. `webha init` sets this to None.
    floating_ip: Annotated[
        types.FloatingAddress, Setting("vip apache drupal programs", Trait.DESTINATION, Risk.OUTAGE)
    ] = "172.22.206.1"

    # True: take over the floating IP even if it is attached elsewhere.
    floating_ip_takeover: Annotated[bool, Setting("vip", Trait.LOCAL)] = False

    # The name or ID of the nodes' network. None: use the network that contains the nodes' addresses.
    openstack_network: Annotated[str | None, Setting("vip", Trait.LOCAL)] = None

    # The name or ID of the external network. None: use the cloud's external network, provided that there is only one.
    openstack_external_network: Annotated[str | None, Setting("vip", Trait.LOCAL)] = None

    # The name of a security group to create for the nodes. None: do not create a security group.
    openstack_security_group: Annotated[str | None, Setting("vip", Trait.LOCAL)] = None
