"""Operations that check and use the fence devices, wait until Pacemaker runs them, and start or stop SBD."""

from collections.abc import Sequence
from dataclasses import replace
from hashlib import sha256
from shlex import quote

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.cluster.online import build_online_wait_command
from webha.fencing.devices import FenceDevice
from webha.fencing.manifest import CHECK_MARKER_PATH, TRIAL_SCRIPT_PATH
from webha.fencing.sbd import Sbd, render_sbd_config
from webha.ground import shell
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.render import render
from webha.ground.scripts import load_script
from webha.machine.facts import Files
from webha.machine.operations import Commands, File, build_write_command, managed_files
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.system.hints import OptionHint, TaskHint


def _build_agent_command(script: str, device: FenceDevice, action: str) -> StringCommand:
    lines = [f"{key}={value}" for key, value in device.parameters.items() if not key.startswith("pcmk_")]
    return shell.build_script(script, device.agent, device.node, TRIAL_SCRIPT_PATH, stdin=[*lines, f"action={action}"])


def render_password_script(device: FenceDevice) -> File:
    return File(device.script_path, render("fencing/password.sh.j2", password=quote(device.password)), "700")


@operation()
def check_devices(devices: Sequence[FenceDevice]) -> Commands:
    """Check that this node reaches the devices of all other nodes, and that they report their machines as on.

    It switches nothing, and leaves the passwords that Pacemaker uses in place. Does nothing if this node has already
    checked the same parameters and passwords, unless Pacemaker reports a failing device.

    + devices: the devices of all nodes
    """
    digest = sha256(repr([(device, device.password) for device in devices]).encode()).hexdigest()
    marker = File(CHECK_MARKER_PATH, f"# {MANAGED_HEADER} (tasks/fencing.py)\n{digest}\n", mode="600")
    stored = read_or_refuse(Files, paths=(marker.path,))[marker.path]
    status = read_or_refuse(Cluster).status
    failing = status.fencing_state.failing_devices if status is not None else ()
    if not marker.needs_update(stored) and not any(device.id in failing for device in devices):
        host.noop("this node has reached all fence devices")
        return
    for device in (replace(device, is_trial=True) for device in devices if device.node != host.name):
        if device.password:
            yield build_write_command(render_password_script(device))
        yield _build_agent_command(load_script("fencing/check_device"), device, "status")
    yield from managed_files._inner(files=[marker])


@operation()
def wait_for_devices(ids: Sequence[str], seconds: int = 120) -> Commands:
    """Wait until Pacemaker runs every device, after clearing its earlier failures. Run it on one node only.

    + ids: the resource ids of the devices
    + seconds: how long to wait for each device
    """
    status = read_or_refuse(Cluster).status
    pending = [
        device_id
        for device_id in ids
        if status is None or not status.get_active_nodes(device_id) or device_id in status.fencing_state.failing_devices
    ]
    if not pending:
        host.noop("Pacemaker runs all fence devices")
    for device_id in pending:
        yield shell.build_command("crm_resource", "--cleanup", "--resource", device_id)
        yield shell.build_wait_command(
            f'timeout 10 crm_mon -1 --output-as=xml | grep -q \'<resource id="{device_id}".* role="Started"\'',
            seconds,
            f"Pacemaker to start {device_id}",
            "timeout 10 crm_mon -1rf",
        )


@operation()
def switch_off_nodes(devices: Sequence[FenceDevice]) -> Commands:
    """Switch machines off through their fence agents. Fails unless each agent confirms that its machine is off.

    + devices: the devices of the machines to switch off
    """
    for device in devices:
        yield _build_agent_command(
            load_script("fencing/switch_off", OFF_OPTION=OptionHint("off", "NAME,NAME")), device, "off"
        )


@operation()
def enable_sbd() -> Commands:
    """Make SBD start with Corosync. Refuses in a container, where SBD would reset the host."""
    state = read_or_refuse(Sbd)
    if state.is_container:
        raise shell.RefusedError(
            "this node is a container, where SBD would reset the host: remove the node from sbd_nodes"
        )
    # Debian's package enables the unit without reloading systemd. "systemctl enable" reloads it.
    if state.is_enabled and state.is_required:
        host.noop("SBD starts with Corosync")
    else:
        yield shell.build_command("systemctl", "-q", "enable", "sbd.service")


@operation()
def restart_for_sbd(enabled: bool, nodes: Sequence[str], seconds: int = 180) -> Commands:
    """Restart Corosync and Pacemaker, so that SBD starts or stops with them. Run it on one node at a time.

    It is not idempotent. It waits until all nodes are online, both before and after the restart.

    + enabled: whether SBD is to run afterwards; if so, it must already be enabled
    + nodes: names of all nodes in the cluster
    + seconds: how long to wait for the nodes
    """
    yield build_online_wait_command(nodes, seconds)
    yield shell.build_script(load_script("fencing/restart_for_sbd"), "yes" if enabled else "no")
    yield build_online_wait_command(nodes, seconds)


@operation()
def require_sbd(nodes: Sequence[str], timeout: int) -> Commands:
    """Fail if this node is one of ``nodes`` and does not run SBD with ``timeout``, or if it is not and still has SBD.

    Pacemaker would otherwise count the node as fenced although nothing resets it, or exit at its next start.

    + nodes: names of the nodes that must run SBD
    + timeout: the watchdog's timeout in seconds
    """
    state = read_or_refuse(Sbd)
    if host.name in nodes and (not state.is_running or state.needs_restart(render_sbd_config(timeout))):
        yield shell.build_refusal(f"SBD is not running with the current settings: run {TaskHint('deploy')}")
    elif host.name not in nodes and state.configuration:
        yield shell.build_refusal(f"SBD is still set up here, and this step cannot remove it: run {TaskHint('deploy')}")
    else:
        host.noop("SBD runs where it should")
