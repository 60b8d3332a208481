"""Settings for the site, its backups and OpenStack.

After editing this file, regenerate group_data/all.py and docs/data.md: python -m tests.data_reference
"""

from collections.abc import Sequence
from os import environ
from typing import Annotated, Literal

from webha.settings import types
from webha.settings.validators import accept_number


class SiteSettings:
    """Defaults and types of the settings for the site, its backups and OpenStack."""

    # fmt: off
    # --- §2.5 Drupal --------------------------------------------------------------------------------------------------

    # The mount point of the volume. The default is the how-to's.
    drupal_root: types.FolderPath = "/var/www/html/drupal"

    # A release archive, as a file on the control machine or a URL. None: the newest supported release that runs on the
    # node's PHP.
    drupal_archive: str | None = environ.get("WEBHA_DRUPAL_ARCHIVE")

    # The checksum of the release in drupal_archive or drupal_version, as "sha512:…" or "sha256:…". Required for a URL.
    drupal_checksum: types.Checksum | None = None

    # A specific release to install instead of the newest, such as "11.4.7".
    drupal_version: types.Version | None = None

    # True: install drupal_version even if drupal.org marks it as insecure.
    drupal_insecure: bool = False

    # The URL of drupal.org's list of releases. None: do not query it.
    drupal_feed: types.HttpsUrl | None = "https://updates.drupal.org/release-history/drupal/current"

    # The releases to use if that list is unavailable. For each of Debian "13" and "12", give an archive, its checksum,
    # and the date on which it was the newest release, such as "2026-12-01". None: without the list, a new site is
    # refused until drupal_archive names a release.
    drupal_releases: types.FallbackReleases | None = None

    # The application: "drupal", "wordpress", "bedrock", or "php" for your own code.
    app: types.Application = "drupal"

    # Your own site, to deploy instead of a plain release: a git URL, or a folder or an archive on the control machine.
    # A Drupal project must include vendor/, or create it in site_build.
    site_source: str | None = None

    # The branch, tag or commit of the git repository in site_source. None: its default branch.
    site_ref: types.GitReference | None = None

    # The subfolder of that repository or folder that holds the site, such as "sites/shop". None: all of it.
    site_folder: types.Subfolder | None = None

    # A shell command that builds a clean checkout of that repository, such as "composer install --no-dev".
    site_build: str | None = None

    # The commands that change the database in an update, such as ["drush config:import"]. They run while the site is
    # closed, and are rolled back with the update.
    site_database_commands: Sequence[types.CommandLine] = []

    # The commands that run after an update, such as ["wp cache flush"].
    site_after_commands: Sequence[types.CommandLine] = []

    # True: dump the database before each update that may change data, because plugins migrate their tables when they
    # load. False: dump it only before database updates and site_database_commands, which is quicker on a large site.
    site_update_dump: bool = True

    # The pages that must still work after an update, such as ["/checkout/"]. If one of them, the front page or the
    # login page breaks, the update is undone.
    site_check_paths: Sequence[types.UrlPath] = []

    # True, as in a new folder: the active node asks wordpress.org or drupal.org for updates four times a day. The
    # status lists them, and an insecure version sends an alert. See docs/updates.md.
    update_checks: bool = False

    # The server from which the control machine gets WordPress, and with which it compares the updates from a node.
    wordpress_downloads: types.HttpsUrl = "https://downloads.wordpress.org"

    # WordPress's zip file on the control machine, for a site_source that has only wp-content. None: download it.
    wordpress_archive: str | None = None

    # wp-cli for a site that has none of its own: a URL, or a file on the control machine.
    wp_cli_phar: str = "https://github.com/wp-cli/wp-cli/releases/download/v2.12.0/wp-cli-2.12.0.phar"

    # Its checksum: "sha256:…" or "sha512:…".
    wp_cli_checksum: types.Checksum = "sha256:ce34ddd838f7351d6759068d09793f26755463b4a4610a5a5c0a97b68220d85c"

    # The location of the site's code. "local": on each node's disk. "volume": on the shared volume, as in the how-to.
    # None: "local" for a new site, while an existing one keeps its location. Run webha update to move the code.
    site_code: Literal["volume", "local"] | None = None

    # Further folders that the site may write to, such as {"wp-content/exports": "private"}. "public": served and backed
    # up. "private": only backed up. "cache": only served. "backups": neither. Yours are merged over WordPress's
    # well-known folders, and a value of None removes one.
    writable_folders: types.WritableFolders = {}

    # The number of older releases to keep for a rollback.
    site_keep: Annotated[int, accept_number(0, 100)] = 2

    # False: skip the installation, so that you can install the site in the browser or import one. Unless site_source is
    # set, the web installer is then open to everyone until this is True again.
    drupal_install: bool = True

    # Drupal's installation profile.
    drupal_profile: types.ProfileName = "standard"

    # The language of a new site, such as "es" for Drupal or "es_ES" for WordPress. None: English.
    site_language: types.Language | None = None

    # The site's title.
    drupal_site_name: str = "Servidor Web HA"

    # The administrator's user name. The password is in secrets/drupal_admin_password.
    drupal_admin: str = "admin"

    # The mail address of the administrator and of the site.
    drupal_admin_mail: types.MailAddress = "admin@example.org"

    # The name of the site's database.
    drupal_db: types.SqlName = "drupal"

    # The site's database user, at localhost.
    drupal_db_user: types.SqlName = "drupal"

    # Additional host names that Drupal accepts, as regular expressions. It always accepts server_name,
    # server_aliases, the virtual and floating IPs, and the nodes' names and addresses.
    drupal_trusted_hosts: Sequence[types.HostPattern] = []

    # The minutes between two cron runs. Cron runs on the active node. None: 1 for a new WordPress and 15 for the other
    # applications, while an existing site keeps its value.
    drupal_cron_minutes: Annotated[int, accept_number(1, 1440)] | None = None

    # --- Several sites ------------------------------------------------------------------------------------------------

    # More sites and staging copies by name, each with settings like those of the first site, "main". See
    # docs/several-sites.md. Unless this is None, each site runs under its own Unix account.
    further_sites: types.FurtherSites | None = None

    # With further_sites: the ID of the site's Unix user and group. None: one from 50000 to 59999 that follows from the
    # site's name.
    site_uid: Annotated[int, accept_number(100, 60000)] | None = None

    # --- Restore points -----------------------------------------------------------------------------------------------

    # The location of the restore points: a directory that all nodes share at this path (NFS, for example), another
    # machine over SSH ("sftp://user@host//path"), or S3 ("s3:https://host/bucket"). None: no backups are made.
    backup_target: types.BackupTarget | None = None

    # The public SSH host key of an SFTP target, such as "ssh-ed25519 AAAA…".
    backup_host_key: types.HostKey | None = None

    # True: the password in secrets/backup_second_password also opens the restore points, so that you can store it in a
    # second safe place.
    backup_second_password: bool = False

    # The time of the daily backup, which runs on a node other than the active one.
    backup_at: types.TimeOfDay = "03:15"

    # The day and time of the weekly test restore of the newest restore point.
    backup_drill_at: types.TimeOfWeek = "Sun 05:15"

    # The number of restore points to keep, in addition to all from the last two days.
    backup_keep: types.Retention = {"daily": 7, "weekly": 5, "monthly": 12}

    # The age in hours at which the status reports the newest restore point as too old.
    backup_max_age: Annotated[int, accept_number(1, 100_000)] = 48

    # With galera_binlog: the minutes between two backups of the binary logs.
    backup_log_minutes: Annotated[int, accept_number(1, 30)] = 5

    # The upload limit for backups, in KiB per second; 0 means no limit.
    backup_limit: Annotated[int, accept_number(0, 10**9)] = 0

    # The Debian packages for backups.
    backup_packages: types.Packages = ["restic", "rsync"]

    # --- §2.3.3 OpenStack ---------------------------------------------------------------------------------------------

    # The name of a cloud in clouds.yaml, or "envvars" to use the OS_* environment variables. None: the run skips the
    # OpenStack step and says so.
    openstack_cloud: str | None = None

    # A floating IP of the OpenStack project. None, as in a new folder: allocate one. The default is the how-to's.
    floating_ip: types.FloatingAddress = "172.22.206.1"

    # True: take over the floating IP even if it is attached elsewhere.
    floating_ip_takeover: bool = False

    # The name or ID of the nodes' network. None: the network that contains the nodes' addresses.
    openstack_network: str | None = None

    # The name or ID of the external network. None: use the only one that exists.
    openstack_external_network: str | None = None

    # The name of a security group to create for the nodes. None: do not create one.
    openstack_security_group: str | None = None
