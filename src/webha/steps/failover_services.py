"""Run the services that tell Pacemaker which node can serve, guard the virtual IP, and hand it over at a shutdown."""

from collections.abc import Sequence

from webha.gluster.state import get_mount_unit_name
from webha.ground.inventory import Node
from webha.ground.manifest import NODE_ARCHIVE, NODE_VALUES_FILE, UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.layers.lists import list_managed_paths
from webha.machine import operations as machine
from webha.programs import rights
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.run import context
from webha.settings.schema import Settings
from webha.vip import files, manifest
from webha.vip.operations import assert_public_link, support_files
from webha_node.gluster.verification import COMPLETE_MARKER_PATH


def run_services(data: Settings, nodes: Sequence[Node]) -> None:
    """Add the operations that install and start the services, and remove the programs of other versions."""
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
                marker=str(COMPLETE_MARKER_PATH),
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
            *files.build_service_hook_files(data),
        ],
        networkd=render("vip/networkd.conf.j2"),
        interface=data.active_interface,
    )

    if data.vip_interface:
        assert_public_link(name="VIP: public link works")

    if packages := manifest.list_packages(data):
        machine.packages(name="VIP: packages for evictions and security updates", names=packages)

    if data.debian_updates:  # machine images often have these timers disabled
        machine.unit(name="VIP: timer for Debian's package lists", unit="apt-daily.timer", wish=True)
        machine.unit(name="VIP: timer for Debian's security updates", unit="apt-daily-upgrade.timer", wish=True)

    machine.daemon(name="VIP: readiness service", unit=manifest.READY_UNIT, program="ready")

    machine.daemon(name="VIP: address guard service", unit=manifest.GUARD_UNIT, program="guard")

    machine.unit(name="VIP: handover before a shutdown", unit=manifest.HANDOVER_UNIT)

    machine.remove_obsolete_programs(
        name="VIP: remove leftovers of other versions",
        known=(*list_managed_paths(context.get_debian_release()), NODE_ARCHIVE, NODE_VALUES_FILE),
    )
