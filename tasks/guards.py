"""Check that the machines meet the cluster's requirements, before anything changes.

This includes the memory shortage that §3 of the how-to describes.
"""

from webha.apache.facts import WebConfiguration
from webha.backup.validation import require_target_folder
from webha.cluster.facts import Cluster
from webha.deployment import run as deployment
from webha.firewall.state import find_ambiguous_networks
from webha.galera.facts import Galera
from webha.gluster.facts import Gluster
from webha.gluster.reserve import NeededReserve
from webha.layers.lists import list_ports
from webha.machine.facts import Machine
from webha.machine.preflight import check_machines
from webha.machine.resources import NodeResources
from webha.machine.vip_network import VipRoute
from webha.replace import preflight
from webha.replace.absence import tolerate_absent_nodes
from webha.replace.facts import ClusterMembership
from webha.run import context, prefetch, summary, survey
from webha.run.distribution import Distribution
from webha.site.facts import SiteInstallation
from webha.site.upload_links import ForeignLinks, build_link_arguments
from webha.steps import cloud_ports

tolerate_absent_nodes()

if context.is_cluster_node():
    addresses = {node.name: node.address for node in deployment.start_step("guards")}
    data = context.get_settings()
    # Prefetch the facts that the later steps would otherwise query one by one before the first change.
    prefetch.prefetch_facts(
        {
            Distribution(): {},
            VipRoute(): {"vip": data.active_address, "interface": data.active_interface},
            Cluster(): {},
            Galera(): {},
            WebConfiguration(): {},
            NodeResources(): {},
            Gluster(): {"brick": data.gluster_brick, "root": data.volume_mount},
            NeededReserve(): {"brick": data.gluster_brick},
            ForeignLinks(): build_link_arguments(data),
            **{SiteInstallation(): site.storage for site in data.sites},
        }
    )

    source_settings = ("ssh_sources", "web_sources", "database_sources", "metrics_sources", "trusted_proxies")
    for ambiguity in find_ambiguous_networks({name: getattr(data, name) for name in source_settings}):
        summary.add_final_note(ambiguity)

    survey.run_preflight_check(
        lambda machines: check_machines(cloud_ports.ignore_own_port(machines), addresses, list_ports(data)),
        Machine(),
        heading="these machines cannot become the cluster, nothing was changed:",
        vip=data.active_address,
        interface=data.active_interface,
    )

    require_target_folder(data)

    if context.can_change_membership():
        new_nodes = context.get_new_node_names()
        survey.run_preflight_check(
            preflight.make_node_change_check(new_nodes, addresses, data.gluster_volume),
            ClusterMembership(),
            volume=data.gluster_volume,
            brick=data.gluster_brick,
            root=data.volume_mount,
            vip=data.active_address,
            addresses=[addresses[name] for name in new_nodes],
        )
