"""Switch a running cluster between mod_php and PHP-FPM."""

from collections.abc import Mapping, Sequence
from typing import Any

from webha.apache import fpm
from webha.apache import operations as apache
from webha.apache.handler import WebTier
from webha.cluster.facts import Cluster
from webha.ground.inventory import Node
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.programs.values import install_programs
from webha.run import context, survey
from webha.settings.schema import Settings
from webha.upkeep import operations as upkeep
from webha.upkeep.decisions import find_active_nodes, find_out_of_service_nodes, sort_nodes_for_update


def switch_nodes(data: Settings, nodes: Sequence[Node], tier: WebTier, configuration: Mapping[str, Any]) -> None:
    """Add the operations that give each node in ``tier.to_switch`` the Apache ``configuration``.

    Changing the MPM needs a restart, so the nodes leave service one at a time, the active node last.
    """
    names = [node.name for node in nodes]
    peers = survey.query_all_nodes(Cluster())
    switch_order = sort_nodes_for_update(tier.to_switch, find_out_of_service_nodes(peers), find_active_nodes(peers))

    if tier.is_fpm:
        apache.sites(name="Apache: the new handler's configuration is valid", **configuration, check_only=True)

    install_programs("Apache", nodes)

    for name, is_here in context.iterate_node_turns(switch_order):
        step = f"Apache: {name} switches to {tier.handler}"

        fpm.handler_switch_marker(name=f"{step}: begin", present=True, _if=is_here)

        upkeep.take_out_of_service(name=f"{step}: leave", node=name, nodes=names, reason="PHP switch", _if=is_here)

        machine.packages(
            name=f"{step}: install", names=get_packages_by_layer(data, tier.handler)["apache"], _if=is_here
        )

        apache.sites(name=f"{step}: configure", **configuration, _if=is_here)

        upkeep.return_to_service(name=f"{step}: return", node=name, nodes=names, _if=is_here)

        fpm.handler_switch_marker(name=f"{step}: end", present=False, _if=is_here)
