"""Add Apache and the virtual IP to Pacemaker (§2.3.3-2.3.4 of the how-to), then set up OpenStack.

Apache runs on every node, and the virtual IP on one node that is ready to serve. The address starts after Apache and
stops before it. Behind a load balancer, Pacemaker moves a loopback address instead, which only marks the active node.
If fencing is configured, it is set up first (tasks/fencing.py).
"""

from pyinfra import local
from pyinfra.context import host

from webha.apache import operations as apache
from webha.cloud.decisions import build_desired_cloud
from webha.cloud.operations import trusted_floating_ip
from webha.cluster import address_resources, election
from webha.cluster import operations as cluster
from webha.deployment import run as deployment
from webha.firewall import operations as firewall
from webha.gluster.state import get_mount_unit_name
from webha.ground.manifest import NODE_ARCHIVE, NODE_VALUES_FILE, UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.layers.lists import list_managed_paths, list_ports
from webha.machine import operations as machine
from webha.machine.releases import require_same_release
from webha.programs import rights
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.proxy.rendering import report_idle_nodes
from webha.run import context, summary
from webha.run.folder import task
from webha.vip import files, manifest
from webha.vip.operations import assert_public_link, support_files
from webha.vip.summary_rows import build_site_rows

task("fencing")  # not local.include: a folder from an earlier `webha init` has no file for this step

if context.is_cluster_node():
    nodes = deployment.start_step("vip")
    names = [member.name for member in nodes]
    require_same_release()
    data = context.get_settings()
    timers = context.get_failover_timers()

    followers = address_resources.build_follower_resources(data, timers.vip_monitor_interval)

    election.record_vip_step()

    cluster.wait_for_nodes_online(name="VIP: all nodes online", nodes=names, wait=election.is_wait_deferred())

    apache.assert_ready_for_pacemaker(name="VIP: Apache is ready for Pacemaker", health_port=data.health_port)

    firewall.assert_web_ports_open(
        name="VIP: firewall admits visitors",
        vip=data.active_address,
        ports=list_ports(data),
    )

    support_files(
        name="VIP: readiness, guard and handover files",
        vip=data.active_address,
        files=[
            *build_program_files(nodes),
            *files.build_gateway_agent_files(data),
            *files.build_cache_agent_files(data),
            build_daemon_unit(
                manifest.READY_UNIT,
                "ready",
                task="vip",
                description="Whether this node can serve the site",
                docroot=data.volume_mount,
                unit_rights=rights.PUBLIC_LINK_RIGHTS if data.vip_interface else None,
            ),
            build_daemon_unit(
                manifest.GUARD_UNIT,
                "guard",
                task="vip",
                description="Let go of a virtual IP that others may hold, and of connections to nodes that are lost",
                urgent=True,
            ),
            machine.File(
                f"{UNIT_DIR}/{manifest.HANDOVER_UNIT}",
                render(
                    "vip/webha-handover.service.j2",
                    program=build_program_command("handover"),
                    mount=get_mount_unit_name(data.volume_mount),
                    rights=rights.get_program_rights("handover") if data.vip else rights.BALANCED_HANDOVER_RIGHTS,
                    is_balanced=data.vip is None,
                ),
                at_boot=True,
            ),
            *files.build_service_hook_files(),
        ],
        networkd=render("vip/networkd.conf.j2"),
        interface=data.active_interface,
    )

    if data.vip_interface:
        assert_public_link(name="VIP: public link works")

    if data.evict_slow_node:
        machine.packages(name="VIP: packet filter for evictions", names=("nftables",))

    machine.daemon(name="VIP: readiness service", unit=manifest.READY_UNIT, program="ready")

    machine.daemon(name="VIP: address guard service", unit=manifest.GUARD_UNIT, program="guard")

    machine.unit(name="VIP: handover before a shutdown", unit=manifest.HANDOVER_UNIT)

    machine.remove_obsolete_programs(
        name="VIP: remove leftovers of other versions",
        known=(*list_managed_paths(context.get_debian_release()), NODE_ARCHIVE, NODE_VALUES_FILE),
    )

    cluster.cib_objects(
        name="VIP: resources and constraints",
        wanted=address_resources.build_desired_cib(data, timers, followers),
        _if=context.is_first_node,
    )

    cluster.wait_for_resources(
        name="VIP: Apache everywhere, address on one node",
        everywhere=manifest.WEB_RESOURCE,
        once=manifest.VIP_RESOURCE,
        nodes=names,
        _if=context.is_first_node,
    )

    for follower in host.loop(followers):  # type: ignore[no-untyped-call]
        cluster.wait_for_resources(
            name=f"VIP: {follower.id} on one node",
            everywhere=manifest.WEB_RESOURCE,
            once=follower.id,
            nodes=names,
            _if=context.is_first_node,
        )

    is_vip_shared = data.active_interface is None

    cluster.site_reachable(
        name="VIP: site is reachable",
        address=data.active_address,
        resource=manifest.VIP_RESOURCE,
        site=data.cluster_name,
        schemes=("http",) if data.https == "off" else ("http", "https"),
        empty=not data.site.install,
        active_only=not is_vip_shared,
        _if=lambda: context.is_first_node() or not is_vip_shared,
    )

    if data.shared_sites:
        report_idle_nodes(name="VIP: other nodes render pages", address=data.active_address)

    summary.set_deploy_rows(
        **build_site_rows(data),
        next="webha status; see docs/operations.md and docs/troubleshooting.md",
    )

local.include("tasks/cloud.py")

if context.is_cluster_node() and data.trusts_allocated_ip:
    trusted_floating_ip(
        name="VIP: floating IP is a trusted host",
        cloud_name=str(data.openstack_cloud),
        wanted=build_desired_cloud(data, nodes),
    )
