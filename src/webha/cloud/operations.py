"""Operations that set up the virtual IP in OpenStack (how-to §2.3.3).

These operations are added to every host, but only the control machine executes them. pyinfra orders operations by what
the hosts have in common, so operations of a single host would run before the cluster exists.
"""

import json
import sys
from collections.abc import Callable, Sequence
from functools import partial

from pyinfra.api.state import StateStage
from pyinfra.context import host, state

from webha.cloud import decisions, floating_ips, removal, security_groups
from webha.cloud.decisions import DesiredCloud, NeutronRequest
from webha.cloud.facts import OpenStackProject, OutsideVisit
from webha.cloud.security_groups import Access
from webha.cloud.state import Cloud
from webha.cloud.visitor import Outcome
from webha.ground import shell
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import Commands, File, managed_files
from webha.run.context import can_change_membership, get_control_hosts, is_control_host
from webha.run.current import get_run
from webha.run.fact_cache import operation
from webha.run.refusal import refuse_run
from webha.run.summary import add_final_note
from webha_node.system.hints import TaskHint
from webha_node.system.vip import FLOATING_IP_PATH

Planner = Callable[[Cloud, DesiredCloud], list[NeutronRequest]]
# Keeps the address $1, if this node has it, also after Pacemaker has removed it. The kernel drops it in ten minutes.
_KEEP_ADDRESS_SCRIPT = """[ -z "$(ip -oneline address show to "$1/32" scope global)" ] ||
    ip address replace "$1/32" dev lo scope host valid_lft 600 preferred_lft 0"""


class _ProjectCache(dict[tuple[StateStage, str, DesiredCloud, bool], Cloud | None]):
    """A query takes over a second, so the operations of a stage share its result until one of them makes a change."""


def _query_project_cached(cloud_name: str, desired: DesiredCloud, groups: bool = False) -> Cloud | None:
    groups = groups or desired.security_group is not None
    key = (state.current_stage, cloud_name, desired, groups)
    cache = get_run().get_part(_ProjectCache)
    if key not in cache:
        cache[key] = get_control_hosts()[0].get_fact(
            OpenStackProject,
            cloud=cloud_name,
            addresses=desired.addresses,
            tag=desired.tag,
            floating_ip=desired.floating_ip,
            groups=groups,
        )
    return cache[key]


def read_vip_port_mac(cloud_name: str, desired: DesiredCloud) -> str | None:
    """Return the MAC address of the virtual IP's port, or None if there is no such port. Raises ValueError."""
    project = _query_project_cached(cloud_name, desired)
    port = decisions.find_vip_port(project, desired) if project else None
    return port.mac if port else None


def _read_floating_ip(cloud_name: str, desired: DesiredCloud, groups: bool = False) -> tuple[Cloud, str]:
    """Return the project, and the floating IP that leads to the virtual IP. Refuse if there is none."""
    project = _query_project_cached(cloud_name, desired, groups)
    try:
        address = project and floating_ips.find_associated_address(project, desired)
    except ValueError as error:
        raise shell.RefusedError(str(error)) from error
    if not project or not address:
        raise shell.RefusedError(f"no floating IP is associated with {desired.vip} yet: run {TaskHint('cloud')}")
    return project, address


def _is_dry_run() -> bool:
    return "--dry" in sys.argv


def _report_in_dry_run(message: str) -> None:
    """Add a message to the final summary of a dry run.

    pyinfra's ``--dry`` lists only the names of the operations that would make a change.
    """
    if _is_dry_run():
        add_final_note(message)


def _apply_plan(
    planner: Planner, cloud_name: str, desired: DesiredCloud, noop_message: str, groups: bool = False
) -> Commands:
    if not is_control_host():
        host.noop("the control machine does it")
        return
    project = _query_project_cached(cloud_name, desired, groups)
    if project is None:
        raise shell.RefusedError("cannot parse OpenStack's response: run the same command with -vv to see the query")
    try:
        requests = planner(project, desired)
    except ValueError as error:
        if isinstance(error, decisions.PendingError):
            _report_in_dry_run(f"cloud {cloud_name}, to do: {error.work}")
        elif _is_dry_run():
            refuse_run(str(error))
        raise shell.RefusedError(str(error)) from error
    if not requests:
        host.noop(noop_message)
        return
    for request in requests:
        _report_in_dry_run(f"cloud {cloud_name}, to do: {request.says}")
    yield shell.build_script(
        'exec "$@"',
        *(sys.executable, "-m", "webha.cloud.neutron", "apply", "--cloud", cloud_name),
        stdin=json.dumps([request.to_json() for request in requests]),
    )
    get_run().get_part(_ProjectCache).clear()


@operation()
def vip_port(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Reserve the virtual IP with an unbound Neutron port, so that nothing else is given the address.

    An existing unbound port is reused. The operation fails if an instance owns the port, or if the nodes are not in
    exactly one common network.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration

    Example::

        vip_port(cloud_name="production", wanted=build_desired_cloud(settings, nodes))
    """
    yield from _apply_plan(decisions.plan_vip_port, cloud_name, wanted, f"a port holds {wanted.vip}")


@operation()
def address_pairs(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Add the virtual IP to the allowed address pairs of every node's port.

    Pairs that others added are kept.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration

    Example::

        address_pairs(cloud_name="production", wanted=build_desired_cloud(settings, nodes))
    """
    yield from _apply_plan(decisions.plan_address_pairs, cloud_name, wanted, f"every node's port allows {wanted.vip}")


@operation()
def security_group(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Create a security group with rules for the ports in :mod:`webha.ground.ports`.

    Rules that others added to the group are kept. The operation fails if an unmanaged group has the same name.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration; nothing is done if its ``security_group`` is None

    Example::

        security_group(cloud_name="production", wanted=build_desired_cloud(settings, nodes))
    """
    yield from _apply_plan(security_groups.plan_security_group, cloud_name, wanted, "the security group has its rules")


@operation()
def attach_security_group(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Add the managed security group to every node's port, keeping the port's other groups.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration; nothing is done if its ``security_group`` is None

    Example::

        attach_security_group(cloud_name="production", wanted=build_desired_cloud(settings, nodes))
    """
    yield from _apply_plan(security_groups.plan_group_attachments, cloud_name, wanted, "every node's port has it")


@operation()
def floating_ip(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Associate a floating IP with the virtual IP's port, allocating one if necessary.

    The operation fails if the floating IP is associated with something else, unless ``wanted.takeover`` is set.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration; if its ``floating_ip`` is None, any address will do

    Example::

        floating_ip(cloud_name="production", wanted=build_desired_cloud(settings, nodes))
    """
    noop_message = f"{wanted.floating_ip or 'a floating IP'} is associated with {wanted.vip}"
    yield from _apply_plan(floating_ips.plan_floating_ip, cloud_name, wanted, noop_message)


@operation()
def trusted_floating_ip(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Tell this node which floating IP OpenStack has chosen, so that the site accepts it as a host name.

    Run it on the nodes, after :func:`floating_ip`. The summary at the end of the run names the address.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration
    """
    _, address = _read_floating_ip(cloud_name, wanted)
    add_final_note(f"The floating IP is {address}: http://{address}/. Point the site's DNS names at it.")
    text = f"# {MANAGED_HEADER} (tasks/vip.py).\n{address}\n"
    yield from managed_files._inner(files=[File(str(FLOATING_IP_PATH), text)])


@operation()
def keep_former_vip(address: str) -> Commands:
    """Let this node go on serving the former virtual IP, so that visitors notice no change of ``vip``.

    Run it on the nodes, before Pacemaker changes the address. The floating IP can follow only afterwards.

    + address: the former virtual IP
    """
    yield shell.build_script(_KEEP_ADDRESS_SCRIPT, address)


@operation()
def floating_ip_reachable(cloud_name: str, wanted: DesiredCloud, schemes: Sequence[str]) -> Commands:
    """Check that the floating IP leads to the site, by a request from the control machine.

    If that machine does not reach the floating IPs at all, the operation checks the security groups' rules instead.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration
    + schemes: URL schemes to check, "http" and/or "https"
    """
    if not state.is_executing:
        return
    project, address = _read_floating_ip(cloud_name, wanted)
    neighbours = [floating.address for floating in project.floating if floating.fixed in dict(wanted.nodes).values()]
    for scheme in schemes:
        url, port = f"{scheme}://{address}/", 443 if scheme == "https" else 80
        outcome = get_control_hosts()[0].get_fact(OutsideVisit, url=url, neighbours=neighbours)
        if outcome is Outcome.SERVED:
            continue
        project, _ = _read_floating_ip(cloud_name, wanted, groups=True)
        access = security_groups.find_access(project, wanted, port)
        if access is Access.SOME:
            add_final_note(f"{url} could not be checked, because the security groups admit only some addresses.")
            continue
        if outcome is Outcome.SILENT or access is Access.NOBODY:
            reason = floating_ips.explain_silence(project, wanted, port)
            raise shell.RefusedError(f"the site does not answer at {url}. {reason}")
        add_final_note(
            f"{url} could NOT be checked, because this machine does not reach the floating IPs. Open it elsewhere."
        )
    host.noop(f"{address} leads to {wanted.vip}")
    yield from ()  # an operation must be a generator, and this one has no command


@operation()
def remove_previous_vip(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Remove the managed ports and address pairs that belong to a previous virtual IP or a former node.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the desired OpenStack configuration, with the current virtual IP
    """
    planner = partial(removal.plan_previous_vip_removal, knows_members=can_change_membership())
    yield from _apply_plan(planner, cloud_name, wanted, "nothing is left of a former virtual IP")


@operation()
def remove_cloud_resources(cloud_name: str, wanted: DesiredCloud) -> Commands:
    """Remove all managed resources from the OpenStack project.

    Managed resources are recognised by their tags. Everything else is left alone.

    + cloud_name: name of the cloud in clouds.yaml, or ``envvars``
    + wanted: the cluster's OpenStack configuration, which determines the tags
    """
    yield from _apply_plan(removal.plan_full_removal, cloud_name, wanted, "nothing to remove", groups=True)
