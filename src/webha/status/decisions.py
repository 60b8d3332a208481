"""Health checks that turn the status of all nodes into a report with one entry per layer.

An unknown state is reported as a problem: a layer is healthy only if every node answered for it.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from itertools import chain

from webha.apache.state import APACHE_UNIT
from webha.cluster.admin_overrides import describe_overrides
from webha.cluster.decisions import decide_config_activation, find_membership_problems
from webha.cluster.safety import build_cluster_properties, find_unsafe_properties
from webha.firewall.decisions import find_firewall_problems
from webha.galera.decisions import decide_bootstrap, describe_root_lockout, find_cluster_problems
from webha.galera.durability import find_durability_problems
from webha.galera.flow_control import describe_slow_nodes
from webha.gluster import decisions as gluster
from webha.gluster.state import GlusterNodeState, Volume
from webha.ground.verdict import Action
from webha.layers import table
from webha.layers.record import Layer
from webha.lock.decisions import merge_recent_entries, summarize_lock_status
from webha.machine.decisions import describe_boot_problem, is_masked
from webha.status import active_node, diagnosis, hosts, keys, restore_points, site
from webha.status.state import JOURNAL_LINES, ExpectedStack, LayerStatus, NodeStatus, Report
from webha.vip import manifest as vip
from webha_node.monitor.fencing import find_fencing_faults
from webha_node.system.hints import TaskHint

# The layers that have a status line. The restore points come last, because the site works without them.
LAYERS = tuple(
    sorted((name for name, layer in table.LAYERS.items() if layer.has_status), key=lambda name: name == "backup")
)

StatusByNode = Mapping[str, NodeStatus | None]


def build_report(nodes: StatusByNode, expected: ExpectedStack) -> Report:
    """Check every layer and return the status report.

    ``nodes`` maps each node name to its status, or to None if the node was unreachable.
    """
    statuses = {name: status for name, status in nodes.items() if status is not None}
    layers, names = _check_layers(statuses, expected), expected.names
    if cause := diagnosis.diagnose_membership(statuses, expected):
        members = {name: status for name, status in statuses.items() if name not in cause.absent}
        member_layers = _check_layers(members, expected)
        has_majority = 2 * len(members) > len(names)
        shown = {
            name: diagnosis.drop_consequences(layer.problems, cause, has_majority=has_majority)
            for name, layer in member_layers.items()
        }
    else:
        cause = diagnosis.diagnose_problems(layers, names)
        shown = {name: layer.problems for name, layer in layers.items()}
    if cause and (failure := diagnosis.find_fencing_failure(layers, names)):
        cause = replace(cause, cause=failure[0], step=failure[1])
    lock_records = {name: statuses[name].recorded.runs if name in statuses else None for name in names}
    return Report(
        layers,
        summarize_lock_status(lock_records),
        merge_recent_entries(lock_records, JOURNAL_LINES),
        cause,
        {name: diagnosis.merge_node_problems(shown[name], names) for name in LAYERS if statuses},
    )


def _check_layers(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> dict[str, LayerStatus]:
    layers = {}
    for name in LAYERS:
        layer = _CHECKS.get(name, partial(_check_daemons, table.LAYERS[name]))(statuses, expected)
        unknown = [f"{node}: unknown, the node was not reached" for node in expected.names if node not in statuses]
        layers[name] = LayerStatus(layer.state, (*unknown, *layer.problems), layer.notes)
    return layers


def _check_daemons(layer: Layer, statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    """Check a layer that has no check of its own: its daemons must run."""
    if not layer.is_enabled(expected.data):
        return LayerStatus("off")
    problems = [_find_daemon_problems(*item, lambda unit: unit in layer.daemons) for item in statuses.items()]
    return LayerStatus(f"runs on {problems.count([])} of {len(expected.names)} nodes", tuple(chain(*problems)))


def _find_daemon_problems(name: str, status: NodeStatus, is_checked: Callable[[str], bool]) -> list[str]:
    if status.system.daemons is None:
        return [f"{name}: unknown, systemd did not report the state of its services in time"]
    problems = []
    for unit in filter(is_checked, status.system.daemons):
        unit_state = status.system.daemons[unit]
        if unit_state.active is False and not is_masked(unit_state.boot):
            problem = (
                f"does not run: systemctl start {unit}"
                if unit_state.boot
                else f"is not there: run {TaskHint('deploy')}"
            )
            problems.append(f"{name}: {unit} {problem}")
        if boot_problem := describe_boot_problem(unit, unit_state.boot):
            problems.append(f"{name}: {boot_problem}")
    return problems


def _check_firewall(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    problems = [
        f"{name}: {line}"
        for name, status in statuses.items()
        for line in find_firewall_problems(status.firewall, enabled=expected.data.firewall)
    ]
    states = [status.firewall for status in statuses.values() if status.firewall is not None]
    others = sorted({other for firewall in states for other in firewall.others})
    beside = f", beside {', '.join(others)}" if others else ""
    if not expected.data.firewall:
        return LayerStatus(f"off (firewall = False): open to the nodes' network{beside}", tuple(problems))
    closed = sum(bool(firewall.loaded and firewall.in_force) for firewall in states)
    state = f"closed on {closed} of {len(expected.names)} nodes{beside}" if states else "unknown"
    return LayerStatus(state, tuple(problems))


def _check_galera(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    members = {name: status.galera for name, status in statuses.items()}
    all_answered = len(members) == len(expected.names) and None not in members.values()
    primary = [member for member in members.values() if member is not None and member.is_primary]
    # A Galera member may still be connected to a node that the control machine cannot reach.
    has_unreachable_members = bool(primary) and len(members) != len(expected.names)
    has_unreachable_members = has_unreachable_members and all(
        len(members) <= member.cluster_size <= len(expected.names) for member in primary
    )
    problems = [
        *find_cluster_problems(members, sizes=not has_unreachable_members),
        *find_durability_problems(members),
        *describe_slow_nodes(members),
    ]
    problems += [
        f"{name}: MariaDB was started with another configuration than the one on disk: run {TaskHint('galera')}"
        for name, member in members.items()
        if member is not None and member.needs_restart
    ]
    problems += keys.find_galera_tls_problems(statuses, expected)
    if not primary and any(members.values()) and not any(describe_root_lockout(*item) for item in members.items()):
        verdict = decide_bootstrap({name: members.get(name) for name in expected.names})
        summary = (
            "no primary component, so the database accepts no writes"
            if all_answered
            else "no node that answered is in a primary component"
        )
        problems.append(f"{summary}: {verdict.reason}")
    size = max((member.cluster_size for member in primary), default=0)
    return LayerStatus(f"primary component of {size}" if any(members.values()) else "unknown", tuple(problems))


def _check_apache(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    ready = [name for name, status in statuses.items() if status.apache.health == "ready"]
    problems = [
        f"{name}: {_describe_health_response(status.apache.health)}"
        for name, status in statuses.items()
        if name not in ready
    ]
    problems += [
        f"{name}: unknown, whether Apache accepts the configuration on disk"
        if status.apache.refused is None
        else (
            f"{name}: Apache refuses the configuration on disk and would not start again here "
            f"({status.apache.refused}): correct it, then 'apache2ctl -t'"
        )
        for name, status in statuses.items()
        if status.apache.refused != ""
    ]
    problems += [
        f"{name}: unknown, whether {APACHE_UNIT} is managed by Pacemaker"
        if status.apache.handed is None
        else (
            f"{name}: {APACHE_UNIT} is not managed by Pacemaker, so 'systemctl reload' or 'restart' fails and logs do "
            f"not rotate: run {TaskHint('apache')}"
        )
        for name, status in statuses.items()
        if not status.apache.handed
    ]
    problems += [
        f"{name}: overloaded, visitors got 503 within the last minute because all PHP workers were busy: "
        "see docs/web-server.md, Overload"
        for name, status in statuses.items()
        if status.apache.is_overloaded
    ]
    problems += keys.find_site_tls_problems(statuses, expected)
    note = keys.describe_private_ca_chains(statuses, expected) or keys.describe_acme_state(statuses)
    return LayerStatus(f"ready on {', '.join(ready)}{note and '; '}{note}" if ready else "", tuple(problems))


def _describe_health_response(response: str | None) -> str:
    """Explain the response of a health page that does not report ``ready``."""
    if response is not None and "<?php" in response:
        return f"Apache serves PHP source code, as its PHP module is off: run {TaskHint('apache')}"
    if response is not None and "503 Service Unavailable" in response:
        return f"Apache cannot reach PHP-FPM: systemctl status 'php*-fpm' 'webha-proxy*', or run {TaskHint('apache')}"
    return response or "the health page does not answer"


def _check_cluster(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    problems = []
    views = set()
    reported_elsewhere = {unit for name, layer in table.LAYERS.items() if name not in _CHECKS for unit in layer.daemons}
    for name, status in statuses.items():
        if status.cluster is None:
            problems.append(f"{name}: unknown, Corosync and Pacemaker did not answer in time")
            continue
        problems += _find_daemon_problems(name, status, lambda unit: unit not in reported_elsewhere)
        problems += [f"{name}: {line}" for line in find_membership_problems(status.cluster.status, expected.names)]
        verdict = decide_config_activation(status.cluster)
        if verdict.action not in (Action.NOTHING, Action.START):
            problems.append(f"{name}: {verdict.reason}")
        if status.cluster.status is not None:
            views.add((status.cluster.status.dc, status.cluster.status.quorate))
            problems += [
                f"{name} says: {resource.id} {'is blocked' if resource.blocked else 'has failed'}: crm_mon -1rf, "
                "then crm resource cleanup"
                for resource in status.cluster.status.resources
                if resource.failed or resource.blocked
            ]
    peers = [status.cluster for status in statuses.values() if status.cluster is not None]
    problems += list(dict.fromkeys(line for peer in peers for line in describe_overrides(peer, vip.CIB_OBJECT_IDS)))
    desired_properties = build_cluster_properties(expected.data.is_fencing_enabled, expected.data.cluster_properties)
    problems += list(
        dict.fromkeys(
            line for peer in peers for line in find_unsafe_properties(peer.status, desired_properties, peer.has_sbd)
        )
    )
    problems += _find_corosync_key_problems(statuses)
    fencing = [peer.status.fencing_state for peer in peers if peer.status is not None]
    problems += dict.fromkeys(f"{fault.text}: {fault.help}" for view in fencing for fault in find_fencing_faults(view))
    if len(views) > 1:
        descriptions = sorted(
            f"coordinator {dc or 'none'}, {'quorum' if quorate else 'no quorum'}" for dc, quorate in views
        )
        problems.append(f"the nodes see different clusters: {'; '.join(descriptions)}")
    coordinators = sorted({dc for dc, _ in views if dc})
    notes = [f"coordinator {', '.join(coordinators)}"] if coordinators else []
    notes += [
        f"{node} was fenced on {time.strftime('%Y-%m-%d at %H:%M:%S', time.localtime(at))}"
        for at, node in max((view.events for view in fencing), key=len, default=())[-JOURNAL_LINES:]
    ]
    return LayerStatus("; ".join(notes), tuple(problems))


def _find_corosync_key_problems(statuses: Mapping[str, NodeStatus]) -> list[str]:
    """Return a message for each node whose Corosync key differs from the most common one.

    Such a node cannot exchange messages with the others.
    """
    key_by_node = {
        name: status.cluster.key
        for name, status in statuses.items()
        if status.cluster is not None and status.cluster.key
    }
    most_common = max(key_by_node.values(), key=list(key_by_node.values()).count, default=None)
    return [
        f"{name}: its Corosync key differs from the others': copy /etc/corosync/authkey from another node, "
        "then 'systemctl restart corosync pacemaker'"
        for name, key in key_by_node.items()
        if key != most_common
    ]


def _check_gluster(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    problems, volume_name = [], expected.data.gluster_volume
    bricks: dict[str, bool] = {}
    for name, status in statuses.items():
        gluster_state = status.gluster
        problems += [f"{name}: {problem}" for problem in _find_glusterd_problems(gluster_state, volume_name)]
        if gluster_state is not None and gluster_state.mounted != "fuse.glusterfs":
            instead = f": {gluster_state.mounted} is in its place" if gluster_state.mounted else ""
            problems.append(f"{name}: the volume is not mounted at the docroot{instead}")
        elif gluster_state is not None and not gluster_state.reachable:
            problems.append(f"{name}: the docroot is mounted and does not answer")
        bricks |= {
            brick: bricks.get(brick, True) and is_online for brick, is_online in (status.copies.bricks or {}).items()
        }
    problems += [*_find_lost_brick_problems(statuses, expected), *keys.find_gluster_tls_problems(statuses, expected)]
    volumes = [
        volume for status in statuses.values() if status.gluster and (volume := status.gluster.get_volume(volume_name))
    ]
    problems += _find_quorum_problems(volumes, expected)
    brick_count = len(volumes[0].bricks) if volumes else len(expected.names)
    heal_counts = [status.copies.heal for status in statuses.values() if status.copies.heal is not None]
    problems += [
        f"{brick}: the brick is down: gluster volume start {volume_name} force"
        for brick, is_online in sorted(bricks.items())
        if not is_online
    ]
    if statuses and not bricks:
        problems.append("unknown, no node reported its bricks in time")
    elif len(statuses) == len(expected.names) and len(bricks) < brick_count:
        problems.append(f"only {len(bricks)} of the volume's {brick_count} bricks are known")
    if statuses and not heal_counts:
        problems.append("unknown, no node reported in time whether files need healing")
    elif any(heal_counts):
        problems.append(f"{max(heal_counts)} files need healing: gluster volume heal {volume_name} info")
    state = f"{sum(bricks.values())} of {brick_count} bricks serve" if bricks else ""
    return LayerStatus(state, tuple(problems))


def _find_glusterd_problems(state: GlusterNodeState | None, volume_name: str) -> list[str]:
    if state is not None and state.installed and state.glusterd in ("inactive", "failed"):
        return ["glusterd does not run: systemctl start glusterd"]
    if state is None or state.pool is None or state.volumes is None:
        return ["unknown, glusterd did not answer in time"]
    problems = [f"{peer.hostnames[0]} is not connected" for peer in state.pool if not peer.is_connected_member]
    volume = state.get_volume(volume_name)
    if volume is None or volume.status != "Started":
        problems.append(f"volume {volume_name} is {volume.status if volume else 'not there'}")
    return problems


def _find_quorum_problems(volumes: list[Volume], expected: ExpectedStack) -> list[str]:
    if any(diagnosis.is_volume_quorum_off(volume, expected) for volume in volumes):
        return [f"cluster.quorum-type of {volumes[0].name} is none, as after a recovery: run {TaskHint('nodes')}"]
    options = expected.data.gluster_options
    return list(dict.fromkeys(line for volume in volumes for line in gluster.describe_unsafe_options(volume, options)))


def _find_lost_brick_problems(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> list[str]:
    problems, volume_name, brick = [], expected.data.gluster_volume, expected.data.gluster_brick
    for name, status in statuses.items():
        gluster_state = status.gluster
        volume = gluster_state.get_volume(volume_name) if gluster_state is not None else None
        if (
            gluster_state is not None
            and gluster_state.brick != "used"
            and volume is not None
            and name in volume.brick_nodes
        ):
            problems.append(
                f"{name}: {brick} is not the brick it was (it has no Gluster volume ID). Is its disk mounted "
                "(findmnt, /etc/fstab)? If it was emptied, or is another disk: "
                f"'{TaskHint('replace', node=name).line}' has the others fill it"
            )
    return problems


_CHECKS = {
    "hosts": hosts.check_hosts,
    "firewall": _check_firewall,
    "galera": _check_galera,
    "apache": _check_apache,
    "cluster": _check_cluster,
    "gluster": _check_gluster,
    "drupal": site.check_sites,
    "vip": active_node.check_active_node,
    "backup": restore_points.check_restore_points,
}
