"""The parts of tasks/drupal.py that differ between the first site, a further site and a staging site.

``step`` begins the names of their operations.
"""

from webha.apache.fpm import create_state_folders
from webha.apache.manifest import SENDMAIL_PATH, get_site_file
from webha.apache.site_files import render_site_description
from webha.apache.site_services import local_release
from webha.galera import operations as galera
from webha.machine import operations as machine
from webha.machine.resources import NodeResources
from webha.machine.site_limits import choose_site_limits
from webha.machine.sizing import choose_sizes
from webha.reset.operations import remove_part
from webha.run import context, survey
from webha.settings.schema import Settings
from webha.site import fences, installation, modes, settings_files
from webha.site.account_limits import account_limits
from webha.site.manifest import (
    CRON_SERVICE,
    CRON_TIMER,
    HEALTH_ACCOUNT,
    MAIL_SERVICE,
    MAIL_TIMER,
    build_cron_part,
)
from webha_node.protocol import CheckUpdates


def register_site(step: str, data: Settings) -> None:
    """Add the operations that make a further site known to the nodes, or create the health page's account."""
    site = data.site

    if site.further_name:
        fences.further_site_folder(name=f"{step}: folder on the volume", root=site.root, _if=context.is_first_node)

        machine.managed_files(name=f"{step}: known to the programs", files=[render_site_description(data)])
    else:
        galera.account(name=f"{step}: health page's database account", **HEALTH_ACCOUNT, _if=context.is_first_node)


def limit_database_account(step: str, data: Settings) -> None:
    """Add the operation that gives a site its share of the connections. The largest node decides."""
    machines = filter(None, survey.query_all_nodes(NodeResources()).values())
    limits = [
        choose_site_limits(data, context.call_or_abort(choose_sizes, node, context.get_settings())) for node in machines
    ]

    account_limits(
        name=f"{step}: share of the database connections",
        database=data.site.database,
        user=data.site.user,
        connections=max((limit.database_connections for limit in limits), default=0),
        _if=context.is_first_node,
    )


def create_writable_folders(step: str, data: Settings) -> None:
    """Add the operations that create the folders for uploads, sessions and temporary files on the volume."""
    site, app = data.site, data.site.app

    installation.writable_directories(
        name=f"{step}: writable folders",
        paths=tuple(f"{site.root}/{folder}" for folder in app.writable),
        owner=site.account.user,
        _if=context.is_first_node,
    )

    create_state_folders(
        name=f"{step}: folders for sessions and temporary files",
        root=site.root,
        owner=site.account.user,
        _if=context.is_first_node,
    )


def install_scripts(step: str, data: Settings) -> None:
    """Add the operations that install the application's scripts and cron units."""
    site, app = data.site, data.site.app
    update_check = None
    if data.has_update_checks:
        update_check = CheckUpdates(site.release.feed or "", site=site.further_name)

    machine.managed_files(
        name=f"{step}: scripts and cron",
        files=settings_files.render_app_scripts(
            app,
            site.root,
            data.active_address,
            None if site.staging_of else site.cron_minutes,
            site.url,
            update_check=update_check,
            is_quiet=site.is_quiet,
        ),
    )


def separate_from_other_sites(step: str, data: Settings) -> None:
    """Add the operation that gives a further site its own code on each node, or closes the first site's folder."""
    site, app = data.site, data.site.app

    if site.further_name:
        local_release(name=f"{step}: code on each node's disk", root=site.root)
    else:
        fences.fence_first_site(
            name=f"{step}: closed to other sites", root=site.root, app=app.name, _if=context.is_first_node
        )


def schedule_cron(step: str, data: Settings) -> None:
    """Add the operations that start the site's cron and its mail queue. A staging site has neither."""
    site = data.site

    modes.site_mode(
        name=f"{step}: quiet or live",
        event=modes.Event.DEPLOY,
        where=site,
        nodes=context.list_run_names(),
        _if=context.is_first_node,
    )

    if site.staging_of:
        remove_part(name=f"{step}: no cron", part=build_cron_part(site.name))
    else:
        machine.unit(name=f"{step}: cron timer", unit=site.get_path(CRON_TIMER), starts=(site.get_path(CRON_SERVICE),))

        sendmail = get_site_file(SENDMAIL_PATH, site.account)
        machine.managed_files(name=f"{step}: mail queue", files=settings_files.render_mail_units(site, sendmail))

        machine.unit(name=f"{step}: mail timer", unit=site.get_path(MAIL_TIMER), starts=(site.get_path(MAIL_SERVICE),))
