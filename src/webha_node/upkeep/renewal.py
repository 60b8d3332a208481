"""One node's turn in a rolling restart or package upgrade.

The node leaves service, upgrades its packages, restarts whatever runs replaced code, and returns to service. The next
turn resumes an interrupted one: the node's note shows that it is out of service, and dpkg and the running processes
show what is left to do.
"""

import json
from dataclasses import dataclass

from webha_node.upkeep import boot_loader, left_out, outdated, pacemaker, packages, service, services
from webha_node.upkeep.values import UpkeepError, Values

NEEDED, ALWAYS, NEVER = "needed", "always", "never"


@dataclass(frozen=True)
class Plan:
    """The upgrades and restarts that a node needs."""

    packages: list[str]  # packages that an upgrade would install
    units: list[str]  # units that run replaced code
    machine: str  # reason why a reboot is needed; empty if it is not


def _plan(*, upgrade: bool) -> Plan:
    outdated_units = outdated.units()
    if upgrade:
        packages.refresh_lists()
    pending = packages.pending() if upgrade else []
    if boot_loader.PACKAGE in pending and (problem := boot_loader.find_problem()):
        raise UpkeepError(f"this node {problem}")
    return Plan(pending, sorted(filter(services.is_renewable, outdated_units)), outdated.machine(outdated_units))


def plan(_: Values, upgrade: bool) -> str:
    """Return this node's pending upgrades and restarts as JSON."""
    return json.dumps(vars(_plan(upgrade=upgrade)))


def renew(values: Values, upgrade: bool, restart: bool, reboot: str) -> str:
    """Take this node out of service, apply its upgrades and restarts, and return it to service.

    ``upgrade`` installs newer packages. ``restart`` restarts all cluster services, not only those that run replaced
    code. ``reboot`` is ``needed``, ``always`` or ``never``. The result is ``reboot`` if the caller must reboot the
    machine before the node can return.
    """
    update_plan = _plan(upgrade=upgrade)
    planned_reboot_reason = update_plan.machine if reboot != NEVER else ""
    if not (update_plan.packages or update_plan.units or planned_reboot_reason or restart or reboot == ALWAYS or pacemaker.note(values.name)):
        print("nothing to do", flush=True)
        return ""
    service.leave(values, "upgrade of packages" if upgrade else "restart")
    if update_plan.packages:
        print(f"upgrading {len(update_plan.packages)} packages: {' '.join(update_plan.packages)}", flush=True)
        # MariaDB's package scripts would stop the server, and they fail if they are not allowed to.
        if any(map(packages.DATABASE.match, update_plan.packages)):
            services.stop(services.DATABASE)
        packages.upgraded()
        left_out.note("")
    outdated_units = outdated.units()
    reboot_reason = outdated.machine(outdated_units)
    if reboot == ALWAYS or (reboot_reason and reboot == NEEDED):
        print(f"the machine restarts: {reboot_reason or 'as asked for'}", flush=True)
        return "reboot"
    if reboot_reason:
        print(f"a restart of the machine is left to do: {reboot_reason}", flush=True)
    services.renewed(values, outdated_units, everything=restart)
    return service.back(values)


def finish_reboot(values: Values) -> str:
    """Return the node to service after its reboot.

    Raises UpkeepError afterwards if it did not boot its newest kernel.
    """
    service.back(values)
    if problem := outdated.describe_old_kernel():
        raise UpkeepError(
            f"it is back in service, but after the reboot {problem}: check GRUB_DEFAULT in /etc/default/grub and run "
            "update-grub. To keep the old kernel, remove the new one or pass --data reboot=False"
        )
    return ""
