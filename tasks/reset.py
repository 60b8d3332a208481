"""Erase the whole cluster, or some of its layers, from the machines.

Options:
    --data confirm=<cluster_name>    confirms that data is erased (required)
    --data layer=drupal,vip          the layers to erase; by default all
"""

from functools import partial
from typing import Any

from pyinfra.api.exceptions import PyinfraError

from webha.alerts import manifest as alerts
from webha.apache import manifest as apache
from webha.backup import manifest as backup
from webha.cloud import operations as cloud
from webha.cloud.decisions import wanted
from webha.cluster import manifest as cluster
from webha.firewall import manifest as firewall
from webha.firewall.operations import opened
from webha.galera import manifest as galera
from webha.gluster import manifest as gluster
from webha.gluster.state import mount_unit
from webha.hosts import operations as hosts
from webha.machine import operations as node
from webha.machine import packages
from webha.metrics import manifest as metrics
from webha.reset import decisions as reset
from webha.reset import manifest, operations
from webha.reset.facts import Belongings
from webha.run import context, ending, holding, survey
from webha.site.manifest import HEALTH_ACCOUNT, SCRIPTS
from webha.vip import manifest as vip
from webha.vip.operations import address_removed

context.validate_settings()
data = context.settings()
plan = reset.plan(data.layer, data.confirm, data.cluster_name)
if plan.refusal:
    raise PyinfraError(plan.refusal)

if "cloud" in plan.layers:
    if data.openstack_cloud is None:
        ending.say_at_end("openstack_cloud is None: nothing is looked for in OpenStack.")
    else:
        context.require_control()
        cloud.removed(
            name="Reset cloud: our objects in OpenStack",
            cloud_name=data.openstack_cloud,
            wanted=wanted(data, context.described()),
        )

if context.on_a_node():
    nodes = context.nodes()
    names = [member.name for member in nodes]
    root = data.drupal_root
    storage: dict[str, Any] = {"brick": data.gluster_brick, "root": root}
    site: dict[str, Any] = {"root": root, "database": data.drupal_db, "user": data.drupal_db_user}
    apache_part = apache.server(context.debian())
    packages_by_layer = packages.of_layers(data)

    survey.preflight(
        partial(
            reset.foreign_data,
            layers=plan.layers,
            database=data.drupal_db,
            volume=data.gluster_volume,
            cluster_name=data.cluster_name,
            **storage,
        ),
        Belongings(),
        brick=data.gluster_brick,
        **site,
    )

    if "vip" in plan.layers:
        operations.unconfigured(name="Reset vip: resources and constraints", ids=vip.OBJECTS, _if=context.on_first)

        # This must precede stopping the handover service, which waits until the address has left the node.
        address_removed(name="Reset vip: address removed from all devices", vip=data.vip)

        operations.erased(name=f"Reset vip: {vip.WATCH.name}", part=vip.WATCH)

        operations.erased(name=f"Reset vip: {alerts.WATCH.name}", part=alerts.WATCH)

    if "metrics" in plan.layers:
        operations.account_removed(
            name="Reset metrics: exporter's database account", **metrics.ACCOUNT, _if=context.on_first
        )

        operations.erased(name=f"Reset metrics: {metrics.METRICS.name}", part=metrics.METRICS)

    if "backup" in plan.layers:
        operations.erased(name=f"Reset backup: {backup.POINTS.name}", part=backup.POINTS)

    if "drupal" in plan.layers:
        operations.erased(name=f"Reset drupal: {SCRIPTS.name}", part=SCRIPTS)

        operations.account_removed(
            name="Reset drupal: health page's database account", **HEALTH_ACCOUNT, _if=context.on_first
        )

        operations.site_erased(
            name="Reset drupal: database and volume",
            nodes=names,
            code="gluster" not in plan.layers,  # otherwise the whole volume is erased anyway
            **site,
            _if=context.on_first,
        )

    if "gluster" in plan.layers:
        operations.erased(name=f"Reset gluster: {gluster.DOCROOT_MOUNT.name}", part=gluster.DOCROOT_MOUNT)

        operations.unmounted(
            name="Reset gluster: volume unmounted", unit=mount_unit(root), volume=data.gluster_volume, **storage
        )

        operations.brick_erased(name="Reset gluster: brick", volume=data.gluster_volume, nodes=names, **storage)

        operations.erased(name=f"Reset gluster: {gluster.GLUSTERD.name}", part=gluster.GLUSTERD)

    if "cluster" in plan.layers:
        # tasks/cluster.py installs this service, so it is removed with that layer. Resetting only Galera keeps it.
        operations.erased(name=f"Reset cluster: {galera.RECOVERY.name}", part=galera.RECOVERY)

        operations.erased(name=f"Reset cluster: {cluster.SELF_ISOLATION.name}", part=cluster.SELF_ISOLATION)

        operations.erased(name=f"Reset cluster: {cluster.DAEMONS.name}", part=cluster.DAEMONS)

    if "apache" in plan.layers:
        operations.erased(name=f"Reset apache: {apache_part.name}", part=apache_part)

    if "galera" in plan.layers:
        operations.account_removed(
            name="Reset galera: state transfer account", **galera.TRANSFER_ACCOUNT, _if=context.on_first
        )

        operations.erased(name=f"Reset galera: {galera.MARIADB.name}", part=galera.MARIADB)

    if "firewall" in plan.layers:
        opened(name="Reset firewall: rules removed")

        operations.erased(name=f"Reset firewall: {firewall.FIREWALL.name}", part=firewall.FIREWALL)

    # Remove all packages in one call, because apt examines every installed package each time it runs.
    layers_with_packages = [layer for layer in plan.layers if layer in packages_by_layer]
    if layers_with_packages:
        operations.erased(
            name=f"Reset {', '.join(layers_with_packages)}: packages",
            part=manifest.packaged(context.debian(), layers_with_packages),
            packages=sorted({name for layer in layers_with_packages for name in reset.packages(packages_by_layer, layer, plan.layers)}),
        )

    if "galera" in plan.layers:
        # If MariaDB stays installed because other software needs it, its databases stay too.
        operations.databases_erased(name="Reset galera: databases", database=data.drupal_db)

    if {"vip", "gluster", "cluster", "galera"} & set(plan.layers):
        # This also removes the archive of the node programs, unless a remaining unit runs one of them.
        node.former_removed(
            name=f"Reset {plan.layers[-1]}: leftover programs of any version", known=manifest.paths(context.debian())
        )

    if "hosts" in plan.layers:
        hosts.names(name="Reset hosts: node names", nodes=nodes, present=False)

    if plan.whole:
        holding.leave_nothing()

    ending.say_at_end("The secrets in secrets/ are kept; remove that folder to have new ones made.")
