"""One node's turn in a rolling restart or package upgrade.

The node leaves service, upgrades its packages, restarts whatever runs replaced code, and returns to service. The next
turn resumes an interrupted one: the node's note shows that it is out of service, and dpkg and the running processes
show what is left to do.
"""

import json
from dataclasses import dataclass

from webha_node.system.hints import OptionHint
from webha_node.upkeep import (
    boot_loader,
    drain,
    node_standby,
    outdated,
    pacemaker,
    packages,
    postponed_upgrades,
    services,
)
from webha_node.upkeep.values import UpkeepError, Values

REBOOT_IF_NEEDED, REBOOT_ALWAYS, REBOOT_NEVER = "needed", "always", "never"


@dataclass(frozen=True)
class UpdatePlan:
    """The upgrades and restarts that a node needs."""

    packages: list[str]  # packages that an upgrade would install
    units: list[str]  # units that run replaced code
    machine: str  # reason why a reboot is needed; empty if it is not
    failed_sources: list[str]  # apt sources that are not Debian's, and could not be read


def _build_update_plan(*, upgrade: bool) -> UpdatePlan:
    outdated_units = outdated.find_outdated_units()
    failed_sources = packages.refresh_lists() if upgrade else []
    pending = packages.list_pending_upgrades() if upgrade else []
    if boot_loader.GRUB_PACKAGE in pending and (problem := boot_loader.find_grub_upgrade_problem()):
        raise UpkeepError(f"this node {problem}")
    return UpdatePlan(
        pending,
        sorted(filter(services.can_restart_unit, outdated_units)),
        outdated.describe_reboot_reason(outdated_units),
        failed_sources,
    )


def report_update_plan(_: Values, upgrade: bool) -> str:
    """Return this node's pending upgrades and restarts as JSON."""
    return json.dumps(vars(_build_update_plan(upgrade=upgrade)))


def upgrade_and_restart_node(values: Values, upgrade: bool, restart: bool, reboot: str) -> str:
    """Take this node out of service, apply its upgrades and restarts, and return it to service.

    ``upgrade`` installs newer packages. ``restart`` restarts all cluster services, not only those that run replaced
    code. ``reboot`` is ``needed``, ``always`` or ``never``. The result is ``reboot`` if the caller must reboot the
    machine before the node can return.
    """
    if upgrade:
        packages.remove_unused_files()  # makes room in /boot
    update_plan = _build_update_plan(upgrade=upgrade)
    planned_reboot_reason = update_plan.machine if reboot != REBOOT_NEVER else ""
    if not (
        update_plan.packages
        or update_plan.units
        or planned_reboot_reason
        or restart
        or reboot == REBOOT_ALWAYS
        or pacemaker.read_out_of_service_note(values.name)
    ):
        print("nothing to do", flush=True)
        return ""
    node_standby.take_out_of_service(values, "upgrade of packages" if upgrade else "restart")
    if update_plan.packages:
        print(f"upgrading {len(update_plan.packages)} packages: {' '.join(update_plan.packages)}", flush=True)
        # MariaDB's package scripts would stop the server, and they fail if they are not allowed to.
        if any(map(packages.DATABASE_PACKAGE_PATTERN.match, update_plan.packages)):
            services.stop_units(services.DATABASE_UNIT)
        packages.install_upgrades()
        postponed_upgrades.record_postponement("")
        packages.remove_unused_files()
    outdated_units = outdated.find_outdated_units()
    reboot_reason = outdated.describe_reboot_reason(outdated_units)
    if reboot == REBOOT_ALWAYS or (reboot_reason and reboot == REBOOT_IF_NEEDED):
        print(f"the machine restarts: {reboot_reason or 'as asked for'}", flush=True)
        return "reboot"
    if reboot_reason:
        print(f"the machine still needs a reboot: {reboot_reason}", flush=True)
    services.restart_outdated_services(values, outdated_units, restart_all=restart)
    return node_standby.return_to_service(values)


def restart_outdated_services(values: Values) -> None:
    """Restart what an unattended upgrade has left with old code. Nobody would end a standby that outlasts a crash."""
    units = outdated.find_outdated_units()
    if any(map(services.can_restart_unit, units)):
        drain.drain_virtual_ip(values)
        node_standby.enter_standby(values, pacemaker.UNTIL_REBOOT)
        services.restart_outdated_services(values, units, restart_all=False)
        node_standby.return_to_service(values)


def finish_reboot(values: Values) -> str:
    """Return the node to service after its reboot.

    Raises UpkeepError afterwards if it did not boot its newest kernel.
    """
    node_standby.return_to_service(values)
    if problem := outdated.describe_old_kernel():
        raise UpkeepError(
            f"the node is back in service, but after the reboot {problem}: check GRUB_DEFAULT in /etc/default/grub "
            f"and run update-grub. To keep the old kernel, remove the new one or pass {OptionHint('reboot', False)}"
        )
    return ""
