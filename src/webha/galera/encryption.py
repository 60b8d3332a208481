"""Switching Galera's replication traffic to TLS and back without losing a cluster member.

With ``socket.dynamic``, a node accepts both plain and TLS connections, and uses TLS with peers that do. In a first
round of restarts every member is set to accept both. In a second round it is set to the desired kind only.

To detect which kind a peer uses, a node blocks for half a second. During the switch, the timeouts are therefore relaxed
regardless of the failover settings, so that no node is suspected because of that pause.
"""

from collections.abc import Mapping
from typing import Literal

from webha.galera.state import GaleraNodeStates
from webha.ground.problem import Problem, build_problem
from webha_node.system.hints import TaskHint

TlsMode = Literal["off", "either", "on"]

# Galera's defaults, which can be set at run time
RELAXED_TIMEOUTS = {
    "evs.inactive_timeout": "PT15S",
    "evs.suspect_timeout": "PT5S",
}


def build_provider_options(mode: TlsMode, key_path: str, ca_path: str, configured: Mapping[str, str]) -> dict[str, str]:
    """Return Galera's provider options: the TLS options for ``mode`` plus the ``configured`` ones.

    ``key_path`` and ``ca_path`` are paths on the node.
    """
    if mode == "off":
        return dict(configured)
    timeouts = (
        RELAXED_TIMEOUTS | {"evs.inactive_check_period": "PT0.5S", "gmcast.peer_timeout": "PT3S"}
        if mode == "either"
        else {}
    )
    return {
        "socket.ssl": "yes",
        "socket.ssl_key": key_path,
        "socket.ssl_cert": key_path,
        "socket.ssl_ca": ca_path,
        "socket.dynamic": "yes" if mode == "either" else "no",
        **configured,
        **timeouts,
    }


def reject_tls_options(configured: Mapping[str, str]) -> Mapping[str, str]:
    """Return the options unchanged, or raise ValueError if they set one that ``galera_tls`` controls."""
    if conflicting := sorted(configured.keys() & build_provider_options("on", "", "", {}).keys()):
        raise ValueError(
            f"wsrep_provider_options sets {', '.join(conflicting)}: only galera_tls turns TLS on or off, "
            "so remove it from wsrep_provider_options"
        )
    return configured


def choose_next_tls_mode(members: GaleraNodeStates, *, encrypted: bool) -> TlsMode:
    """Return the TLS mode to configure next on all nodes.

    That is the desired mode, or ``either`` while a running member accepts only the opposite kind of connection.
    """
    opposite_mode = "off" if encrypted else "on"
    desired_mode: TlsMode = "on" if encrypted else "off"
    return (
        "either"
        if any(member is not None and member.tls_mode == opposite_mode for member in members.values())
        else desired_mode
    )


def find_tls_mismatches(members: GaleraNodeStates, *, encrypted: bool) -> list[Problem]:
    """Describe each running member whose TLS mode differs from ``galera_tls``."""
    desired_mode = "on" if encrypted else "off"
    descriptions = {"off": "without TLS", "either": "with or without TLS", "on": "with TLS only"}
    problems = []
    for name, member in sorted(members.items()):
        if member is not None and member.tls_mode is not None and member.tls_mode != desired_mode:
            text = f"MariaDB talks to the other members {descriptions[member.tls_mode]}, but galera_tls is {encrypted}"
            problems.append(build_problem("settings-differ", text, TaskHint("galera")).found_on(name))
    return problems
