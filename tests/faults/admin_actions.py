"""Measure what a client sees during routine admin actions on the active node: ``script/bench admin-actions``.

Each action is measured like a fault, without a repair. A command's error goes into the run's notes and is not a
failure: a masked unit, for example, is meant to refuse.
"""

import argparse
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

from lab import visitor
from tests.faults import node_commands
from tests.faults.catalogue import Fault
from tests.faults.fault_actions import Action, NotDoneError, Scene, wait
from tests.faults.fault_series import has_passed, run_faults
from tests.lab.nodes import ADDRESSES, converge

_PACKAGES = ("apache2", "mariadb-server", "corosync")
_APT = "DEBIAN_FRONTEND=noninteractive apt-get -q -y -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=300"
_ONLINE = "timeout 15 crm_mon -1 --output-as=xml | grep -cE '<node [^>]*online=.true.'"
TARGET_GAP = 1.0  # seconds


def run_and_note_errors(command: str, seconds: float = 120) -> Action:
    """Return an action that runs the command on the target node and notes any error."""

    def act(scene: Scene) -> None:
        scene.notes += filter(None, [node_commands.try_command(scene.node, command, seconds)])

    return act


def run_prerequisite(command: str) -> Action:
    """Return an action that runs a prerequisite command, which must succeed."""

    def act(scene: Scene) -> None:
        if failed := node_commands.try_command(scene.node, command, 300):
            raise NotDoneError(failed)

    return act


def detach_cluster(scene: Scene) -> None:
    """Restart Pacemaker and Corosync on all nodes in maintenance mode, as for a Pacemaker upgrade."""

    def everywhere(command: str) -> None:
        scene.notes += filter(
            None,
            node_commands.map_nodes(scene.all, lambda name: node_commands.try_command(name, command, 180)).values(),
        )

    run_and_note_errors("crm_attribute --type crm_config --name maintenance-mode --update true")(scene)
    everywhere("systemctl stop pacemaker corosync")
    everywhere("systemctl start corosync pacemaker")
    try:
        wait(
            lambda: node_commands.query_node(scene.node, _ONLINE) == str(len(ADDRESSES)),
            120,
            "all nodes online again",
            1,
        )
    finally:
        run_and_note_errors("crm_attribute --type crm_config --name maintenance-mode --delete")(scene)


def disable_firewall(_: Scene) -> None:
    """Turn the firewall off, so that the cluster has connections from before it was enabled."""
    converge("tasks/firewall.py", "--data", "firewall=False")


def enable_firewall(_: Scene) -> None:
    """Turn the firewall on in the running cluster."""
    converge("tasks/firewall.py")


def _build_reinstall_action(name: str, *packages: str) -> Fault:
    return Fault(
        f"reinstall-{name}",
        run_and_note_errors(f"{_APT} install --reinstall {' '.join(packages)}", 600),
        lasting=5,
        prepare=run_prerequisite(f"{_APT} update"),
    )


ADMIN_ACTIONS = {
    action.name: action
    for action in (
        Fault("restart-apache", run_and_note_errors("systemctl restart apache2"), lasting=5),
        Fault(
            "restart-and-stop-apache",
            run_and_note_errors("systemctl restart apache2; systemctl stop apache2"),
            lasting=15,
        ),
        Fault(
            "logrotate",
            run_and_note_errors("logrotate -f /etc/logrotate.conf"),
            lasting=5,
            prepare=run_prerequisite(f"command -v logrotate || {{ {_APT} update && {_APT} install logrotate; }}"),
        ),
        *(_build_reinstall_action(package, package) for package in _PACKAGES),
        _build_reinstall_action("all", *_PACKAGES),
        Fault("detach", detach_cluster, lasting=5),
        Fault("close", enable_firewall, lasting=15, prepare=disable_firewall),
    )
}


def summarize_actions(runs: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """Return each action's worst figures over its runs, and the commands' errors."""
    actions: dict[str, dict[str, Any]] = {}
    for record in runs:
        previous = actions.get(record["fault"], {})
        actions[record["fault"]] = {
            "outcome": record["outcome"] if previous.get("outcome", "whole") == "whole" else previous["outcome"],
            "requests": previous.get("requests", 0) + record.get("requests", 0),
            "failed": max(previous.get("failed", 0), record.get("errors", 0)),
            "gap_s": max(previous.get("gap_s", 0.0), record.get("gap_s", 0.0)),
            "lost_writes": previous.get("lost_writes", 0) + sum(record.get("missing", {}).values()),
            "notes": [*previous.get("notes", ()), *record.get("notes", ())],
        }
    return actions


def main() -> int:
    """Run the selected actions. The last line of the output is one JSON object."""
    parser = argparse.ArgumentParser(prog="script/bench admin-actions")
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"default: all; {', '.join(ADMIN_ACTIONS)}")
    parser.add_argument("--times", type=int, default=1, help="how often each")
    parser.add_argument(
        "--failover", choices=node_commands.PROFILES, help="deploy this first; default: what is deployed"
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="keep the result there, from the first act on")
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.names) - set(ADMIN_ACTIONS)):
        parser.error(f"no act {', '.join(unknown)}; there are {', '.join(ADMIN_ACTIONS)}")
    if arguments.failover:
        converge("deploy.py", "--data", f"failover={arguments.failover}")
    actions = [ADMIN_ACTIONS[name] for name in arguments.names or ADMIN_ACTIONS for _ in range(arguments.times)]
    file = arguments.json or Path(tempfile.mkdtemp(prefix="webha-hands-")) / "result.json"
    print(f"hands: {len(actions)} acts, kept in {file}", file=sys.stderr)
    visitor.connect_guest()
    try:
        result = run_faults(actions, arguments.failover or node_commands.detect_failover_profile(), file)
    finally:
        visitor.remove_guest()
    summary = summarize_actions(result["runs"])
    within_target = [
        name for name, figures in summary.items() if figures["failed"] == 0 and figures["gap_s"] <= TARGET_GAP
    ]
    short = {key: result[key] for key in ("failover", "site", "machine", "minutes", "at_the_end")}
    print(json.dumps({**short, "acts": summary, "as_aimed": within_target}))
    return 0 if has_passed(result) and len(result["runs"]) == len(actions) else 1


if __name__ == "__main__":
    sys.exit(main())
