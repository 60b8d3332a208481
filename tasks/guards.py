"""Check that the machines meet the cluster's requirements, before anything changes.

This includes the memory shortage that §3 of the how-to describes.
"""

from webha.apache.facts import WebConfiguration
from webha.cluster.facts import Cluster
from webha.galera.facts import CONFIGURATION, Galera
from webha.gluster.facts import Gluster
from webha.machine import clocks, state
from webha.machine.decisions import find_memory_shortage, find_reboot_collisions, shortcomings
from webha.machine.facts import Machine
from webha.machine.releases import not_alike
from webha.machine.resources import NodeResources
from webha.replace import look
from webha.replace.facts import Places
from webha.run import ahead, context, ending, survey
from webha.run.distribution import Distribution
from webha.site.facts import Drupal

if context.on_a_node():
    data = context.settings()
    addresses = {node.name: node.address for node in context.nodes()}
    # Prefetch the facts that the later steps would otherwise query one by one before the first change.
    ahead.facts(
        {
            Distribution(): {},
            Cluster(): {},
            Galera(): {},
            WebConfiguration(): {},
            NodeResources(): {"configuration": CONFIGURATION},
            Gluster(): {"brick": data.gluster_brick, "root": data.drupal_root},
            Drupal(): {"root": data.drupal_root, "database": data.drupal_db, "user": data.drupal_db_user},
        }
    )

    def check_machines(machines: dict[str, state.Machine | None]) -> list[str]:
        for warning in (*find_memory_shortage(machines), *find_reboot_collisions(machines)):
            ending.say_at_end(warning)
        return shortcomings(
            clocks.compared(machines, data.maximum_clock_skew), addresses, data, context.SUPPORTED_DEBIAN
        ) + not_alike({name: machine.release for name, machine in machines.items() if machine is not None})

    survey.preflight(
        check_machines,
        Machine(),
        heading="these machines cannot become the cluster, nothing was changed:",
        vip=data.vip,
    )

    if context.changes_nodes():
        new_nodes = context.new_machines()
        survey.preflight(
            look.judging(new_nodes, addresses, data.gluster_volume),
            Places(),
            volume=data.gluster_volume,
            brick=data.gluster_brick,
            root=data.drupal_root,
            vip=data.vip,
            addresses=[addresses[name] for name in new_nodes],
        )
