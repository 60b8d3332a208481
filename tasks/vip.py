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
from webha.cluster import address_resources, election, safety
from webha.cluster import manifest as cluster_manifest
from webha.cluster import operations as cluster
from webha.cluster.cib import Clone, Colocation, DesiredCib, Operation, Order, Preference, Primitive
from webha.firewall import operations as firewall
from webha.gluster.state import get_mount_unit_name
from webha.ground import ports
from webha.ground.manifest import NODE_ARCHIVE, NODE_VALUES_FILE, UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.machine import operations as machine
from webha.machine.releases import require_same_release
from webha.programs import rights
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.reset.manifest import list_managed_paths
from webha.run import context, summary
from webha.run.folder import task
from webha.vip import manifest
from webha.vip.operations import assert_public_link, support_files
from webha.vip.summary_rows import build_site_rows
from webha_node.upkeep.apt_hook import NO_TURN_EXIT_STATUS

task("fencing")  # not local.include: a folder from an earlier `webha init` has no file for this step

if context.is_cluster_node():
    nodes = context.start_run()
    names = [member.name for member in nodes]
    require_same_release()
    data = context.get_settings()
    timers = context.get_failover_timers()

    vip = address_resources.build_vip_resource(data, timers.vip_monitor_interval)
    followers = address_resources.build_follower_resources(data, timers.vip_monitor_interval)
    web = Primitive(
        manifest.WEB_RESOURCE,
        "ocf:webha:apache",
        {"configfile": "/etc/apache2/apache2.conf", "statusurl": f"http://127.0.0.1:{data.health_port}/server-status"},
        (
            Operation("start", data.apache_timeouts["start"]),
            # Apache may run on all nodes at once. Fencing for a broken configuration would reboot them in a loop.
            Operation("stop", data.apache_timeouts["stop"], on_fail="block" if data.manages_fencing else None),
            Operation("monitor", data.apache_timeouts["monitor"], timers.apache_monitor_interval),
        ),
    )
    web_clone = Clone(manifest.WEB_CLONE, web.id)

    election.record_vip_step()

    cluster.wait_for_nodes_online(name="VIP: all nodes online", nodes=names, wait=election.is_wait_deferred())

    apache.assert_ready_for_pacemaker(name="VIP: Apache is ready for Pacemaker", health_port=data.health_port)

    firewall.assert_web_ports_open(
        name="VIP: firewall admits visitors",
        vip=data.active_address,
        ports=ports.list_stack_ports(data.corosync_port, data.https),
    )

    gateway_agent = (
        [machine.File(manifest.GATEWAY_AGENT_PATH, render("vip/gateway-agent.sh.j2"), mode="755")]
        if data.vip_gateway or data.vip6_gateway
        else []
    )

    support_files(
        name="VIP: readiness, guard and handover files",
        vip=data.active_address,
        files=[
            *build_program_files(nodes),
            *gateway_agent,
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
            machine.File(
                manifest.MARIADB_DROP_IN,
                render("vip/mariadb.service.conf.j2", program=build_program_command("departure")),
            ),
            machine.File(
                manifest.APT_UPGRADE_DROP_IN,
                render("vip/apt-daily-upgrade.service.conf.j2", program=build_program_command("upgrades")),
            ),
            machine.File(
                manifest.APT_CONFIG,
                render(
                    "vip/apt.conf.j2",
                    archive=NODE_ARCHIVE,
                    program=build_program_command("upgrade-hook"),
                    refused=NO_TURN_EXIT_STATUS,
                ),
            ),
        ],
        networkd=render("vip/networkd.conf.j2"),
        interface=data.active_interface,
    )

    if data.vip_interface:
        assert_public_link(name="VIP: public link works")

    machine.daemon(name="VIP: readiness service", unit=manifest.READY_UNIT, program="ready")

    machine.daemon(name="VIP: address guard service", unit=manifest.GUARD_UNIT, program="guard")

    machine.unit(name="VIP: handover before a shutdown", unit=manifest.HANDOVER_UNIT)

    machine.remove_obsolete_programs(
        name="VIP: remove leftovers of other versions",
        known=(*list_managed_paths(context.get_debian_release()), NODE_ARCHIVE, NODE_VALUES_FILE),
    )

    cluster.cib_objects(
        name="VIP: resources and constraints",
        wanted=DesiredCib(
            first_properties=safety.build_cluster_properties(data.stonith_enabled, data.cluster_properties),
            resource_defaults=data.resource_defaults,
            primitives=(vip, web, *followers),
            clones=(web_clone,),
            constraints=(
                Colocation("HA_VIP-with-WebServer", vip.id, web_clone.id),
                Order("WebServer-before-HA_VIP", web_clone.id, vip.id),
                Preference("HA_VIP-where-ready", vip.id, "webha-ready"),
                *(Colocation(f"{follower.id}-with-HA_VIP", follower.id, vip.id) for follower in followers),
            ),
            gone=(
                *manifest.OBSOLETE_CONSTRAINTS,
                *cluster_manifest.OBSOLETE_CIB_IDS,
                *sorted(set(manifest.FOLLOWER_RESOURCES) - {follower.id for follower in followers}),
            ),
        ),
        _if=context.is_first_node,
    )

    cluster.wait_for_resources(
        name="VIP: Apache everywhere, address on one node",
        everywhere=web.id,
        once=vip.id,
        nodes=names,
        _if=context.is_first_node,
    )

    for follower in host.loop(followers):  # type: ignore[no-untyped-call]
        cluster.wait_for_resources(
            name=f"VIP: {follower.id} on one node",
            everywhere=web.id,
            once=follower.id,
            nodes=names,
            _if=context.is_first_node,
        )

    is_vip_shared = data.active_interface is None

    cluster.site_reachable(
        name="VIP: site is reachable",
        address=data.active_address,
        resource=vip.id,
        site=data.cluster_name,
        schemes=("http",) if data.https == "off" else ("http", "https"),
        empty=not data.site.install,
        active_only=not is_vip_shared,
        _if=lambda: context.is_first_node() or not is_vip_shared,
    )

    summary.set_summary_rows(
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
