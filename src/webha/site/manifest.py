"""Files and units that the application task installs on every node.

The site itself is stored on the volume and in the database.
"""

from dataclasses import replace
from typing import Any

from webha.gluster.manifest import DOCROOT_MOUNT, KEEPER_SERVICE
from webha.ground.manifest import PROGRAM_DIR, SCRATCH_DIR, UPLOAD_DIR, Component
from webha_node.backup import opened_point
from webha_node.backup.gate import GATE_LOCK_FILE, INSIDE_LOCK_FILE
from webha_node.site import mode
from webha_node.site.application import RESTORE_PID_FILE
from webha_node.site.apps import APPS, App
from webha_node.site.cleaning import processes
from webha_node.site.code_repair import SET_ASIDE_DIR
from webha_node.site.compression import COMPRESSION_UNIT
from webha_node.site.fetch import FETCH_UNIT
from webha_node.site.layout import LOCAL_RELEASES_DIR
from webha_node.site.local_releases import PROGRESS_FILE
from webha_node.site.model import DESCRIPTION_FILE
from webha_node.site.tools import DATABASE_PASSWORD_PATH, WP_CLI_DIR
from webha_node.site.transfer.mirror import DIGEST_DIR
from webha_node.site.updates.script import get_script_path
from webha_node.site.web_server import SERVED_RELEASE_FILE
from webha_node.site_copy import posts
from webha_node.system import sites
from webha_node.system.progress import COMMAND_PROGRESS_FILE, SERVICE_PROGRESS_FILE
from webha_node.system.sites import CONFIG_DIR, add_label
from webha_node.upkeep.drain import DRAIN_PID_FILE

CRON_SERVICE, CRON_TIMER = sites.CRON_SERVICE, "webha-cron.timer"
MAIL_SERVICE, MAIL_TIMER = "webha-mail.service", "webha-mail.timer"
TWIG_CACHE = processes.TEMPLATE_CACHE
RESTORING_MARKER = str(RESTORE_PID_FILE)  # exists while this node restores a database
GATE_PATHS = (str(GATE_LOCK_FILE), str(INSIDE_LOCK_FILE))
LOCK_FILES = ("/run/webha-release.lock", "/run/webha-install.lock")  # held by work that outlives a killed run
HEALTH_ACCOUNT: dict[str, Any] = {"account_name": "www-data", "grants": "USAGE"}  # MariaDB account of the health page


def get_installer_path(app: App) -> str:
    """Return the path of the script that installs the application."""
    return f"{PROGRAM_DIR}/{app.family}-install.php"


def get_cron_script_path(app: App) -> str:
    """Return the path of the script that runs the application's cron once."""
    return f"{PROGRAM_DIR}/{app.family}-cron.php"


# The scripts of all applications, because the cluster may have run a different one before.
APP_SCRIPT_PATHS = (
    posts.SCRIPT,
    *(
        path
        for app in APPS.values()
        if app.program and not app.variant_of
        for path in (get_installer_path(app), get_cron_script_path(app), get_script_path(app), app.program)
    ),
)
SCRIPTS = Component(
    "cron and scripts",
    files=(
        *APP_SCRIPT_PATHS,
        str(opened_point.LOCAL_DIR),
        TWIG_CACHE,
        RESTORING_MARKER,
        *LOCK_FILES,
        str(DATABASE_PASSWORD_PATH),
        WP_CLI_DIR,
        str(processes.KEPT_DIR),
        str(DIGEST_DIR),
        UPLOAD_DIR,
    ),
    units=(CRON_TIMER, MAIL_TIMER),
    companions=(CRON_SERVICE, MAIL_SERVICE),
    stop=f"rm -f {UPLOAD_DIR}; "
    f"find {SCRATCH_DIR}/ -maxdepth 1 -name 'webha-upload.*' -type d -user root -exec rm -rf {{}} + || :",
)
# As long as the mount's service runs, it copies releases to the node's disk. They are therefore removed together.
MOUNT_WITH_LOCAL_RELEASES = replace(
    DOCROOT_MOUNT,
    files=(
        *DOCROOT_MOUNT.files,
        *map(str, (LOCAL_RELEASES_DIR, mode.LOCAL_DIR, SET_ASIDE_DIR, SERVED_RELEASE_FILE, PROGRESS_FILE)),
        str(DRAIN_PID_FILE),
        *map(str, (COMMAND_PROGRESS_FILE, SERVICE_PROGRESS_FILE)),
    ),
    stop=f"{DOCROOT_MOUNT.stop}; systemctl stop {FETCH_UNIT} {COMPRESSION_UNIT} 2>/dev/null || :",
)


def build_cron_part(name: str) -> Component:
    """Return the units of a further site's cron and mail queue."""
    timers = (add_label(CRON_TIMER, name), add_label(MAIL_TIMER, name))
    services = (add_label(CRON_SERVICE, name), add_label(MAIL_SERVICE, name))
    stop = f"systemctl stop {' '.join(services)} 2>/dev/null || :"
    return Component(f"cron of the site {name}", units=timers, companions=services, stop=stop)


def build_scripts_part(name: str) -> Component:
    """Return a further site's scripts and its copy of the code on a node's disk, which the volume has too."""
    paths = (*APP_SCRIPT_PATHS, DATABASE_PASSWORD_PATH, RESTORING_MARKER, SERVED_RELEASE_FILE, LOCAL_RELEASES_DIR)
    description = f"{CONFIG_DIR}/{name}/{DESCRIPTION_FILE}"
    return Component(
        f"scripts and code of the site {name}",
        files=(
            description,
            *(add_label(str(path), name) for path in paths),
            *(f"{mode.LOCAL_DIR}/{name}.{kind}" for kind in ("json", "quiet")),
        ),
        # These fetch the code again for as long as they know the site. Their timer starts them again.
        stop=f"rm -f {description}; systemctl stop {KEEPER_SERVICE} {FETCH_UNIT} {COMPRESSION_UNIT} 2>/dev/null || :",
    )


def get_notices_files(site: str) -> tuple[str, str]:
    """Return the paths of the script that shows the cluster's notices, and of its service file for Drupal."""
    return f"{CONFIG_DIR}/{site}/notices.php", f"{CONFIG_DIR}/{site}/notices.services.yml"
