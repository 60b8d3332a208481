"""Check the settings and the nodes while tasks/gluster.py is prepared, before anything changes."""

from collections.abc import Sequence
from shlex import quote

from webha.gluster import decisions, encryption, facts, identity, repair_plan, reserve
from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.inventory import Node
from webha.run import context, survey
from webha.secrets import keys
from webha.secrets.decisions import find_foreign_ca_problems, get_trusted_cas
from webha_node.bricks import durability


class BrickRisk(Probe[str]):
    """Why a power cut could undo changes on a brick that is yet to be created. Empty if it exists or would be safe.

    + brick: path of the brick directory
    """

    def command(self, brick: str) -> str:
        exists = f'set -- {quote(brick)}; echo "$1"; [ -d "$1/.glusterfs" ] && echo exists'
        mount = f"{exists} || {{ {durability.MOUNT_QUERY}; }}"
        return probe.build_script({"mount": mount})

    def answer(self, answers: probe.Answers) -> str:
        brick, *mount = answers["mount"].lines
        return durability.describe_mount_risk(brick, " ".join(mount))


def require_durable_bricks(brick: str) -> None:
    """Stop the run if a new brick could lose acknowledged uploads."""
    advice = (
        "so a power cut could undo uploads: change that, or set gluster_brick to a folder on ext4 (docs/power-cuts.md)"
    )
    survey.run_preflight_check(
        lambda risks: [f"{node}: {risk}, {advice}" for node, risk in risks.items() if risk], BrickRisk(), brick=brick
    )


def choose_volume_options(nodes: Sequence[Node], *, tls: bool) -> dict[str, str]:
    """Return the volume's desired options. Stops the run if gluster_options sets one that gluster_tls controls."""
    options = {
        # This is Gluster's default, which tasks/recover.py turns off until the new machines' bricks are filled.
        **({"cluster.quorum-type": "auto"} if context.can_change_membership() else {}),
        **context.call_or_abort(encryption.reject_tls_options, context.get_failover_timers().gluster_options),
        **encryption.build_tls_options(keys.list_node_common_names(nodes), tls=tls),
    }
    if str(options.get(reserve.OPTION, reserve.DEFAULT_PERCENT)) == str(reserve.DEFAULT_PERCENT):
        needed = survey.query_all_nodes(reserve.NeededReserve(), brick=context.get_settings().gluster_brick)
        options[reserve.OPTION] = str(max(percent or reserve.DEFAULT_PERCENT for percent in needed.values()))
    return options


def require_usable_storage(
    volume: str, names: Sequence[str], brick: str, root: str, node_keys: keys.NodeCertificate | None
) -> None:
    """Stop the run if a node has foreign data, or trusts another CA than ``node_keys`` accepts.

    Unless this run may add or remove nodes, also stop it if the volume has other bricks or a machine was replaced.
    """
    survey.run_preflight_check(
        lambda states: (
            decisions.describe_foreign_data(
                states, volume, brick, root, () if context.can_change_membership() else names
            )
            + repair_plan.describe_outdated_bricks(states)
            + (find_foreign_ca_problems(get_trusted_cas(states), node_keys.accepted) if node_keys else [])
            + ([] if context.can_change_membership() else identity.describe_replacement_machines(states))
        ),
        facts.Gluster(),
        brick=brick,
        root=root,
    )
