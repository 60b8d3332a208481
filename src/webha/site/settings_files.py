"""Render the application's scripts for each node and the site's settings files for the volume."""

from collections.abc import Mapping
from typing import Any

from webha.ground import render
from webha.ground.manifest import UNITS
from webha.machine.operations import File
from webha.site.manifest import CRON_SERVICE, CRON_TIMER, RESTORING, TMPFILES, TWIG_CACHE, cron, installer
from webha.site.state import VALUES
from webha_node.backup.gate import GATE, INSIDE
from webha_node.site.apps import DRUPAL, WORDPRESS, App, inner
from webha_node.site.state_folders import TEMPORARY

GATES = (str(GATE), str(INSIDE))
_SETTINGS = {DRUPAL.name: "drupal/settings.php.j2", WORDPRESS.name: "wordpress/wp-config.php.j2"}


def updater(app: App) -> list[File]:
    """Return the script that updates the database to match the code, if the application has one."""
    return [File(app.program, render.render(f"{app.name}/update.php.j2"))] if app.program else []


def site_url(server_name: str, https: str) -> str:
    """Return the site's public URL, which uses https only if visitors can trust the certificate."""
    return f"{'https' if https == 'files' else 'http'}://{server_name}/"


def programs(app: App, root: str, vip: str, minutes: int, url: str) -> list[File]:
    """Return the application's install, update and cron scripts, with the systemd units for cron.

    Cron runs every ``minutes`` minutes, as if ``url`` had been requested. A plain PHP application runs its own
    cron.php.
    """
    own_cron_script = f"{root}/cron.php"
    files = []
    if app.program:
        files += [
            File(installer(app), render.render(f"{app.name}/install.php.j2")),
            *updater(app),
            File(cron(app), render.render(f"{app.name}/cron.php.j2", root=root, url=url)),
        ]
    if app is DRUPAL:
        files.append(File(TMPFILES, render.render("drupal/tmpfiles.conf.j2", twig_cache=TWIG_CACHE)))
    service = render.render(
        "drupal/webha-cron.service.j2",
        vip=vip,
        title=app.title,
        temporary=f"{root}/{TEMPORARY}",
        script=cron(app) if app.program else own_cron_script,
        needs=f"{root}/index.php" if app.program else own_cron_script,
    )
    timer = render.render("drupal/webha-cron.timer.j2", minutes=minutes, title=app.title)
    return [*files, File(f"{UNITS}/{CRON_SERVICE}", service), File(f"{UNITS}/{CRON_TIMER}", timer)]


def settings(app: App, root: str, variables: Mapping[str, Any], closed: bool = False) -> File:
    """Return the site's settings file.

    With ``closed``, return the variant that answers every request with 503 during the installation.
    """
    template = _SETTINGS.get(app.name, "php/webha.php.j2")
    return _secret(
        f"{root}/{app.settings}", render.render(template, closed=closed, restoring=RESTORING, gates=GATES, **variables)
    )


def values(app: App, root: str, variables: Mapping[str, Any]) -> File | None:
    """Return the file for a foreign settings.php to include, or None if the application is not Drupal."""
    if app is not DRUPAL:
        return None
    folder = app.settings.rpartition("/")[0]
    text = render.render("drupal/settings.webha.php.j2", restoring=RESTORING, gates=GATES, **variables)
    return _secret(f"{root}/{inner(folder, VALUES)}", text)


def looked_for(app: App, root: str) -> tuple[File, ...]:
    """Return the optional files that Drupal looks up on every request.

    On the volume, a lookup costs less if the file exists (docs/decisions/0005-docroot.md).
    """
    if app is not DRUPAL:
        return ()
    folder = app.settings.rpartition("/")[0]
    return (
        File(f"{root}/{app.shared}/sites.php", render.render("drupal/sites.php.j2")),
        _secret(f"{root}/{inner(folder, 'settings.local.php')}", render.render("drupal/settings.local.php.j2")),
    )


def _secret(path: str, text: str) -> File:
    return File(path, text, mode="440", owner="root:www-data")
