"""Diskless SBD: its state on a node, and the decisions that follow from that state."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import ClassVar

from webha.cluster.facts import RUNNING_CONF_PATH
from webha.fencing.manifest import SBD_CONFIG_PATH, SBD_DROP_IN, WATCHDOG_MODULE_PATH
from webha.ground import probe, render
from webha.ground.conversions import JsonSerializable
from webha.ground.fact import Probe
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import File

# The watchdog's state comes from sysfs, because opening the device would arm it.
_FLAG_TESTS = {
    "is_container": "systemd-detect-virt --quiet --container",
    "has_watchdog": "[ -c /dev/watchdog ]",
    "is_watchdog_open": "grep -qsx active /sys/class/watchdog/watchdog0/state",
    "is_corosync_running": f"systemctl -q is-active corosync && grep -qsF '{MANAGED_HEADER}' {RUNNING_CONF_PATH}",
    "is_enabled": "systemctl -q is-enabled sbd.service",
    "is_required": "systemctl show -P Requires corosync.service | grep -qwF sbd.service",
    "is_running": "systemctl -q is-active sbd.service",
    "is_stale": f"[ {SBD_CONFIG_PATH} -nt /run/sbd.pid ]",
}
# Prints the driver behind /dev/watchdog if it is one that udev does not load. ipmi_watchdog has no entry in sysfs.
_MODULE_SCRIPT = """case $(cat /sys/class/watchdog/watchdog0/identity 2>/dev/null) in
  "Software Watchdog") echo softdog ;;
  "") [ ! -d /sys/module/ipmi_watchdog ] || echo ipmi_watchdog ;;
esac"""


@dataclass(frozen=True)
class SbdState(JsonSerializable):
    """The state of SBD and the watchdog on one node."""

    configuration: str = ""  # empty unless this project wrote the file
    is_container: bool = False
    has_watchdog: bool = False
    is_watchdog_open: bool = False
    is_corosync_running: bool = False  # with this project's configuration; a deploy stops Debian's default cluster
    is_enabled: bool = False
    is_required: bool = False  # systemd has loaded Corosync's dependency on SBD
    is_running: bool = False
    is_stale: bool = False  # the configuration has changed since SBD started
    watchdog_module: str = ""  # the watchdog's driver, if it does not load by itself

    def needs_restart(self, configuration: str | None) -> bool:
        """Return True if Corosync must restart for SBD to run with ``configuration``, or to stop if that is None."""
        if configuration is None:
            return bool(self.configuration) and self.is_running
        is_current = self.is_running and not self.is_stale and self.configuration.strip() == configuration.strip()
        return self.is_corosync_running and not is_current


class Sbd(Probe[SbdState]):
    """Whether this node can run SBD, and whether it does."""

    unreadable = "cannot read the state of SBD on this node: check systemctl status sbd"
    lasting: ClassVar = False

    def command(self) -> str:
        """Return the script that reads the configuration and prints the name of each flag that is true."""
        return probe.build_script(
            {
                "configuration": f"! grep -qsF '{MANAGED_HEADER}' {SBD_CONFIG_PATH} || cat {SBD_CONFIG_PATH}",
                "flags": "\n".join(
                    f"if {test} 2>/dev/null; then echo {flag}; fi" for flag, test in _FLAG_TESTS.items()
                ),
                "module": _MODULE_SCRIPT,
            }
        )

    def answer(self, answers: probe.Answers) -> SbdState:
        flags = {flag: flag in answers["flags"].lines for flag in _FLAG_TESTS}
        return SbdState(answers["configuration"].text, watchdog_module=answers["module"].text.strip(), **flags)


def render_sbd_config(timeout: int) -> str:
    return render.render("fencing/sbd.j2", timeout=timeout)


def build_sbd_files(configuration: str, state: SbdState | None) -> list[File]:
    """Return SBD's configuration, Corosync's drop-in and, if needed, the file that loads the watchdog's driver."""
    return [
        File(SBD_CONFIG_PATH, configuration, shipped=True),
        File(SBD_DROP_IN, render.render("fencing/corosync-sbd.service.conf.j2")),
        *(
            [File(WATCHDOG_MODULE_PATH, render.render("fencing/watchdog.conf.j2", module=state.watchdog_module))]
            if state and state.watchdog_module
            else []
        ),
    ]


def list_nodes_to_restart(
    states: Mapping[str, SbdState | None], sbd_nodes: Collection[str], configuration: str
) -> list[str]:
    """Return the nodes on which SBD must start, stop or load ``configuration`` while Corosync is running."""
    return [
        name
        for name, state in states.items()
        if state is not None and state.needs_restart(configuration if name in sbd_nodes else None)
    ]


def has_sbd_leftovers(states: Mapping[str, SbdState | None], has_watchdog_resource: bool) -> bool:
    """Return True if a node has managed SBD, or if Pacemaker relies on SBD although no node starts it any more."""
    if any(state and state.configuration for state in states.values()):
        return True
    return has_watchdog_resource and all(state and not state.is_enabled for state in states.values())


def find_sbd_problems(
    states: Mapping[str, SbdState | None], sbd_nodes: Collection[str], configuration: str
) -> list[str]:
    """Return the reasons why SBD cannot be set up as the settings say."""
    problems = [
        f"{name} is in sbd_nodes, but {obstacle}"
        for name, state in states.items()
        if name in sbd_nodes and (obstacle := _describe_obstacle(state))
    ]
    stopped = [name for name, state in states.items() if state is None or not state.is_corosync_running]
    if not problems and stopped and list_nodes_to_restart(states, sbd_nodes, configuration):
        problems.append(
            f"changing SBD restarts Corosync node by node, but it is not running on {', '.join(stopped)}: "
            "deploy with the previous sbd_nodes and sbd_timeout first"
        )
    return problems


def _describe_obstacle(state: SbdState | None) -> str:
    if state is None:
        return "the state of its watchdog cannot be read: check that the node is reachable, then run this again"
    if state.is_container:
        return "it is a container, where SBD would reset the host: use a fence agent (docs/fencing.md)"
    if not state.configuration and (state.is_enabled or state.is_running):
        return "SBD was set up there by hand: to keep it, set stonith_enabled = True instead (docs/fencing.md)"
    if not state.has_watchdog:
        return "it has no /dev/watchdog: add one to the machine, or run 'modprobe softdog' there (docs/fencing.md)"
    if state.is_watchdog_open and not state.is_running:
        return "another program uses its watchdog: fuser -v /dev/watchdog*"
    return ""
