"""Add Apache and the virtual IP to Pacemaker (§2.3.3-2.3.4 of the how-to), then set up OpenStack.

Apache runs on every node, and the virtual IP on one node that is ready to serve. The address starts after Apache and
stops before it. Behind a load balancer, Pacemaker moves a loopback address instead, which only marks the active node.
If fencing is configured, it is set up first (tasks/fencing.py).
"""

from pyinfra import local
from pyinfra.context import host

from webha.apache import operations as apache
from webha.cloud import operations as cloud
from webha.cluster import address_resources, election
from webha.cluster import operations as cluster
from webha.cluster.catch_up import lift_bans
from webha.deployment import run as deployment
from webha.firewall import operations as firewall
from webha.layers.lists import list_ports
from webha.machine.releases import require_same_release
from webha.proxy.rendering import report_idle_nodes
from webha.run import context, summary
from webha.run.folder import task
from webha.steps import cloud_ports, failover_services, firewall_rules
from webha.vip import manifest
from webha.vip.summary_rows import build_site_rows

cloud_ports.prepare_ports()  # a whole deploy has done this before its network check

task("fencing")  # not local.include: a folder from an earlier `webha init` has no file for this step

if context.is_cluster_node():
    nodes = deployment.start_step("vip")
    names = context.list_run_names()
    require_same_release()
    data = context.get_settings()
    timers = context.get_failover_timers()
    schemes = ("http",) if data.https == "off" else ("http", "https")
    desired_cloud, former_vip = cloud_ports.read_desired_cloud(), firewall_rules.find_former_vip()

    followers = address_resources.build_follower_resources(data, timers.vip_monitor_interval)

    election.record_vip_step()

    if not context.lacks_nodes():
        cluster.wait_for_nodes_online(name="VIP: all nodes online", nodes=names, wait=election.is_wait_deferred())

    apache.assert_ready_for_pacemaker(name="VIP: Apache is ready for Pacemaker", health_port=data.health_port)

    firewall.assert_web_ports_open(
        name="VIP: firewall admits visitors",
        vip=data.active_address,
        ports=list_ports(data),
    )

    failover_services.run_services(data, nodes)

    if data.openstack_cloud and former_vip:
        cloud.keep_former_vip(name="VIP: former address kept until the floating IP moves", address=former_vip)

    # §2.3.3 and §2.3.4: the IPaddr2 and Apache resources, with their colocation and order.
    cluster.cib_objects(
        name="VIP: resources and constraints",
        wanted=address_resources.build_desired_cib(data, timers, followers),
        _if=context.is_first_node,
    )

    lift_bans(name="VIP: nodes that were down may serve", is_settled=deployment.is_caught_up, _if=context.is_first_node)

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
        schemes=schemes,
        empty=not data.site.install,
        active_only=not is_vip_shared,
        _if=lambda: context.is_first_node() or not is_vip_shared,
    )

    if data.shared_sites:
        report_idle_nodes(name="VIP: other nodes render pages", address=data.active_address)

    summary.set_deploy_rows(
        **build_site_rows(data),
        next="webha status; see docs/README.md and docs/site-down.md",
    )

# §2.3.3: the floating IP in OpenStack.
local.include("tasks/cloud.py")

if context.is_cluster_node() and data.openstack_cloud:
    if data.trusts_allocated_ip:
        cloud.trusted_floating_ip(
            name="VIP: floating IP is a trusted host", cloud_name=data.openstack_cloud, wanted=desired_cloud
        )

    if data.network_checks:
        cloud.floating_ip_reachable(
            name="VIP: site is reachable from outside",
            cloud_name=data.openstack_cloud,
            wanted=desired_cloud,
            schemes=schemes,
            _if=context.is_first_node,
        )

if context.is_cluster_node() and data.firewall and former_vip:
    firewall_rules.load_rules("VIP: firewall closes the former address", nodes)
