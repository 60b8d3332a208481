"""Install Drupal, or the application that the app setting names (§2.5 of the how-to).

Sets up the database, the release, the settings files and the site. Cron runs on the active node.
"""

import json
from typing import Any

from pyinfra.context import host

from webha.apache.fpm import create_state_folders
from webha.firewall.state import parse_networks
from webha.galera import operations as galera
from webha.machine import operations as machine
from webha.programs.values import build_program_files
from webha.run import context, summary, survey
from webha.secrets.credentials import get_or_create_secret
from webha.site import installation, settings_files
from webha.site import operations as releases
from webha.site.changed_code import repair_code
from webha.site.cron import choose_cron_minutes
from webha.site.decisions import build_trusted_host_patterns, describe_exposed_installer, find_data_conflicts
from webha.site.facts import AptCandidate, SiteInstallation
from webha.site.manifest import CRON_SERVICE, CRON_TIMER, HEALTH_ACCOUNT, TWIG_CACHE, get_installer_path
from webha.site.source import download
from webha.site.source.feed import read_release_settings
from webha.site.source.requested import resolve_release
from webha.site.writable_folders import writable_folders
from webha_node.site.apps import DRUPAL
from webha_node.site.model import Site
from webha_node.site.state_folders import TEMPORARY_DIR
from webha_node.system.vip import FLOATING_IP_PATH

if context.is_cluster_node():
    nodes = context.start_run()
    names = [member.name for member in nodes]
    data = context.get_settings()
    root, app = data.site.root, data.site.app
    account: dict[str, Any] = {"root": root, "database": data.site.database, "user": data.site.user}
    location = Site(root, data.active_address, data.site.database, data.site.user)
    password = context.call_or_abort(get_or_create_secret, "drupal_db_password")
    settings = {
        "database": data.site.database,
        "user": data.site.user,
        "password": password,
        "hash_salt": context.call_or_abort(get_or_create_secret, "drupal_hash_salt"),
        "trusted_hosts": build_trusted_host_patterns(data.list_site_hosts(nodes), data.site.trusted_hosts),
        "trusted_proxies": list(map(str, parse_networks(data.http_proxies))),
        "twig_cache": TWIG_CACHE,
        "temporary": f"{root}/{TEMPORARY_DIR}",
        "server_name": data.server_name,
        "certified": data.has_trusted_certificate,
        "floating_ip_file": str(FLOATING_IP_PATH) if data.trusts_allocated_ip else None,
    }

    # If the database was lost but the uploads remain, a new site is installed next to them only after confirmation.
    confirm = None if data.confirm == data.cluster_name or not data.site.install else data.cluster_name

    survey.run_preflight_check(
        lambda sites: find_data_conflicts(sites, root, confirm, app.name),
        SiteInstallation(),
        **account,
    )

    release, first_release = None, None
    if context.is_first_node():
        site_state = host.get_fact(SiteInstallation, **account)
        debian = context.get_debian_release()
        has_code = (site_state is not None and site_state.code == "complete") or context.is_restore_run()
        uses_debian_package = app.package and not data.site.source and not has_code
        release = context.call_or_abort(
            download.choose_release,
            read_release_settings(data, debian),
            debian,
            data.site.release.feed,
            has_code,
            host.get_fact(AptCandidate, package=app.package) if uses_debian_package else None,
        )
        if release is not None and site_state is not None and not has_code:
            first_release = context.call_or_abort(resolve_release, release, data.site.code_location != "volume")

        if warning := describe_exposed_installer(site_state, data.site.is_installer_closed):
            summary.add_final_note(warning)

    galera.account(name=f"{app.title}: health page's database account", **HEALTH_ACCOUNT, _if=context.is_first_node)

    installation.database(
        name=f"{app.title}: database and user",
        **account,
        password=password,
        _if=context.is_first_node,
    )

    releases.unpack_release(
        name=f"{app.title}: release unpacked",
        wanted=first_release,
        where=location,
        first=True,
        _if=context.is_first_node,
    )

    releases.activate_first_release(
        name=f"{app.title}: release active on the first node",
        wanted=first_release,
        nodes=names,
        where=location,
        named=release,
        version=data.site.release.version if app is DRUPAL else None,
        wait=False,  # the other nodes unpack the release while the installer runs
        _if=context.is_first_node,
    )

    installation.writable_directories(
        name=f"{app.title}: writable folders",
        paths=tuple(f"{root}/{folder}" for folder in app.writable),
        _if=context.is_first_node,
    )

    create_state_folders(
        name=f"{app.title}: folders for sessions and temporary files", root=root, _if=context.is_first_node
    )

    machine.managed_files(
        name=f"{app.title}: scripts and cron",
        files=settings_files.render_app_scripts(
            app,
            root,
            data.active_address,
            choose_cron_minutes(data),
            settings_files.build_site_url(data.server_name, data.https),
        ),
    )

    if app is DRUPAL:
        installation.template_cache(name=f"{app.title}: local template cache", path=TWIG_CACHE)

    installation.site(
        name=f"{app.title}: site settings and installation",
        **account,
        settings=settings_files.render_site_settings(app, root, settings),
        closed_settings=settings_files.render_site_settings(app, root, settings, closed=True),
        values=settings_files.render_cluster_settings(app, root, settings),
        looked_for=settings_files.render_optional_files(app, root),
        installer=get_installer_path(app),
        configuration=json.dumps(
            {
                "root": root,
                "host": data.vip or data.server_name,
                "profile": data.site.profile,
                "site_name": data.site.title,
                "mail": data.site.admin_mail,
                "admin": data.site.admin,
                "password": context.call_or_abort(get_or_create_secret, "drupal_admin_password"),
            }
        ),
        install=data.site.install and app.tables,
        confirm=confirm,
        _if=context.is_first_node,
    )

    releases.sync_release(
        name=f"{app.title}: release active on all nodes", wanted=first_release, nodes=names, _if=context.is_first_node
    )

    machine.managed_files(name=f"{app.title}: programs on the nodes", files=build_program_files(nodes))

    repair_code(name=f"{app.title}: each node's code matches the release", root=root)

    writable_folders(
        name=f"{app.title}: extensions' writable folders",
        folders=data.site.writable_folders,
        app=app.name,
        root=root,
        nodes=names,
        _if=context.is_first_node,
    )

    releases.report_code_files(
        name=f"{app.title}: scripts and settings among the code",
        app=app.name,
        root=root,
        brick=data.gluster_brick,
        _if=context.is_first_node,
    )

    installation.revoke_old_passwords(
        name=f"{app.title}: old database password revoked",
        **account,
        password=password,
        _if=context.is_first_node,
    )

    machine.unit(name=f"{app.title}: cron timer", unit=CRON_TIMER, starts=(CRON_SERVICE,))
