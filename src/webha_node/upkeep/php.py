"""Move a node to the PHP version of its new Debian release."""

import re
from pathlib import Path

from webha_node.system.commands import run

ETC = Path("/etc")


def enable_newest_php() -> None:
    """Enable the newest PHP version that has this project's settings, and remove the settings of the older ones.

    Debian's packages leave the old version enabled. A still newer version is the owner's, or was tried for a site.
    """
    versions = sorted(
        (path.name for path in (ETC / "php").glob("*") if re.fullmatch(r"\d+\.\d+", path.name)),
        key=lambda version: [int(part) for part in version.split(".")],
    )
    managed = [version for version in versions if any((ETC / "php" / version).glob("*/conf.d/90-webha.ini"))]
    if managed:
        versions = versions[: versions.index(managed[-1]) + 1]
    if not versions:
        return
    *older, newest = versions
    for version in older:
        run("a2dismod", "-q", "-f", f"php{version}", seconds=60)
        if _get_pools_path(version).exists():  # both versions would listen on the same sockets
            run("systemctl", "-q", "disable", "--now", f"php{version}-fpm.service", seconds=120)
            (ETC / f"systemd/system/php{version}-fpm.service.d/webha.conf").unlink(missing_ok=True)
            _get_pools_path(version).unlink()
        for settings in (ETC / "php" / version).glob("*/conf.d/90-webha.ini"):
            settings.unlink()
    if _get_pools_path(newest).exists():
        # If mod_php is still installed, its new package has enabled itself and the prefork MPM.
        for module in (f"php{newest}", "mpm_prefork"):
            run("a2dismod", "-q", "-f", module, seconds=60)
        run("a2enmod", "-q", "mpm_event", seconds=60)
        run("systemctl", "-q", "enable", f"php{newest}-fpm.service", seconds=60)


def _get_pools_path(version: str) -> Path:
    return ETC / "php" / version / "fpm/pool.d/webha.conf"
