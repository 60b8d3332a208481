"""Add Apache and the virtual IP to Pacemaker (§2.3.3-2.3.4 of the how-to), then set up OpenStack.

Apache runs on every node, and the virtual IP on one node that is ready to serve. The address starts after Apache and
stops before it.
"""

from pyinfra import local

from webha.apache import operations as apache
from webha.cluster import election, safety
from webha.cluster import manifest as cluster_manifest
from webha.cluster import operations as cluster
from webha.cluster.cib import Clone, Colocation, Operation, Order, Preference, Primitive, Wanted
from webha.firewall import operations as firewall
from webha.gluster.state import mount_unit
from webha.ground import ports
from webha.ground.manifest import ARCHIVE, UNITS, VALUES, program
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine.releases import refuse_mixed
from webha.programs import rights
from webha.programs.daemons import daemon
from webha.programs.values import files
from webha.reset.manifest import paths
from webha.run import context, ending
from webha.secrets import credentials, keys, status_page
from webha.vip import manifest
from webha.vip.operations import watched
from webha_node.site.apps import APPS
from webha_node.upkeep.invoked import REFUSED

if context.on_a_node():
    nodes = context.nodes()
    names = [member.name for member in nodes]
    refuse_mixed()
    data = context.settings()
    timers = context.timers()

    vip = Primitive(
        manifest.ADDRESS,
        "ocf:heartbeat:IPaddr2",
        {"ip": data.vip, "cidr_netmask": manifest.PREFIX, "arp_count_refresh": "2"},
        (
            Operation("start", data.vip_timeouts["start"]),
            Operation("stop", data.vip_timeouts["stop"]),
            Operation("monitor", data.vip_timeouts["monitor"], timers.vip_monitor_interval),
        ),
    )
    web = Primitive(
        manifest.WEB,
        "ocf:webha:apache",
        {"configfile": "/etc/apache2/apache2.conf", "statusurl": f"http://127.0.0.1:{data.health_port}/server-status"},
        (
            Operation("start", data.apache_timeouts["start"]),
            Operation("stop", data.apache_timeouts["stop"]),
            Operation("monitor", data.apache_timeouts["monitor"], timers.apache_monitor_interval),
        ),
    )
    web_clone = Clone(manifest.WEBS, web.id)

    cluster.online(name="VIP: all nodes online", nodes=names, wait=election.last_step_waits())

    apache.ready_for_the_cluster(name="VIP: Apache is ready for Pacemaker", health_port=data.health_port)

    firewall.lets_visitors_in(
        name="VIP: firewall admits visitors", vip=data.vip, ports=ports.table(data.corosync_port, data.https)
    )

    watched(
        name="VIP: readiness, guard and handover files",
        vip=data.vip,
        files=[
            *files(nodes),
            daemon(
                manifest.READY_UNIT,
                "ready",
                task="vip",
                description="Whether this node can serve the site",
                docroot=data.drupal_root,
            ),
            daemon(
                manifest.GUARD_UNIT,
                "guard",
                task="vip",
                description="Let go of a virtual IP that others may hold, and of connections to nodes that are lost",
                urgent=True,
            ),
            node.File(
                f"{UNITS}/{manifest.HANDOVER_UNIT}",
                render(
                    "vip/webha-handover.service.j2",
                    program=program("handover"),
                    mount=mount_unit(data.drupal_root),
                    rights=rights.of("handover"),
                ),
                at_boot=True,
            ),
            node.File(manifest.DEPARTURE, render("vip/mariadb.service.conf.j2", program=program("departure"))),
            node.File(manifest.UPGRADES, render("vip/apt-daily-upgrade.service.conf.j2", program=program("upgrades"))),
            node.File(
                manifest.APT,
                render("vip/apt.conf.j2", archive=ARCHIVE, program=program("upgrade-hook"), refused=REFUSED),
            ),
        ],
        networkd=render("vip/networkd.conf.j2"),
    )

    node.daemon(name="VIP: readiness service", unit=manifest.READY_UNIT, program="ready")

    node.daemon(name="VIP: address guard service", unit=manifest.GUARD_UNIT, program="guard")

    node.unit(name="VIP: handover before a shutdown", unit=manifest.HANDOVER_UNIT)

    node.former_removed(
        name="VIP: remove leftovers of other versions", known=(*paths(context.debian()), ARCHIVE, VALUES)
    )

    cluster.configured(
        name="VIP: resources and constraints",
        wanted=Wanted(
            first_properties=safety.properties(data.stonith_enabled, data.cluster_properties),
            resource_defaults=data.resource_defaults,
            primitives=(vip, web),
            clones=(web_clone,),
            constraints=(
                Colocation("HA_VIP-with-WebServer", vip.id, web_clone.id),
                Order("WebServer-before-HA_VIP", web_clone.id, vip.id),
                Preference("HA_VIP-where-ready", vip.id, "webha-ready"),
            ),
            gone=(*manifest.FORMER, *cluster_manifest.FORMER),
        ),
        _if=context.on_first,
    )

    cluster.running(
        name="VIP: Apache everywhere, address on one node",
        everywhere=web.id,
        once=vip.id,
        nodes=names,
        _if=context.on_first,
    )

    cluster.site_reachable(
        name="VIP: site is reachable",
        address=data.vip,
        resource=vip.id,
        site=data.cluster_name,
        schemes=("http",) if data.https == "off" else ("http", "https"),
        empty=not data.drupal_install,
        _if=context.on_first,
    )

    floating_ip_hint = f", from outside http://{data.floating_ip}/" if data.openstack_cloud and data.floating_ip else ""
    login_base_url, https_hint = {
        "off": (f"http://{data.vip}", ""),
        "self-signed": (
            f"https://{data.vip}",
            f" and https://{data.vip}/ (by {keys.SECRETS / keys.PUBLIC}, which no browser knows)",
        ),
        "files": (f"https://{data.server_name}", f", https://{data.server_name}/"),
    }[data.https]
    login_summary = (
        {"log_in": f"as {data.drupal_admin} at {login_base_url}/{path}, {credentials.where('drupal_admin_password')}"}
        if (path := APPS[data.app].login)
        else {}
    )
    status_page_summary = (
        {"status": f"as {status_page.USER} at {login_base_url}/webha-status/, {credentials.where(status_page.NAME)}"}
        if data.status_page
        else {}
    )
    ending.close_with(
        page=f"http://{data.vip}/{https_hint}{floating_ip_hint}",
        **login_summary,
        **status_page_summary,
        next="pyinfra inventory.py tasks/status.py; daily work: docs/operations.md; the site is down: docs/troubleshooting.md",
    )

local.include("tasks/cloud.py")
