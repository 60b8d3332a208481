"""Checks of the Pacemaker properties that guard against split brain: quorum policy and fencing."""

from collections.abc import Mapping

from webha.ground.problem import DEPLOY_HINT, Problem, build_problem
from webha_node.system.crm_mon import CrmStatus
from webha_node.system.hints import TaskHint

_SPLIT_BRAIN_PROPERTIES = {
    "no-quorum-policy": "what a node without the majority does",
    "stonith-enabled": "whether a node that does not answer is switched off first",
}

_LEGACY_VALUES = {"suicide": "fence"}  # "suicide" is Pacemaker's older name for "fence"


def build_cluster_properties(stonith_enabled: bool | None, other_properties: Mapping[str, str]) -> dict[str, str]:
    """Return the Pacemaker properties for the settings; with ``stonith_enabled`` None, fencing is left as it is."""
    fencing = {} if stonith_enabled is None else {"stonith-enabled": str(stonith_enabled).lower()}
    return {**fencing, **other_properties}


def find_unsafe_properties(
    status: CrmStatus | None, desired: Mapping[str, str], has_sbd: bool = False
) -> list[Problem]:
    """Describe the split-brain properties that differ from ``desired``, and fencing without a device.

    With fencing enabled but no fencing device, Pacemaker starts no resources. Diskless SBD needs no device.
    """
    if status is None:
        return []
    problems = []
    for name, meaning in _SPLIT_BRAIN_PROPERTIES.items():
        current = status.properties.get(name)
        if name not in desired or current is None:
            continue
        if _LEGACY_VALUES.get(current, current) != _LEGACY_VALUES.get(desired[name], desired[name]):
            task = DEPLOY_HINT if desired[name] == "true" else TaskHint("cluster")  # devices are checked first
            code = "fence-setting" if name == "stonith-enabled" else "settings-differ"
            text = f"Pacemaker's property {name} is {current}, but the settings say {desired[name]} ({meaning})"
            problems.append(build_problem(code, text, task, f"run {task}, or correct the setting"))
    if status.properties.get("stonith-enabled") == "true" and not (status.fencing or has_sbd):
        text = "stonith-enabled is true, but there is no fencing device, so Pacemaker starts nothing"
        command = "crm configure property stonith-enabled=false"
        problems.append(build_problem("fence-device", text, command, f"configure one, or {command}"))
    return problems
