"""Install Drupal, or the application that the app setting names (§2.5 of the how-to).

Sets up the database, the release, the settings files and the site. Cron runs on the active node. Each of
further_sites goes through the same steps.
"""

from webha.apache.tier import list_deployed_caches, require_site_services
from webha.deployment import run as deployment
from webha.machine import operations as machine
from webha.programs.values import build_program_files
from webha.run import context
from webha.secrets.credentials import get_or_create_secret
from webha.site import deploy_plan, installation, preflight, settings_files
from webha.site import operations as releases
from webha.site.changed_code import repair_code
from webha.site.writable_folders import writable_folders
from webha.steps import object_cache, proxy, site_setup, site_update
from webha_node.site.apps import DRUPAL

if context.is_cluster_node():
    nodes = deployment.start_step("drupal")
    names = context.list_run_names()
    deployed_caches = list_deployed_caches()

    for data in context.iterate_sites(context.get_run().restored_site):
        site, app, step = data.site, data.site.app, data.site.name_step(data.site.app.title)
        password = context.call_or_abort(get_or_create_secret, site.get_secret_name("drupal_db_password"))

        require_site_services(data)
        preflight.require_no_conflicting_data(data)
        first_release = deploy_plan.plan_first_release(data)

        site_setup.register_site(step, data)

        # §2.5.2.1: create the database and its user, and grant the privileges.
        installation.database(
            name=f"{step}: database and user",
            **site.storage,
            password=password,
            _if=context.is_first_node,
        )

        site_setup.limit_database_account(step, data)

        # §2.5.2.2: download the release and unpack it.
        releases.unpack_release(
            name=f"{step}: release unpacked",
            wanted=first_release.to_unpack,
            where=site,
            first=True,
            php_version=site.php_version,
            php_settings=tuple(data.php_settings),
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

        # §2.5.2.2: instead of chown -R www-data, the code stays root's, and the site owns only these folders.
        site_setup.create_writable_folders(step, data)
        site_setup.install_scripts(step, data)

        # §2.5.2.2: run the installer, which the how-to does in a browser.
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

        site_setup.separate_from_other_sites(step, data)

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

        object_cache.connect_site(step, data, names, is_deployed=site.name in deployed_caches)

        # Only now do the settings and the object cache fit, so only now may other nodes render pages.
        proxy.share_rendering(step, data)

        site_update.report_code_files(step, data)

        installation.revoke_old_passwords(
            name=f"{step}: old database password revoked",
            **site.storage,
            password=password,
            _if=context.is_first_node,
        )

        site_setup.schedule_cron(step, data)
