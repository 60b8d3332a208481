"""Erase the whole cluster, or some of its layers, from the machines.

The layers are cloud, vip, metrics, backup, drupal, gluster, cluster, apache, galera, network, firewall and hosts.

Options:
    --data confirm=CLUSTER      the cluster's name, to confirm that data is erased (required)
    --data layer=LAYER,LAYER    the layers to erase; by default all
    --data before=False         do not save the sites as restore points first

See docs/maintenance.md.
"""

from functools import partial

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.apache.tier import list_site_accounts
from webha.backup import local_points
from webha.cloud import operations as cloud
from webha.cloud.decisions import build_desired_cloud
from webha.deployment import run as deployment
from webha.hosts import operations as hosts
from webha.layers import lists
from webha.machine import operations as machine
from webha.reset import decisions as reset
from webha.reset import operations
from webha.reset.facts import ErasableLayers
from webha.reset.teardown import Teardown
from webha.run import context, deploy_lock, summary, survey
from webha.run.refusal import refuse_run
from webha_node.system.sites import FIRST_SITE
from webha_node.upkeep.packages import GALERA_SCRIPTS_PACKAGE

context.validate_settings()
data = context.get_settings()
plan = reset.plan_reset(data.layer, data.confirm, data.cluster_name)
if plan.refusal:
    raise PyinfraError(plan.refusal)

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()
    packages_by_layer = lists.get_removable_packages(data)
    packages_by_layer["galera"] += (GALERA_SCRIPTS_PACKAGE,)  # a deploy installs it if MariaDB needs it

    survey.run_preflight_check(
        partial(
            reset.find_foreign_data_problems,
            layers=plan.layers,
            database=data.site.database,
            volume=data.gluster_volume,
            cluster_name=data.cluster_name,
            brick=data.gluster_brick,
            root=data.volume_mount,
        ),
        ErasableLayers(),
        brick=data.gluster_brick,
        **data.site.storage,
    )

    site_names = list_site_accounts()
    if problem := reset.find_several_sites_problem(plan.layers, [*data.by_site, *site_names]):
        raise PyinfraError(problem)

    if data.before:
        layer_states = survey.query_all_nodes(ErasableLayers(), brick=data.gluster_brick, **data.site.storage)
        if reset.erases_site_data(layer_states, plan.layers, data.site.database):
            if data.repository is None:
                refuse_run(f"backups is False, so nothing can be saved first. {local_points.SKIP_HINT}")

            is_erased = data.has_local_repository and bool({"drupal", "gluster"} & set(plan.layers))
            local_points.save_before_reset(
                name="Reset: save the sites first",
                sites=[site for site in data.sites if site.name == FIRST_SITE or site.name in site_names],
                nodes=[node.name for node in nodes],
                erased_repository=data.repository if is_erased else None,
                _if=context.is_first_node,
            )

    for layer in host.loop(plan.layers):  # type: ignore[no-untyped-call]
        Teardown(layer, plan.layers, [node.name for node in nodes], data, site_names).run()

    # Remove all packages in one call, because apt examines every installed package each time it runs.
    layers_with_packages = [layer for layer in plan.layers if layer in packages_by_layer]
    if layers_with_packages:
        operations.remove_part(
            name=f"Reset {', '.join(layers_with_packages)}: packages",
            part=lists.build_package_cleanup_part(context.get_debian_release(), layers_with_packages),
            packages=sorted(
                {
                    name
                    for layer in layers_with_packages
                    for name in reset.find_removable_packages(packages_by_layer, layer, plan.layers)
                }
            ),
        )

    if "galera" in plan.layers:
        # If MariaDB stays installed because other software needs it, its databases stay too.
        operations.erase_databases(name="Reset galera: databases", database=data.site.database)

    if {"vip", "gluster", "cluster", "galera"} & set(plan.layers):
        # This also removes the archive of the node programs, unless a remaining unit runs one of them.
        machine.remove_obsolete_programs(
            name=f"Reset {plan.layers[-1]}: leftover programs of any version",
            known=lists.list_managed_paths(context.get_debian_release()),
        )

    if "hosts" in plan.layers:
        hosts.node_entries(name="Reset hosts: node names", nodes=nodes, present=False)

    if plan.is_full_reset:
        deployment.remove_record_on_success()
        deploy_lock.remove_journal_on_success()

    summary.add_result_note("The secrets in secrets/ are kept; remove that folder to have new ones made.")

# This comes last, because the nodes may need the security group to reach each other.
if "cloud" in plan.layers:
    if data.openstack_cloud is None:
        summary.add_final_note("openstack_cloud is None: nothing is looked for in OpenStack.")
    else:
        context.require_control_host()
        cloud.remove_cloud_resources(
            name="Reset cloud: our objects in OpenStack",
            cloud_name=data.openstack_cloud,
            wanted=build_desired_cloud(data, context.load_inventory_nodes()),
        )
