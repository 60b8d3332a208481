"""Files and units that the application task installs on every node.

The site itself is stored on the volume and in the database.
"""

from typing import Any

from webha.ground.manifest import LIBRARY, Part
from webha_node.site.application import ABSENT
from webha_node.site.apps import APPS, App

CRON_SERVICE, CRON_TIMER = "webha-cron.service", "webha-cron.timer"
TMPFILES, TWIG_CACHE = "/etc/tmpfiles.d/webha-drupal.conf", "/var/cache/webha-twig"
RESTORING = str(ABSENT)  # exists while this node restores a database
LOCKS = ("/run/webha-release.lock", "/run/webha-install.lock")  # held by work that outlives a killed run
HEALTH_ACCOUNT: dict[str, Any] = {"account_name": "www-data", "grants": "USAGE"}  # MariaDB account of the health page


def installer(app: App) -> str:
    """Return the path of the script that installs the application."""
    return f"{LIBRARY}/{app.name}-install.php"


def cron(app: App) -> str:
    """Return the path of the script that runs the application's cron once."""
    return f"{LIBRARY}/{app.name}-cron.php"


# The scripts of all applications, because the cluster may have run a different one before.
PROGRAMS = tuple(path for app in APPS.values() if app.program for path in (installer(app), cron(app), app.program))
SCRIPTS = Part(
    "cron and scripts",
    files=(TMPFILES, *PROGRAMS, TWIG_CACHE, RESTORING, *LOCKS),
    units=(CRON_TIMER,),
    companions=(CRON_SERVICE,),
)
PARTS = (SCRIPTS,)
