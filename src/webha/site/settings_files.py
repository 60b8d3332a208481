"""Render the application's scripts for each node and the site's settings files for the volume."""

from collections.abc import Mapping
from typing import Any

from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR
from webha.machine.operations import File
from webha.site.manifest import (
    CRON_SERVICE,
    CRON_TIMER,
    RESTORING_MARKER,
    TMPFILES,
    TWIG_CACHE,
    get_cron_script_path,
    get_installer_path,
)
from webha.site.state import CLUSTER_SETTINGS_FILE
from webha_node.backup.gate import GATE_LOCK_FILE, INSIDE_LOCK_FILE
from webha_node.site.apps import DRUPAL, WORDPRESS, App, join_docroot_path
from webha_node.site.state_folders import TEMPORARY_DIR
from webha_node.site.tools import DATABASE_PASSWORD_PATH

GATE_PATHS = (str(GATE_LOCK_FILE), str(INSIDE_LOCK_FILE))
_SETTINGS_TEMPLATES = {DRUPAL.name: "drupal/settings.php.j2", WORDPRESS.name: "wordpress/wp-config.php.j2"}


def render_update_script(app: App) -> list[File]:
    """Return the script that updates the database to match the code, if the application has one."""
    return [File(app.program, render.render(f"{app.family}/update.php.j2", core=app.core_dir))] if app.program else []


def render_app_scripts(app: App, root: str, vip: str, minutes: int, url: str) -> list[File]:
    """Return the application's install, update and cron scripts, with the systemd units for cron.

    Cron runs every ``minutes`` minutes, as if ``url`` had been requested. A plain PHP application runs its own
    cron.php.
    """
    own_cron_script = f"{root}/cron.php"
    files = []
    if app.program:
        files += [
            File(get_installer_path(app), render.render(f"{app.family}/install.php.j2", core=app.core_dir)),
            *render_update_script(app),
            File(
                get_cron_script_path(app),
                render.render(f"{app.family}/cron.php.j2", root=root, url=url, core=app.core_dir),
            ),
        ]
    if app is DRUPAL:
        files.append(File(TMPFILES, render.render("drupal/tmpfiles.conf.j2", twig_cache=TWIG_CACHE)))
    service = render.render(
        "drupal/webha-cron.service.j2",
        vip=vip,
        title=app.title,
        temporary=f"{root}/{TEMPORARY_DIR}",
        script=get_cron_script_path(app) if app.program else own_cron_script,
        needs=f"{root}/index.php" if app.program else own_cron_script,
    )
    timer = render.render("drupal/webha-cron.timer.j2", minutes=minutes, title=app.title)
    return [*files, File(f"{UNIT_DIR}/{CRON_SERVICE}", service), File(f"{UNIT_DIR}/{CRON_TIMER}", timer)]


def build_password_file(password: str) -> File:
    """Return the file from which ``webha sql`` reads the password of the site's database account."""
    return File(str(DATABASE_PASSWORD_PATH), f"# {MANAGED_HEADER} (tasks/drupal.py).\n{password}\n", mode="600")


def render_site_settings(app: App, root: str, variables: Mapping[str, Any], closed: bool = False) -> File:
    """Return the site's settings file.

    With ``closed``, return the variant that answers every request with 503 during the installation.
    """
    template = _SETTINGS_TEMPLATES.get(app.family, "php/webha.php.j2")
    return _build_secret_file(
        f"{root}/{app.settings}",
        render.render(template, app=app.name, closed=closed, restoring=RESTORING_MARKER, gates=GATE_PATHS, **variables),
    )


def render_cluster_settings(app: App, root: str, variables: Mapping[str, Any]) -> File | None:
    """Return the file for a foreign settings.php to include, or None if the application is not Drupal."""
    if app is not DRUPAL:
        return None
    folder = app.settings.rpartition("/")[0]
    text = render.render("drupal/settings.webha.php.j2", restoring=RESTORING_MARKER, gates=GATE_PATHS, **variables)
    return _build_secret_file(f"{root}/{join_docroot_path(folder, CLUSTER_SETTINGS_FILE)}", text)


def render_optional_files(app: App, root: str) -> tuple[File, ...]:
    """Return the optional files that Drupal looks up on every request.

    On the volume, a lookup costs less if the file exists (docs/decisions/0005-docroot.md).
    """
    if app is not DRUPAL:
        return ()
    folder = app.settings.rpartition("/")[0]
    return (
        File(f"{root}/{app.shared}/sites.php", render.render("drupal/sites.php.j2")),
        _build_secret_file(
            f"{root}/{join_docroot_path(folder, 'settings.local.php')}", render.render("drupal/settings.local.php.j2")
        ),
    )


def _build_secret_file(path: str, text: str) -> File:
    return File(path, text, mode="440", owner="root:www-data")
