"""Erase the whole cluster, or some of its layers, from the machines.

The layers are cloud, vip, metrics, backup, drupal, gluster, cluster, apache, galera, firewall and hosts.

Options:
    --data confirm=CLUSTER      the cluster's name, to confirm that data is erased (required)
    --data layer=LAYER,LAYER    the layers to erase; by default all

See docs/operations.md.
"""

from functools import partial
from typing import Any

from pyinfra.api.exceptions import PyinfraError

from webha.alerts import manifest as alerts
from webha.apache import manifest as apache
from webha.backup import manifest as backup
from webha.cloud import operations as cloud
from webha.cloud.decisions import build_desired_cloud
from webha.cluster import manifest as cluster
from webha.fencing.manifest import FENCING_RESET_PART
from webha.firewall import manifest as firewall
from webha.firewall.operations import remove_firewall
from webha.galera import manifest as galera
from webha.gluster import manifest as gluster
from webha.gluster.state import get_mount_unit_name
from webha.hosts import operations as hosts
from webha.machine import operations as machine
from webha.machine import packages
from webha.metrics import manifest as metrics
from webha.reset import decisions as reset
from webha.reset import manifest, operations
from webha.reset.facts import ErasableLayers
from webha.run import context, deploy_lock, summary, survey
from webha.site.manifest import HEALTH_ACCOUNT, MOUNT_WITH_LOCAL_RELEASES, SCRIPTS
from webha.vip import manifest as vip
from webha.vip.operations import remove_address

context.validate_settings()
data = context.get_settings()
plan = reset.plan_reset(data.layer, data.confirm, data.cluster_name)
if plan.refusal:
    raise PyinfraError(plan.refusal)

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

if context.is_cluster_node():
    nodes = context.start_run()
    names = [member.name for member in nodes]
    root = data.volume_mount
    storage: dict[str, Any] = {"brick": data.gluster_brick, "root": root}
    site: dict[str, Any] = {"root": root, "database": data.site.database, "user": data.site.user}
    apache_part = apache.build_apache_manifest(context.get_debian_release())
    packages_by_layer = packages.get_packages_by_layer(data)

    survey.run_preflight_check(
        partial(
            reset.find_foreign_data_problems,
            layers=plan.layers,
            database=data.site.database,
            volume=data.gluster_volume,
            cluster_name=data.cluster_name,
            **storage,
        ),
        ErasableLayers(),
        brick=data.gluster_brick,
        **site,
    )

    if "vip" in plan.layers:
        operations.remove_pacemaker_objects(
            name="Reset vip: resources and constraints", ids=vip.CIB_OBJECT_IDS, _if=context.is_first_node
        )

        # This must precede stopping the handover service, which waits until the address has left the node.
        remove_address(name="Reset vip: address removed from all devices", vip=data.active_address)

        operations.remove_part(name=f"Reset vip: {vip.FAILOVER_SERVICES.name}", part=vip.FAILOVER_SERVICES)

        operations.remove_part(name=f"Reset vip: {alerts.WATCH_PART.name}", part=alerts.WATCH_PART)

    if "metrics" in plan.layers:
        operations.remove_database_account(
            name="Reset metrics: exporter's database account", **metrics.EXPORTER_ACCOUNT, _if=context.is_first_node
        )

        operations.remove_part(name=f"Reset metrics: {metrics.METRICS_PART.name}", part=metrics.METRICS_PART)

    if "backup" in plan.layers:
        operations.remove_part(name=f"Reset backup: {backup.RESTORE_POINTS_PART.name}", part=backup.RESTORE_POINTS_PART)

    if "drupal" in plan.layers:
        operations.remove_part(name=f"Reset drupal: {SCRIPTS.name}", part=SCRIPTS)

        operations.remove_database_account(
            name="Reset drupal: health page's database account", **HEALTH_ACCOUNT, _if=context.is_first_node
        )

        operations.erase_site(
            name="Reset drupal: database and volume",
            nodes=names,
            code="gluster" not in plan.layers,  # otherwise the whole volume is erased anyway
            **site,
            _if=context.is_first_node,
        )

    if "gluster" in plan.layers:
        operations.remove_part(name=f"Reset gluster: {gluster.DOCROOT_MOUNT.name}", part=MOUNT_WITH_LOCAL_RELEASES)

        operations.unmount_volume(
            name="Reset gluster: volume unmounted",
            unit=get_mount_unit_name(root),
            volume=data.gluster_volume,
            **storage,
        )

        operations.erase_brick(name="Reset gluster: brick", volume=data.gluster_volume, nodes=names, **storage)

        operations.remove_part(name=f"Reset gluster: {gluster.GLUSTERD.name}", part=gluster.GLUSTERD)

    if "cluster" in plan.layers:
        # Without its password, no device can fence a node that is slow to stop.
        operations.remove_part(name=f"Reset cluster: {FENCING_RESET_PART.name}", part=FENCING_RESET_PART)

        # tasks/cluster.py installs this service, so it is removed with that layer. Resetting only Galera keeps it.
        operations.remove_part(name=f"Reset cluster: {galera.RECOVERY.name}", part=galera.RECOVERY)

        operations.remove_part(name=f"Reset cluster: {cluster.SELF_ISOLATION.name}", part=cluster.SELF_ISOLATION)

        operations.remove_part(name=f"Reset cluster: {cluster.DAEMONS.name}", part=cluster.DAEMONS)

    if "apache" in plan.layers:
        operations.remove_part(name=f"Reset apache: {apache.ACME_PART.name}", part=apache.ACME_PART)

        operations.remove_part(name=f"Reset apache: {apache_part.name}", part=apache_part)

    if "galera" in plan.layers:
        operations.remove_database_account(
            name="Reset galera: state transfer account", **galera.TRANSFER_ACCOUNT, _if=context.is_first_node
        )

        operations.remove_part(name=f"Reset galera: {galera.MARIADB.name}", part=galera.MARIADB)

    if "firewall" in plan.layers:
        remove_firewall(name="Reset firewall: rules removed")

        operations.remove_part(name=f"Reset firewall: {firewall.FIREWALL.name}", part=firewall.FIREWALL)

    # Remove all packages in one call, because apt examines every installed package each time it runs.
    layers_with_packages = [layer for layer in plan.layers if layer in packages_by_layer]
    if layers_with_packages:
        operations.remove_part(
            name=f"Reset {', '.join(layers_with_packages)}: packages",
            part=manifest.build_package_cleanup_part(context.get_debian_release(), layers_with_packages),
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
            known=manifest.list_managed_paths(context.get_debian_release()),
        )

    if "hosts" in plan.layers:
        hosts.node_entries(name="Reset hosts: node names", nodes=nodes, present=False)

    if plan.is_full_reset:
        deploy_lock.remove_journal_on_success()

    summary.add_final_note("The secrets in secrets/ are kept; remove that folder to have new ones made.")
