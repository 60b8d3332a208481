"""The check that the machines meet the cluster's requirements, which runs before any change."""

from collections.abc import Mapping, Sequence

from webha.ground.ports import Port
from webha.ground.problem import list_messages
from webha.machine import clocks, decisions, releases, state, vip_network
from webha.run import context, summary, survey


def check_machines(
    machines: Mapping[str, state.Machine | None], addresses: Mapping[str, str], ports: Sequence[Port]
) -> list[str]:
    """Return the problems of the machines and their network, and add the warnings to the run's final notes."""
    data = context.get_settings()
    routes = survey.query_all_nodes(vip_network.VipRoute(), vip=data.active_address, interface=data.active_interface)
    network_problems, network_warnings = vip_network.check_vip_network(routes, data)
    for warning in (
        *decisions.find_memory_shortage(machines),
        *list_messages(decisions.find_reboot_collisions(machines)),
        *network_warnings,
    ):
        summary.add_final_note(warning)
    return (
        network_problems
        + decisions.find_machine_problems(
            clocks.refine_clock_offsets(machines, data.maximum_clock_skew),
            addresses,
            data,
            context.SUPPORTED_DEBIAN_RELEASES,
            ports,
        )
        + releases.find_release_mismatch(
            {name: machine.release for name, machine in machines.items() if machine is not None}
        )
    )
