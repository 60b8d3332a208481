"""Install Drupal, or the application that the app setting names (§2.5 of the how-to).

Sets up the database, the release, the settings files and the site. Cron runs on the active node. Each of
further_sites goes through the same steps.
"""

from webha.apache.fpm import create_state_folders
from webha.apache.site_files import render_site_description
from webha.apache.site_services import local_release
from webha.apache.tier import list_deployed_caches
from webha.deployment import run as deployment
from webha.galera import operations as galera
from webha.machine import operations as machine
from webha.object_cache.manifest import build_cache_part
from webha.object_cache.operations import cache_connection
from webha.programs.values import build_program_files
from webha.proxy.files import render_check_page
from webha.proxy.rendering import shared_rendering
from webha.reset.operations import remove_part
from webha.run import context
from webha.secrets.credentials import get_or_create_secret
from webha.site import deploy_plan, fences, installation, preflight, settings_files
from webha.site import operations as releases
from webha.site.changed_code import repair_code
from webha.site.cron import choose_cron_minutes
from webha.site.manifest import CRON_SERVICE, CRON_TIMER, HEALTH_ACCOUNT, TWIG_CACHE, build_cron_part
from webha.site.writable_folders import writable_folders
from webha_node.protocol import CheckUpdates
from webha_node.site.apps import DRUPAL

if context.is_cluster_node():
    nodes = deployment.start_step("drupal")
    names = [node.name for node in nodes]
    deployed_caches = list_deployed_caches()

    for data in context.iterate_sites(context.get_run_plan().restored_site):
        site, app, step = data.site, data.site.app, data.site.name_step(data.site.app.title)
        password = context.call_or_abort(get_or_create_secret, site.get_secret_name("drupal_db_password"))

        preflight.require_no_conflicting_data(data)
        first_release = deploy_plan.plan_first_release(data)

        if site.further_name:
            fences.further_site_folder(name=f"{step}: folder on the volume", root=site.root, _if=context.is_first_node)

            machine.managed_files(name=f"{step}: known to the programs", files=[render_site_description(data)])
        else:
            galera.account(name=f"{step}: health page's database account", **HEALTH_ACCOUNT, _if=context.is_first_node)

        installation.database(
            name=f"{step}: database and user",
            **site.storage,
            password=password,
            _if=context.is_first_node,
        )

        releases.unpack_release(
            name=f"{step}: release unpacked",
            wanted=first_release.to_unpack,
            where=site,
            first=True,
            _if=context.is_first_node,
        )

        releases.activate_first_release(
            name=f"{step}: release active on the first node",
            wanted=first_release.to_unpack,
            nodes=names,
            where=site,
            named=first_release.named,
            version=site.release.version if app is DRUPAL else None,
            wait=False,  # the other nodes unpack the release while the installer runs
            _if=context.is_first_node,
        )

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

        machine.managed_files(
            name=f"{step}: scripts and cron",
            files=settings_files.render_app_scripts(
                app,
                site.root,
                data.active_address,
                choose_cron_minutes(data),
                site.url,
                account=site.account,
                update_check=CheckUpdates(site.release.feed or "", site=site.further_name)
                if data.has_update_checks
                else None,
            ),
        )

        if app is DRUPAL and not data.has_site_accounts:
            installation.template_cache(name=f"{step}: local template cache", path=TWIG_CACHE)

        installation.site(
            name=f"{step}: site settings and installation",
            **deploy_plan.build_installation_arguments(data, nodes, password),
            confirm=preflight.get_missing_confirmation(data),
            _if=context.is_first_node,
        )

        releases.sync_release(
            name=f"{step}: release active on all nodes",
            wanted=first_release.to_unpack,
            nodes=names,
            root=site.root,
            _if=context.is_first_node,
        )

        if site.further_name:
            local_release(name=f"{step}: code on each node's disk", root=site.root)
        elif data.has_site_accounts:
            fences.fence_first_site(
                name=f"{step}: closed to other sites", root=site.root, app=app.name, _if=context.is_first_node
            )

        machine.managed_files(
            name=f"{step}: programs on the nodes",
            files=[*build_program_files(nodes), settings_files.build_password_file(password, site.root)],
        )

        repair_code(name=f"{step}: each node's code matches the release", root=site.root)

        writable_folders(
            name=f"{step}: extensions' writable folders",
            folders=site.writable_folders,
            app=app.name,
            root=site.root,
            nodes=names,
            _if=context.is_first_node,
        )

        if app.program and (data.object_cache or site.name in deployed_caches):
            cache_connection(
                name=f"{step}: caches in {'the object cache' if data.object_cache else 'the database'}",
                where=site,
                app=app.name,
                nodes=names,
                present=data.object_cache,
                _if=context.is_first_node,
            )

        if site.name in deployed_caches and not data.object_cache:
            remove_part(name=f"{step}: object cache removed", part=build_cache_part(site.name))

        # Only now do the settings and the object cache fit, so only now may other nodes render pages.
        if data.render_on_all_nodes:
            shared_rendering(
                name=f"{step}: pages on all nodes",
                site=site.name,
                settings=f"{site.root}/{app.settings}",
                check_page=render_check_page(data),
            )

        releases.report_code_files(
            name=f"{step}: scripts and settings among the code",
            app=app.name,
            root=site.root,
            brick=data.site_brick,
            _if=context.is_first_node,
        )

        installation.revoke_old_passwords(
            name=f"{step}: old database password revoked",
            **site.storage,
            password=password,
            _if=context.is_first_node,
        )

        if site.staging_of:
            remove_part(name=f"{step}: no cron", part=build_cron_part(site.name))
        else:
            machine.unit(
                name=f"{step}: cron timer", unit=site.get_path(CRON_TIMER), starts=(site.get_path(CRON_SERVICE),)
            )
