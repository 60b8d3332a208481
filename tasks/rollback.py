"""Roll the site's code back to an earlier release.

If the update ran the site's database commands, or migrations of Drupal or WordPress's core, the database is rolled back
too. A WordPress plugin's own migrations are not.

Options:
    --data site=NAME          the site; needed with several live sites
    --data release=NAME       the release to activate; by default the previous one
    --data confirm=CLUSTER    the cluster's name, to confirm that the database is rolled back

See docs/deploy-code.md.
"""

from webha.deployment import run as deployment
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import operations, preflight
from webha.site.changed_code import repair_code
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()
    step = data.site.name_step("Site")

    preflight.require_same_application(data)

    if not context.get_run().keeps_programs:
        site_update.install_programs_and_update_script(step, data, nodes)

    operations.rollback(
        name=f"{step}: previous release active on all nodes",
        release=data.release,
        nodes=context.list_run_names(),
        where=data.site,
        confirmed=data.confirm == data.cluster_name,
        dumps_database=data.site_update_dump,
        _if=context.is_first_node,
    )

    repair_code(name=f"{step}: each node's code matches the release", root=data.site.root)
