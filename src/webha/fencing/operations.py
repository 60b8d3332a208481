"""Operations that check the fence devices, wait until Pacemaker runs them, and use them without Pacemaker."""

from collections.abc import Sequence
from hashlib import sha256

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.fencing.devices import FenceDevice
from webha.fencing.manifest import CHECK_MARKER_PATH
from webha.ground import shell
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.facts import Files
from webha.machine.operations import Commands, File, managed_files
from webha.run.fact_cache import operation, read_or_refuse

# $1 is the agent and $2 the node. The agent reads its parameters from standard input, as it does under Pacemaker. It
# exits with 2 if the machine is off, and only warns about a parameter that it does not know.
_CHECK_SCRIPT = """
status=0; output=$(timeout 60 "/usr/sbin/$1" 2>&1) || status=$?
case $status:$output in
  *"Ignoring unknown option"*) problem="has a parameter that $1 does not know" ;;
  0:*) exit 0 ;;
  2:*) problem="reports that its machine is off, so it controls another one" ;;
  124:*) problem="did not answer within 60 s" ;;
  *) problem="cannot be used from this node" ;;
esac
echo "refused: the fence device of $2 $problem: check the setting fencing and secrets/fence_password." \
  "$1 says: $(printf %s "$output" | grep . | tail -n 3 | tr '\n' ' ')" >&2
exit 1
"""
_SWITCH_OFF_SCRIPT = """
output=$(timeout 180 "/usr/sbin/$1" 2>&1) && exit 0
echo "refused: $2 could not be fenced. Make sure that it is off, and name it in --data off=NAME,NAME." \\
  "$1 says: $(printf %s "$output" | grep . | tail -n 3 | tr '\\n' ' ')" >&2
exit 1
"""


def _build_agent_command(script: str, device: FenceDevice, action: str) -> StringCommand:
    lines = [f"{key}={value}" for key, value in device.parameters.items() if not key.startswith("pcmk_")]
    return shell.build_script(script, device.agent, device.node, stdin=[*lines, f"action={action}"])


@operation()
def check_devices(devices: Sequence[FenceDevice]) -> Commands:
    """Check that this node reaches the devices of all other nodes, and that they report their machines as on.

    It switches nothing. Does nothing if this node has already checked the same parameters and passwords, unless
    Pacemaker reports a failing device.

    + devices: the devices of all nodes

    Example::

        check_devices(devices=read_devices(settings.fencing, ["web1", "web2", "web3"]))
    """
    digest = sha256(repr([(device, device.password) for device in devices]).encode()).hexdigest()
    marker = File(CHECK_MARKER_PATH, f"# {MANAGED_HEADER} (tasks/fencing.py)\n{digest}\n", mode="600")
    stored = read_or_refuse(Files, f"cannot read {marker.path}", paths=(marker.path,))[marker.path]
    status = read_or_refuse(Cluster, "cannot read the state of Pacemaker on this node").status
    failing = status.fencing_state.failing_devices if status is not None else ()
    if not marker.needs_update(stored) and not any(device.id in failing for device in devices):
        host.noop("this node has reached all fence devices")
        return
    for device in devices:
        if device.node != host.name:
            yield _build_agent_command(_CHECK_SCRIPT, device, "status")
    yield from managed_files._inner(files=[marker])


@operation()
def wait_for_devices(devices: Sequence[FenceDevice], seconds: int = 120) -> Commands:
    """Wait until Pacemaker runs every device, after clearing its earlier failures. Run it on one node only.

    + devices: the devices of all nodes
    + seconds: how long to wait for each device

    Example::

        wait_for_devices(devices=read_devices(settings.fencing, ["web1", "web2", "web3"]))
    """
    status = read_or_refuse(Cluster, "cannot read the state of Pacemaker on this node").status
    pending = [
        device.id
        for device in devices
        if status is None or not status.get_active_nodes(device.id) or device.id in status.fencing_state.failing_devices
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

    Example::

        switch_off_nodes(devices=[FenceDevice("web2", "fence_ipmilan", {"ip": "192.0.2.102"})])
    """
    for device in devices:
        yield _build_agent_command(_SWITCH_OFF_SCRIPT, device, "off")
