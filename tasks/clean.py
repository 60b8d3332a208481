"""Shut an intruder out of a hacked site.

It ends the site's processes and scheduled jobs, empties its sessions and compiled code, and replaces its salts and
database password. Visitors get 503 meanwhile. It lists what you must check yourself, and deletes no upload.

Options:
    --data site=NAME          the site; needed with several live sites
    --data confirm=CLUSTER    the cluster's name, to confirm that everybody is logged out and the salts change
    --data closed=True        keep the site closed until you run this again without this option

See docs/hacked-site.md.
"""

from webha.cluster.catch_up import lift_bans
from webha.deployment import run as deployment
from webha.machine import operations as machine
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import cleaning, deploy_plan, installation, preflight, settings_files

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()
    site, step, names = data.site, data.site.name_step("Clean"), context.list_run_names()

    preflight.require_same_application(data)
    plan = cleaning.plan_cleaning(data)
    deployment.replace_secrets(plan.secrets)
    password = plan.password
    settings = deploy_plan.build_installation_arguments(data, nodes, password)
    settings["install"] = False

    install_programs(step, nodes)

    cleaning.stop_site(
        name=f"{step}: closed, processes and jobs ended", where=site, nodes=names, _if=context.is_first_node
    )

    cleaning.empty_sessions(
        name=f"{step}: sessions and caches emptied", where=site, nodes=names, _if=context.is_first_node
    )

    # The application has just run to rebuild its caches. Nothing that it started may see the new secrets.
    cleaning.stop_site(name=f"{step}: processes ended again", where=site, nodes=names, _if=context.is_first_node)

    installation.database(
        name=f"{step}: new database password", **site.storage, password=password, _if=context.is_first_node
    )

    installation.site(
        name=f"{step}: settings with new salts",
        **settings,
        _if=context.is_first_node,
    )

    machine.managed_files(
        name=f"{step}: password for webha sql", files=[settings_files.build_password_file(password, site.root)]
    )

    cleaning.save_new_secrets(name=f"{step}: new values in secrets/", where=site, _if=context.is_first_node)

    installation.revoke_old_passwords(
        name=f"{step}: old database password revoked", **site.storage, password=password, _if=context.is_first_node
    )

    lift_bans(
        name=f"{step}: nodes that missed the last cleaning may serve",
        is_settled=lambda ban: ban.cleaned_site == site.name and ban.node in names,
        _if=context.is_first_node,
    )

    cleaning.finish_cleaning(
        name=f"{step}: site stays closed" if data.closed else f"{step}: site open",
        where=site,
        nodes=names,
        cluster=data.cluster_name,
        stays_closed=data.closed,
        _if=context.is_first_node,
    )
