"""Add Apache and the virtual IP to Pacemaker (§2.3.3-2.3.4 of the how-to), then set up OpenStack.

Apache runs on every node, and the virtual IP on one node that is ready to serve. The address starts after Apache and
stops before it.
"""

from pyinfra import local

from webha.apache import operations as apache
from webha.cluster import election, safety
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
from webha.secrets import credentials, keys, status_page
from webha.vip import manifest
from webha.vip.operations import support_files
from webha_node.site.apps import APPS
from webha_node.upkeep.apt_hook import NO_TURN_EXIT_STATUS

if context.is_cluster_node():
    nodes = context.start_run()
    names = [member.name for member in nodes]
    require_same_release()
    data = context.get_settings()
    timers = context.get_failover_timers()

    vip = Primitive(
        manifest.VIP_RESOURCE,
        "ocf:heartbeat:IPaddr2",
        {"ip": data.vip, "cidr_netmask": manifest.PREFIX_LENGTH, "arp_count_refresh": "2"},
        (
            Operation("start", data.vip_timeouts["start"]),
            Operation("stop", data.vip_timeouts["stop"]),
            Operation("monitor", data.vip_timeouts["monitor"], timers.vip_monitor_interval),
        ),
    )
    web = Primitive(
        manifest.WEB_RESOURCE,
        "ocf:webha:apache",
        {"configfile": "/etc/apache2/apache2.conf", "statusurl": f"http://127.0.0.1:{data.health_port}/server-status"},
        (
            Operation("start", data.apache_timeouts["start"]),
            Operation("stop", data.apache_timeouts["stop"]),
            Operation("monitor", data.apache_timeouts["monitor"], timers.apache_monitor_interval),
        ),
    )
    web_clone = Clone(manifest.WEB_CLONE, web.id)

    election.record_vip_step()

    cluster.wait_for_nodes_online(name="VIP: all nodes online", nodes=names, wait=election.is_wait_deferred())

    apache.assert_ready_for_pacemaker(name="VIP: Apache is ready for Pacemaker", health_port=data.health_port)

    firewall.assert_web_ports_open(
        name="VIP: firewall admits visitors", vip=data.vip, ports=ports.list_stack_ports(data.corosync_port, data.https)
    )

    support_files(
        name="VIP: readiness, guard and handover files",
        vip=data.vip,
        files=[
            *build_program_files(nodes),
            build_daemon_unit(
                manifest.READY_UNIT,
                "ready",
                task="vip",
                description="Whether this node can serve the site",
                docroot=data.drupal_root,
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
                    mount=get_mount_unit_name(data.drupal_root),
                    rights=rights.get_program_rights("handover"),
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
    )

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
            primitives=(vip, web),
            clones=(web_clone,),
            constraints=(
                Colocation("HA_VIP-with-WebServer", vip.id, web_clone.id),
                Order("WebServer-before-HA_VIP", web_clone.id, vip.id),
                Preference("HA_VIP-where-ready", vip.id, "webha-ready"),
            ),
            gone=(*manifest.OBSOLETE_CONSTRAINTS, *cluster_manifest.OBSOLETE_CIB_IDS),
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

    cluster.site_reachable(
        name="VIP: site is reachable",
        address=data.vip,
        resource=vip.id,
        site=data.cluster_name,
        schemes=("http",) if data.https == "off" else ("http", "https"),
        empty=not data.drupal_install,
        _if=context.is_first_node,
    )

    floating_ip_hint = f", from outside http://{data.floating_ip}/" if data.openstack_cloud and data.floating_ip else ""
    login_base_url, https_hint = {
        "off": (f"http://{data.vip}", ""),
        "self-signed": (
            f"https://{data.vip}",
            f" and https://{data.vip}/ (by {keys.SECRETS_DIR / keys.CA_CERTIFICATE_FILE}, which no browser knows)",
        ),
        "files": (f"https://{data.server_name}", f", https://{data.server_name}/"),
    }[data.https]
    login_summary = (
        {
            "log_in": (
                f"as {data.drupal_admin} at {login_base_url}/{path}, "
                f"{credentials.describe_password_location('drupal_admin_password')}"
            )
        }
        if (path := APPS[data.app].login)
        else {}
    )
    status_page_summary = (
        {
            "status": (
                f"as {status_page.USER} at {login_base_url}/webha-status/, "
                f"{credentials.describe_password_location(status_page.PASSWORD_NAME)}"
            )
        }
        if data.status_page
        else {}
    )
    summary.set_summary_rows(
        page=f"http://{data.vip}/{https_hint}{floating_ip_hint}",
        **login_summary,
        **status_page_summary,
        next=(
            "pyinfra inventory.py tasks/status.py; daily work: docs/operations.md; the site is down: "
            "docs/troubleshooting.md"
        ),
    )

local.include("tasks/cloud.py")
