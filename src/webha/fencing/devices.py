"""The fence devices that the setting ``fencing`` describes, and their packages and Pacemaker objects."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from webha.cluster.cib import Ban, DesiredCib, FencingLevel, Operation, Primitive
from webha.cluster.state import ClusterNodeState
from webha.fencing.fallback import DEVICE_META, FallbackLimits
from webha.fencing.manifest import PASSWORD_DIR, RESOURCE_PREFIX, TRIAL_SCRIPT_PATH, WATCHDOG_RESOURCE
from webha.secrets import credentials

PASSWORD_NAME = "fence_password"
# These are all fence_ipmilan, which would put the password on ipmitool's command line.
_IPMI_AGENTS = tuple(f"fence_{name}" for name in ("ipmilan", "ipmilanplus", "idrac", "ilo3", "ilo4", "ilo5", "imm"))
_SECRET_PARAMETERS = ("password", "passwd", "snmp_priv_passwd", "hexadecimal_kg")
_MANAGED_PARAMETERS = ("action", "pcmk_host_list", "pcmk_host_map", "pcmk_host_check")
_DEBIAN_WITH_ONE_PACKAGE = 12
_DEFAULT_LIMITS = FallbackLimits(debian=13)
_VIRT_AGENTS = ("fence_virt", "fence_xvm")  # in the package fence-virt
# The agents whose package on Debian 13 is named after another agent.
_PACKAGE_SUFFIXES = {
    **dict.fromkeys(_IPMI_AGENTS, "ipmilan"),
    **dict.fromkeys(("fence_ilo3_ssh", "fence_ilo4_ssh", "fence_ilo5_ssh"), "ilo-ssh"),
    "fence_epsr2": "eps",
    "fence_ilo": "ilo2",
    "fence_lindypdu": "lindy-pdu",
    "fence_tripplite_snmp": "apc-snmp",
    "fence_zvmip": "zvm",
}


@dataclass(frozen=True)
class FenceDevice:
    """The device that fences ``node``; ``password`` is empty if it needs none."""

    node: str
    agent: str
    options: Mapping[str, str]
    password: str = field(default="", repr=False)
    is_trial: bool = field(default=False, repr=False)  # if True, the password is in a script that Pacemaker ignores

    @property
    def id(self) -> str:
        return f"{RESOURCE_PREFIX}{self.node}"

    @property
    def script_path(self) -> str:
        """The script on each node that holds the password, which therefore stays out of the CIB."""
        return TRIAL_SCRIPT_PATH if self.is_trial else f"{PASSWORD_DIR}/{self.node}"

    @property
    def parameters(self) -> dict[str, str]:
        """The owner's options, and the one through which the agent gets the password."""
        key = "ipmitool_path" if self.agent in _IPMI_AGENTS else "password_script"
        return {**self.options, key: self.script_path} if self.password else dict(self.options)


def read_devices(
    fencing: Mapping[str, Mapping[str, str]], nodes: Sequence[str], sbd_nodes: Collection[str] = ()
) -> list[FenceDevice]:
    """Return the nodes' devices. Raises ValueError if a node cannot be fenced, or a device or password is unusable."""
    if (covered := {*fencing, *sbd_nodes}) != set(nodes):
        raise ValueError(
            f"the settings fencing and sbd_nodes name {', '.join(sorted(covered))}, but the nodes are "
            f"{', '.join(nodes)}: every node needs a fence device, SBD or both (docs/fencing.md)"
        )
    names = [name for name in nodes if name in fencing]
    for name in names:
        if secret := next((key for key in _SECRET_PARAMETERS if key in fencing[name]), None):
            raise ValueError(
                f"the setting fencing has {secret} for {name}, which Pacemaker would show and log: remove it, and "
                f"write the password into secrets/{PASSWORD_NAME}"
            )
        if managed := next((key for key in _MANAGED_PARAMETERS if key in fencing[name]), None):
            raise ValueError(
                f"the setting fencing has {managed} for {name}, which pyinfra-webha sets itself: remove it; name the "
                "machine with the parameter plug"
            )
        if twin := next((other for other in names if other != name and fencing[other] == fencing[name]), None):
            raise ValueError(
                f"the setting fencing is the same for {name} and {twin}, so the wrong machine could be switched off: "
                "give each its own ip or plug"
            )
    return [
        FenceDevice(
            name,
            fencing[name]["agent"],
            {key: value for key, value in fencing[name].items() if key != "agent"},
            _read_password(name),
        )
        for name in names
    ]


def _read_password(node: str) -> str:
    for name in (f"{PASSWORD_NAME}_{node}", PASSWORD_NAME):
        if credentials.find_secret(name) or (credentials.SECRETS_DIR / name).exists():
            return credentials.read_supplied_secret(name, f"the fence device of {node} has no usable password")
    return ""


def list_agent_packages(devices: Iterable[FenceDevice], debian: int) -> list[str]:
    """Return the packages for the devices' agents. Debian 13 has a package for each agent."""
    agents = {device.agent for device in devices}
    virt = [] if agents.isdisjoint(_VIRT_AGENTS) else ["fence-virt"]
    names = {_PACKAGE_SUFFIXES.get(agent, agent.removeprefix("fence_")) for agent in agents.difference(_VIRT_AGENTS)}
    if debian > _DEBIAN_WITH_ONE_PACKAGE:
        return [*sorted(f"fence-agents-{name.replace('_', '-')}" for name in names), *virt]
    tools = {"ipmilan": "ipmitool", "virsh": "openssh-client", "openstack": "python3-novaclient"}
    return ["fence-agents", *sorted(package for name, package in tools.items() if name in names), *virt]


def build_fencing_cib(
    devices: Sequence[FenceDevice],
    existing_ids: Iterable[str],
    sbd_nodes: Collection[str],
    sbd_timeout: int,
    limits: FallbackLimits = _DEFAULT_LIMITS,
) -> DesiredCib:
    """Return the CIB objects for the devices and SBD. Other managed devices among ``existing_ids`` are removed.

    Raises ValueError if ``limits`` leave SBD no time to take over from a device.
    """
    operations = (Operation("start", "60s"), Operation("monitor", "60s", "60s"))
    with_fallback = {
        device.node: limits.adjust_parameters(device.parameters, 2 * sbd_timeout)
        for device in devices
        if device.node in sbd_nodes
    }
    primitives = [
        Primitive(
            device.id,
            f"stonith:{device.agent}",
            {"pcmk_host_list": device.node},
            operations,
            with_fallback.get(device.node, device.parameters),
            meta=DEVICE_META if device.node in with_fallback else {},
        )
        for device in devices
    ]
    # The delay matters only with no-quorum-policy=ignore: of two equal halves, the one with the active node then wins.
    properties = {"stonith-enabled": "true", "priority-fencing-delay": "15s"} if devices or sbd_nodes else {}
    if sbd_nodes:
        hosts = {"pcmk_host_list": " ".join(sorted(sbd_nodes))}
        primitives.append(Primitive(WATCHDOG_RESOURCE, "stonith:fence_watchdog", hosts, operations))
        properties["stonith-watchdog-timeout"] = f"{2 * sbd_timeout}s"
    properties |= limits.build_timeout_property(with_fallback)
    # The watchdog must be the last level. Pacemaker skips any other level whose device no running node offers.
    levels = tuple(
        FencingLevel(_format_level_id(device.id, index), device.node, index, device_id)
        for device in devices
        if device.node in with_fallback
        for index, device_id in enumerate((device.id, WATCHDOG_RESOURCE), 1)
    )
    managed_ids = select_managed_ids(existing_ids)
    desired_ids = {*(device.id for device in devices), *(level.id for level in levels)}
    return DesiredCib(
        properties=properties,
        primitives=tuple(primitives),
        fencing_levels=levels,
        # Many management controllers that share a network port cannot be reached from their own machine.
        constraints=tuple(Ban(f"{device.id}-not-on-target", device.id, device.node) for device in devices),
        gone=tuple(sorted({*managed_ids, *list_level_ids(managed_ids)} - desired_ids)),
    )


def list_resource_ids(peers: Mapping[str, ClusterNodeState | None]) -> list[str]:
    """Return the ids of the Pacemaker resources that any of the nodes reports."""
    return [resource_id for peer in peers.values() if peer for resource_id in peer.resources]


def select_managed_ids(resource_ids: Iterable[str]) -> list[str]:
    return [resource_id for resource_id in resource_ids if resource_id.startswith(RESOURCE_PREFIX)]


def list_level_ids(resource_ids: Iterable[str]) -> list[str]:
    """Return the ids that the fencing levels of the managed devices have, if they exist."""
    return [_format_level_id(device_id, index) for device_id in select_managed_ids(resource_ids) for index in (1, 2)]


def _format_level_id(device_id: str, index: int) -> str:
    return f"{device_id}-level-{index}"
