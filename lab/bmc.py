"""A management controller for each node: OpenIPMI's ipmi_sim, whose power commands cut and boot the node.

ipmi_sim runs in the hub's namespaces, where it cannot start a node. It therefore only exchanges files with
:mod:`lab.bmc_power`. A file ``NODE.delay`` slows each answer by that many seconds, and ``NODE.dead`` fails it.
"""

import shutil
import sys

from lab.cgroup import Cgroup
from lab.layout import GATEWAY, HUB_NAMESPACE, NODES, RUN_DIR, LabError, Node

USER, PASSWORD = "admin", "lab's$bmc"
DIRECTORY = RUN_DIR / "bmc"
_CGROUP = Cgroup("bmc")
_CONTROL_SCRIPT = """\
#!/bin/sh
[ ! -e "$1.dead" ] || exit 1
[ ! -e "$1.delay" ] || sleep "$(cat "$1.delay")"
case "$2 $3" in
    "get power") echo "power:$(cat "$1.power")" ;;
    "set power") echo "$4" > "$1.new"; mv "$1.new" "$1.request" ;;
esac
"""
_EMULATOR_COMMANDS = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n"


def get_port(node: Node) -> int:
    return 6230 + NODES.index(node)


def build_fencing_setting() -> dict[str, dict[str, str]]:
    """Return the value of the setting ``fencing`` for the lab's controllers."""
    common = {"agent": "fence_ipmilan", "ip": GATEWAY, "username": USER, "lanplus": "1", "cipher": "3"}
    return {node.name: {**common, "ipport": str(get_port(node))} for node in NODES}


def start_controllers() -> None:
    if shutil.which("ipmi_sim") is None:
        raise LabError("openipmi is not installed: run script/setup --tests")
    DIRECTORY.mkdir()
    (DIRECTORY / "control").write_text(_CONTROL_SCRIPT)
    (DIRECTORY / "commands").write_text(_EMULATOR_COMMANDS)
    for node in NODES:
        config = DIRECTORY / f"{node.name}.conf"
        config.write_text(
            f'name "{node.name}"\nset_working_mc 0x20\nstartlan 1\naddr {GATEWAY} {get_port(node)}\npriv_limit admin\n'
            f"allowed_auths_admin md5\nguid {get_port(node):032x}\nendlan\n"
            f'chassis_control "sh {DIRECTORY}/control {DIRECTORY / node.name}"\n'
            f'user 2 true "{USER}" "{PASSWORD}" admin 60 md5\n'
        )
        simulator = ("ipmi_sim", "-n", "-p", "-c", str(config), "-f", f"{DIRECTORY}/commands", "-s", str(DIRECTORY))
        _CGROUP.start("ip", "netns", "exec", HUB_NAMESPACE, *simulator, log=DIRECTORY / "log")
    _CGROUP.start(sys.executable, "-P", "-m", "lab.bmc_power", log=DIRECTORY / "log")


def stop_controllers() -> None:
    _CGROUP.kill()
    shutil.rmtree(DIRECTORY, ignore_errors=True)
