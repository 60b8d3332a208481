"""Render the application's scripts for each node and the site's settings files for the volume."""

from base64 import b64encode
from collections.abc import Mapping
from typing import Any

from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, build_program_command
from webha.machine.operations import File
from webha.settings.configured_site import ConfiguredSite
from webha.site.manifest import (
    CRON_SERVICE,
    CRON_TIMER,
    GATE_PATHS,
    MAIL_SERVICE,
    MAIL_TIMER,
    RESTORING_MARKER,
    get_cron_script_path,
    get_installer_path,
    get_notices_files,
)
from webha.site.state import CLUSTER_SETTINGS_FILE
from webha_node.protocol import CheckUpdates
from webha_node.site import page_store
from webha_node.site.apps import DRUPAL, WORDPRESS, App, join_docroot_path
from webha_node.site.closure import get_local_marker
from webha_node.site.layout import RELEASE_MARKER_FILE
from webha_node.site.mode import MODE_FILE, get_quiet_marker
from webha_node.site.state_folders import CRON_FAILURES_FILE, REPLACEMENT_MARKER, TEMPORARY_DIR
from webha_node.site.tools import DATABASE_PASSWORD_PATH
from webha_node.site.updates import report, script
from webha_node.site_copy import posts
from webha_node.system.sites import add_label, get_site_name, get_site_path
from webha_node.upkeep.drain import DRAIN_PID_FILE
from webha_node.web import sandbox
from webha_node.web.account import Account

# Such a salt takes precedence over those in the owner's settings files, even if a restore brings them back.
OVERRIDING_SALT_PREFIX = "override-"
_SETTINGS_TEMPLATES = {DRUPAL.name: "drupal/settings.php.j2", WORDPRESS.name: "wordpress/wp-config.php.j2"}


def render_update_script(app: App, root: str = "") -> list[File]:
    """Return the script that updates the database to match the code, if the application has one."""
    if not app.program:
        return []
    return [File(get_site_path(app.program, root), render.render(f"{app.family}/update.php.j2", core=app.core_dir))]


def render_app_scripts(
    app: App,
    root: str,
    vip: str,
    minutes: int | None,
    url: str,
    *,
    update_check: CheckUpdates | None = None,
    is_quiet: bool = False,
) -> list[File]:
    """Return the application's install, update and cron scripts, with the systemd units for cron.

    Cron runs every ``minutes`` minutes, as if ``url`` had been requested; None leaves its units out. A plain PHP
    application runs its own cron.php. The same unit sends the request ``update_check`` when that is due.
    """
    cron_script = get_site_path(get_cron_script_path(app), root) if app.program else f"{root}/cron.php"
    files = []
    if app.program:
        installer = render.render(f"{app.family}/install.php.j2", core=app.core_dir)
        publishers = render.render(f"{app.family}/publishers.php.j2", core=app.core_dir, prefix=script.RESULT_PREFIX)
        files += [
            File(get_site_path(script.get_script_path(app), root), publishers),
            File(get_site_path(get_installer_path(app), root), installer),
            *render_update_script(app, root),
            File(cron_script, render.render(f"{app.family}/cron.php.j2", root=root, url=url, core=app.core_dir)),
        ]
    if app.family == WORDPRESS.name:
        text = render.render("wordpress/posts.php.j2", core=app.core_dir, prefix=script.RESULT_PREFIX)
        files.append(File(get_site_path(posts.SCRIPT, root), text))
    if minutes is None:
        return files
    account = Account(get_site_name(root))
    service = render.render(
        "drupal/webha-cron.service.j2",
        vip=vip,
        title=app.title,
        update_check=update_check and _build_update_check(root, update_check),
        temporary=f"{root}/{TEMPORARY_DIR}",
        script=cron_script,
        folder=cron_script.rpartition("/")[0],
        needs=f"{root}/index.php" if app.program else cron_script,
        run_as=" ".join(account.switch_user),
        account=account,
        sandbox=sandbox,
        is_quiet=is_quiet,
        quiet_marker=get_quiet_marker(root),
        failures=f"{root}/{CRON_FAILURES_FILE}",
        draining=DRAIN_PID_FILE,
        closed=get_local_marker(root),
        restoring=get_site_path(RESTORING_MARKER, root),
        replacing=f"{root}/{REPLACEMENT_MARKER}",
    )
    timer = render.render("drupal/webha-cron.timer.j2", minutes=minutes, title=app.title)
    units = {CRON_SERVICE: service, CRON_TIMER: timer}
    return [*files, *(File(f"{UNIT_DIR}/{get_site_path(unit, root)}", text) for unit, text in units.items())]


def render_mail_units(site: ConfiguredSite, sendmail: str) -> list[File]:
    """Return the units with which the active node sends the site's waiting mail."""
    run_as = " ".join(site.account.switch_user)
    variables = {"vip": site.vip, "run_as": run_as, "account": site.account, "sandbox": sandbox, "sendmail": sendmail}
    return [
        File(f"{UNIT_DIR}/{site.get_path(MAIL_SERVICE)}", render.render("drupal/webha-mail.service.j2", **variables)),
        File(f"{UNIT_DIR}/{site.get_path(MAIL_TIMER)}", render.render("drupal/webha-mail.timer.j2")),
    ]


def _build_update_check(root: str, request: CheckUpdates) -> str:
    """Return the shell command that checks for updates, unless this release has a recent report.

    A report from before the site went live does not count, because it may be about an empty database.
    """
    stored = f"{root}/{report.REPORT_FILE}"
    recent = f"! [ {root}/{MODE_FILE} -nt {stored} ] && "
    recent += f"find {stored} -mmin -{report.INTERVAL_MINUTES} -newer {root}/{RELEASE_MARKER_FILE}"
    encoded = b64encode(request.encode().encode()).decode()  # systemd and the shell would interpret a URL's characters
    return f"{recent} 2>/dev/null | grep -q . || echo {encoded} | base64 -d | {build_program_command(request.program)}"


def build_password_file(password: str, root: str = "") -> File:
    """Return the file from which ``webha sql`` reads the password of the site's database account."""
    path = get_site_path(str(DATABASE_PASSWORD_PATH), root)
    return File(path, f"# {MANAGED_HEADER} (tasks/drupal.py).\n{password}\n", mode="600")


def render_site_settings(app: App, root: str, variables: Mapping[str, Any], closed: bool = False) -> File:
    """Return the site's settings file.

    With ``closed``, return the variant that answers every request with 503 during the installation.
    """
    template = _SETTINGS_TEMPLATES.get(app.family, "php/webha.php.j2")
    text = render.render(template, app=app.name, closed=closed, **_complete_variables(variables, root))
    return _build_secret_file(f"{root}/{app.settings}", text, root)


def render_cluster_settings(app: App, root: str, variables: Mapping[str, Any]) -> File | None:
    """Return the file for a foreign settings.php to include, or None if the application is not Drupal."""
    if app is not DRUPAL:
        return None
    folder = app.settings.rpartition("/")[0]
    text = render.render("drupal/settings.webha.php.j2", **_complete_variables(variables, root))
    return _build_secret_file(f"{root}/{join_docroot_path(folder, CLUSTER_SETTINGS_FILE)}", text, root)


def render_optional_files(app: App, root: str) -> tuple[File, ...]:
    """Return the optional files that Drupal looks up on every request.

    On the volume, a lookup costs less if the file exists (docs/decisions/0005-docroot.md).
    """
    if app is not DRUPAL:
        return ()
    local_settings = f"{root}/{join_docroot_path(app.settings.rpartition('/')[0], 'settings.local.php')}"
    return (
        File(f"{root}/{app.shared}/sites.php", render.render("drupal/sites.php.j2")),
        _build_secret_file(local_settings, render.render("drupal/settings.local.php.j2"), root),
    )


def _complete_variables(variables: Mapping[str, Any], root: str) -> dict[str, Any]:
    gates = [add_label(path, get_site_name(root)) for path in GATE_PATHS]
    notices_script, notices_services = get_notices_files(get_site_name(root))
    return {
        "notices_script": notices_script,
        "notices_services": notices_services,
        "restoring": get_site_path(RESTORING_MARKER, root),
        "replacing": f"{root}/{REPLACEMENT_MARKER}",
        "gates": gates,
        "page_store": str(add_label(page_store.FOLDER, get_site_name(root))),
        "is_staging": False,
        "is_editable": False,
        "editable_hosts": (),
        "is_quiet": False,
        "quiet_marker": str(get_quiet_marker(root)),
        "site_label": "",
        "cache_socket": None,
        "overrides_salts": str(variables.get("hash_salt")).startswith(OVERRIDING_SALT_PREFIX),
        **variables,
    }


def _build_secret_file(path: str, text: str, root: str) -> File:
    return File(path, text, mode="440", owner=f"root:{Account(get_site_name(root)).user}")
