"""Update the site to another release on all nodes, and run that release's database updates.

The release is the one in the setting site_source, drupal_archive or drupal_version, or else the newest. A git branch is
fetched first. If the update fails or breaks a page, it is rolled back. See docs/deploy-code.md.

Options:
    --data site=NAME            the site; needed with several live sites
    --data downgrade=True       accept older versions of the core, plugins, modules or themes
    --data force=True           keep the volume's sites/ or wp-config.local.php, although the code changes them
    --data discard=True         discard what was changed in a staging site's wp-admin and not promoted
    --data check_pages=False    keep the release even if a page that worked before now fails
    --data revert=NAME,NAME     confirm going back to settings that another folder has replaced
"""

from webha.apache.tier import require_deployed_php
from webha.deployment import run as deployment
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import preflight, update_commands
from webha.site.changed_code import repair_code
from webha.site.deploy_plan import plan_update
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_step("update")
    data = context.get_site_settings()
    step = data.site.name_step("Site")
    names = context.list_run_names()

    preflight.require_same_application(data)
    require_deployed_php(data)

    site_update.install_programs_and_update_script(step, data, nodes)

    if context.is_first_node():
        desired_release = plan_update(data)
        commands = update_commands.read_update_commands(data)

        site_update.unpack_and_activate(
            step, data, names, desired_release, commands, title="release active on all nodes"
        )

        site_update.run_after_commands_and_prune(step, data, names, commands)

        site_update.report_code_files(step, data)

    repair_code(name=f"{step}: each node's code matches the release", root=data.site.root)
