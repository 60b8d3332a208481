"""Install Drupal, or the application that the app setting names (§2.5 of the how-to).

Sets up the database, the release, the settings files and the site. Cron runs on the active node.
"""

from webha.apache.fpm import create_state_folders
from webha.galera import operations as galera
from webha.machine import operations as machine
from webha.programs.values import build_program_files
from webha.run import context
from webha.secrets.credentials import get_or_create_secret
from webha.site import deploy_plan, installation, preflight, settings_files
from webha.site import operations as releases
from webha.site.changed_code import repair_code
from webha.site.cron import choose_cron_minutes
from webha.site.manifest import CRON_SERVICE, CRON_TIMER, HEALTH_ACCOUNT, TWIG_CACHE
from webha.site.writable_folders import writable_folders
from webha_node.site.apps import DRUPAL

if context.is_cluster_node():
    nodes = context.start_run()
    names = [node.name for node in nodes]
    data = context.get_settings()
    site, app = data.site, data.site.app
    password = context.call_or_abort(get_or_create_secret, "drupal_db_password")

    preflight.require_no_conflicting_data(data)
    first_release = deploy_plan.plan_first_release(data)

    galera.account(name=f"{app.title}: health page's database account", **HEALTH_ACCOUNT, _if=context.is_first_node)

    installation.database(
        name=f"{app.title}: database and user",
        **site.storage,
        password=password,
        _if=context.is_first_node,
    )

    releases.unpack_release(
        name=f"{app.title}: release unpacked",
        wanted=first_release.to_unpack,
        where=site,
        first=True,
        _if=context.is_first_node,
    )

    releases.activate_first_release(
        name=f"{app.title}: release active on the first node",
        wanted=first_release.to_unpack,
        nodes=names,
        where=site,
        named=first_release.named,
        version=site.release.version if app is DRUPAL else None,
        wait=False,  # the other nodes unpack the release while the installer runs
        _if=context.is_first_node,
    )

    installation.writable_directories(
        name=f"{app.title}: writable folders",
        paths=tuple(f"{site.root}/{folder}" for folder in app.writable),
        _if=context.is_first_node,
    )

    create_state_folders(
        name=f"{app.title}: folders for sessions and temporary files", root=site.root, _if=context.is_first_node
    )

    machine.managed_files(
        name=f"{app.title}: scripts and cron",
        files=settings_files.render_app_scripts(
            app,
            site.root,
            data.active_address,
            choose_cron_minutes(data),
            site.url,
        ),
    )

    if app is DRUPAL:
        installation.template_cache(name=f"{app.title}: local template cache", path=TWIG_CACHE)

    installation.site(
        name=f"{app.title}: site settings and installation",
        **deploy_plan.build_installation_arguments(data, nodes, password),
        confirm=preflight.get_missing_confirmation(data),
        _if=context.is_first_node,
    )

    releases.sync_release(
        name=f"{app.title}: release active on all nodes",
        wanted=first_release.to_unpack,
        nodes=names,
        _if=context.is_first_node,
    )

    machine.managed_files(
        name=f"{app.title}: programs on the nodes",
        files=[*build_program_files(nodes), settings_files.build_password_file(password)],
    )

    repair_code(name=f"{app.title}: each node's code matches the release", root=site.root)

    writable_folders(
        name=f"{app.title}: extensions' writable folders",
        folders=site.writable_folders,
        app=app.name,
        root=site.root,
        nodes=names,
        _if=context.is_first_node,
    )

    releases.report_code_files(
        name=f"{app.title}: scripts and settings among the code",
        app=app.name,
        root=site.root,
        brick=data.gluster_brick,
        _if=context.is_first_node,
    )

    installation.revoke_old_passwords(
        name=f"{app.title}: old database password revoked",
        **site.storage,
        password=password,
        _if=context.is_first_node,
    )

    machine.unit(name=f"{app.title}: cron timer", unit=CRON_TIMER, starts=(CRON_SERVICE,))
