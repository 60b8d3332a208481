"""Gluster's TLS settings for management (secure-access) and data traffic (client.ssl, server.ssl).

glusterd, bricks and clients each use either TLS or plain connections, never both. A volume in use is therefore switched
one brick at a time (:mod:`webha.gluster.rolling_restart`), which works because volfiles set TLS for each brick
separately. Source: Gluster's administrator guide, "SSL".
"""

from collections.abc import Mapping, Sequence

from webha.gluster.state import GlusterNodeState, Volume
from webha.ground.problem import Problem, build_problem
from webha_node.system.hints import TaskHint

_DATA_TLS_OPTIONS = ("client.ssl", "server.ssl")


def build_tls_options(allowed: Sequence[str], *, tls: bool) -> dict[str, str]:
    """Return the volume options that enable TLS, or an empty dict if ``tls`` is false.

    ``allowed`` lists the certificate names that may mount the volume.
    """
    return dict.fromkeys(_DATA_TLS_OPTIONS, "on") | {"auth.ssl-allow": ",".join(allowed)} if tls else {}


def reject_tls_options(configured: Mapping[str, str]) -> Mapping[str, str]:
    """Return the options unchanged, or raise ValueError if they set one that ``gluster_tls`` controls."""
    if conflicting := sorted(configured.keys() & {*_DATA_TLS_OPTIONS, "auth.ssl-allow"}):
        raise ValueError(
            f"gluster_options sets {', '.join(conflicting)}: remove that from gluster_options, "
            "and use gluster_tls to turn TLS on or off"
        )
    return configured


def is_tls_enabled(volume: Volume) -> bool:
    """Return True if the options of ``volume`` enable TLS for both clients and bricks."""
    return all(volume.options.get(option) == "on" for option in _DATA_TLS_OPTIONS)


def needs_management_tls(states: Mapping[str, GlusterNodeState | None], *, tls: bool) -> bool:
    """Return True if glusterd must use TLS on a node that has no volume yet.

    Such a node follows the nodes that have a volume. If there are none, it follows ``tls``.
    """
    tls_flags = [state.management for state in states.values() if state is not None and state.known]
    return any(tls_flags) if tls_flags else tls


def describe_tls_mismatches(states: Mapping[str, GlusterNodeState | None], volume: str, *, tls: bool) -> list[Problem]:
    """Describe where Gluster's use of TLS differs from ``tls``; nodes that do not answer are skipped."""
    active_states = {
        name: state for name, state in sorted(states.items()) if state is not None and state.glusterd == "active"
    }
    descriptions = {True: "with TLS only", False: "without TLS"}
    step, problems = TaskHint("gluster"), []
    for name, state in active_states.items():
        if state.management != tls:
            text = f"glusterd talks to the others {descriptions[state.management]}"
            problems.append(build_problem("settings-differ", text, step).found_on(name))
    existing_volume = next(filter(None, (state.get_volume(volume) for state in active_states.values())), None)
    if existing_volume is not None and is_tls_enabled(existing_volume) != tls:
        text = f"the volume {volume} is served {descriptions[not tls]}, which differs from the setting gluster_tls"
        problems.append(build_problem("settings-differ", text, step))
    interruption = build_problem("settings-differ", "a change to or from TLS was interrupted", step)
    return problems + [interruption.found_on(name) for name, state in active_states.items() if state.moving]
