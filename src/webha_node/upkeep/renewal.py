"""One node's turn in a rolling restart or upgrade: out of service, newer packages, what runs old code started anew, back into service.

A turn that was cut off is gone on with by the next one: the node's note says that it is out, dpkg and the processes say what is left to do.
"""

import json
from dataclasses import dataclass

from webha_node.upkeep import boot_loader, left_out, outdated, pacemaker, packages, service, services
from webha_node.upkeep.values import UpkeepError, Values

NEEDED, ALWAYS, NEVER = "needed", "always", "never"


@dataclass(frozen=True)
class Plan:
    """What there is to do on a node."""

    packages: list[str]  # that an upgrade brings
    units: list[str]  # that run replaced code
    machine: str  # why it has to be started anew; empty: it has not


def _plan(*, upgrade: bool) -> Plan:
    stale = outdated.units()
    if upgrade:
        packages.refresh_lists()
    pending = packages.pending() if upgrade else []
    if boot_loader.PACKAGE in pending and (problem := boot_loader.find_problem()):
        raise UpkeepError(f"this node {problem}")
    return Plan(pending, sorted(filter(services.is_renewable, stale)), outdated.machine(stale))


def plan(_: Values, upgrade: bool) -> str:
    """Return as JSON what there is to do here."""
    return json.dumps(vars(_plan(upgrade=upgrade)))


def renew(values: Values, upgrade: bool, restart: bool, reboot: str) -> str:
    """Do it, and bring the node back; return ``reboot`` where the machine has to be started anew first, by who asked for this.

    ``upgrade``: newer packages; ``restart``: all of the stack's services, not only those that run replaced code; ``reboot``:
    ``needed``, ``always`` or ``never``.
    """
    found = _plan(upgrade=upgrade)
    machine = found.machine if reboot != NEVER else ""
    if not (found.packages or found.units or machine or restart or reboot == ALWAYS or pacemaker.note(values.name)):
        print("nothing to do", flush=True)
        return ""
    service.leave(values, "upgrade of packages" if upgrade else "restart")
    if found.packages:
        print(f"upgrading {len(found.packages)} packages: {' '.join(found.packages)}", flush=True)
        # Its own scripts would stop it, and do not go on where they may not.
        if any(map(packages.DATABASE.match, found.packages)):
            services.stop(services.DATABASE)
        packages.upgraded()
        left_out.note("")
    stale = outdated.units()
    why = outdated.machine(stale)
    if reboot == ALWAYS or (why and reboot == NEEDED):
        print(f"the machine restarts: {why or 'as asked for'}", flush=True)
        return "reboot"
    if why:
        print(f"a restart of the machine is left to do: {why}", flush=True)
    services.renewed(values, stale, everything=restart)
    return service.back(values)


def finish_reboot(values: Values) -> str:
    """Bring the node back after its reboot. Raises UpkeepError afterwards if it did not boot its newest kernel."""
    service.back(values)
    if problem := outdated.describe_old_kernel():
        raise UpkeepError(
            f"it is back in service, but after the reboot {problem}: check GRUB_DEFAULT in /etc/default/grub and run "
            "update-grub. To keep the old kernel, remove the new one or pass --data reboot=False"
        )
    return ""
