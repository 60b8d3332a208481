"""Each problem that the status reports with a repair command goes away when that very command is run.

A group's faults are caused together to save time. The commands are taken from the status, not from this file.
"""

import json
import re
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.nodes import DOCROOT
from tests.lab.restorepoints import backdate_backup_schedule

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long, pytest.mark.very_long]

_TASK_PATTERN = re.compile(r"(?:tasks/\w+|deploy)\.py(?: --data \w+=\w+)*")
_NODE_COMMAND_PATTERN = re.compile(
    r"(?:runuser -u mysql -- )?mariadb (?:-u mysql )?-e '[^']+'|(?<=\")find [^\"]+|"
    r"(?:systemctl (?:start|enable|unmask)|crm (?:configure|node|resource)|crm_ticket|gluster volume start)[^,']*"
)
_RELEASE = f"$(readlink {DOCROOT}/.webha-current)"
_STOP_DOCROOT_SERVICE = "systemctl stop webha-docroot.timer webha-docroot.service"
_SET = "mariadb -e 'SET GLOBAL {}'".format


@dataclass(frozen=True)
class Fault:
    """A shell command that breaks something on a node, and the text that the status must report for it."""

    node: str
    command: str
    words: str


GROUPS = {
    "units": (
        Fault("nodoha", "systemctl stop webha-watch", "webha-watch.service does not run"),
        Fault("nodoha2", "systemctl disable webha-guard", "webha-guard.service will not start at the next boot"),
        Fault("nodoha2", "systemctl disable webha-firewall", "the firewall will not start at the next boot"),
        Fault("nodoha3", "systemctl mask glusterd", "glusterd.service is masked"),
        Fault("nodoha3", "systemctl stop webha-docroot.timer; pkill -x glusterfsd", "the brick is down"),
        Fault("nodoha3", "true", "webha-docroot.timer does not run"),
    ),
    "database variables": (
        Fault("nodoha", _SET("innodb_flush_log_at_trx_commit=0"), "innodb_flush_log_at_trx_commit is 0"),
        Fault("nodoha2", _SET("wsrep_OSU_method=RSU"), "wsrep_OSU_method is RSU"),
    ),
    "database login": (
        Fault("nodoha2", "mariadb -e \"ALTER USER root@localhost IDENTIFIED BY 'x'\"", "root cannot log in"),
    ),
    "constraints": (
        Fault("nodoha", "crm resource ban HA_VIP nodoha3", "HA_VIP must not run on nodoha3"),
        Fault("nodoha", "crm configure location likes HA_VIP 5000: nodoha2", "HA_VIP prefers nodoha2"),
        Fault("nodoha", "crm configure location never WebServer-clone -inf: nodoha3", "(never)"),
        Fault("nodoha", "crm configure rsc_ticket needs site: HA_VIP", "needs the ticket site"),
        Fault("nodoha", "crm -F node maintenance nodoha3", "nodoha3 is in maintenance"),
        # The standby comes last, because tasks/back.py waits until all nodes are ready to serve.
        Fault("nodoha", "crm node standby nodoha2", "nodoha2 is in standby"),
    ),
    "stopped resources": (
        Fault("nodoha", "crm resource stop HA_VIP", "HA_VIP was stopped by an administrator"),
        Fault("nodoha", "crm configure property stop-all-resources=true", "stop-all-resources is on"),
        Fault("nodoha", "crm configure property symmetric-cluster=false", "symmetric-cluster is off"),
    ),
    "unmanaged resource": (Fault("nodoha", "crm resource unmanage HA_VIP", "HA_VIP is unmanaged"),),
    "maintenance mode": (Fault("nodoha", "crm -F configure property maintenance-mode=true", "maintenance-mode is on"),),
    "split-brain guards": (
        Fault("nodoha", "crm_attribute -n stonith-enabled -v true", "there is no fencing device"),
        Fault("nodoha", "crm_attribute -n no-quorum-policy -v ignore", "no-quorum-policy is ignore"),
        Fault("nodoha", "gluster volume set fs_ha cluster.server-quorum-type none", "cluster.server-quorum-type of"),
    ),
    "firewall": (
        Fault("nodoha", "nft flush ruleset", "open to the whole network"),
        Fault("nodoha2", "nft insert rule inet webha input tcp dport 9 accept", "changed the firewall's rules"),
    ),
    "configuration": (
        Fault("nodoha2", "echo x > /run/webha/galera.sha256", "started with another configuration"),
        Fault("nodoha3", "echo x > /run/webha/galera-keys.sha256", "MariaDB still uses older TLS keys"),
        Fault("nodoha3", "touch /etc/ssl/glusterfs.key", "runs with older keys than those on disk"),
        Fault("nodoha2", "rm /etc/apache2/webha-site.pem", "the site's key and certificate are not there"),
        Fault(
            "nodoha3",
            "rm -r /etc/systemd/system/apache2.service.d; systemctl daemon-reload",
            "apache2.service is not managed by Pacemaker",
        ),
    ),
    "code": (
        Fault(
            "nodoha", f"cp {_RELEASE}/index.php /tmp/x; cat /tmp/x > {_RELEASE}/index.php", "nodoha: its code differs"
        ),
        Fault("nodoha2", f"echo x | tee {_RELEASE}/core/x.php >> {_RELEASE}/index.php", "nodoha2: its code differs"),
        Fault("nodoha", f"rm {DOCROOT}/.webha-release", ".webha-release is gone"),
    ),
    "settings": (Fault("nodoha", f"rm {DOCROOT}/sites/default/settings.php", "settings.php is gone"),),
    "missing parts": (
        Fault(
            "nodoha", "crm resource stop HA_VIP; crm_resource --wait; crm -F configure delete HA_VIP", "HA_VIP is conf"
        ),
        Fault(
            "nodoha3",
            "systemctl disable --now webha-watch; rm /etc/systemd/system/webha-watch.service; systemctl daemon-reload",
            "webha-watch.service is not there",
        ),
    ),
    "releases": (
        Fault("nodoha2", f"{_STOP_DOCROOT_SERVICE}; echo old > /run/webha/site.release", "serves the release old"),
        Fault("nodoha3", f"{_STOP_DOCROOT_SERVICE}; rm {_RELEASE}.json", "is not on its disk"),
        Fault("nodoha2", "true", "nodoha2: webha-docroot.timer does not run"),
        Fault("nodoha3", "true", "nodoha3: webha-docroot.timer does not run"),
    ),
    "writable code": (
        Fault("nodoha", f"chown webha-main {DOCROOT}/sites/default/settings.php", "code in the docroot is writable"),
    ),
    "replication off": (Fault("nodoha3", _SET("wsrep_on=OFF"), "wsrep_on is OFF"),),
    "emptied brick": (
        Fault("nodoha3", "pkill -x glusterfsd; mv /gluster /gluster.old; mkdir /gluster", "is not the brick it was"),
    ),
}
STOPPED_DAEMONS = {
    "database": Fault("nodoha3", "systemctl stop mariadb", "nodoha3: MariaDB is not Synced"),
    "cluster": Fault("nodoha3", "systemctl stop pacemaker", "nodoha3"),
    "volume": Fault("nodoha3", "systemctl stop glusterd", "nodoha3: glusterd does not run"),
}


def read_report(file: Path, *options: str) -> dict[str, Any]:
    file.unlink(missing_ok=True)
    run = nodes.pyinfra("tasks/status.py", "--data", "recheck=True", "--data", f"report={file}", *options)
    assert file.exists(), run.text
    return dict(json.loads(file.read_text()))


def list_problems(file: Path, *options: str) -> list[str]:
    return [problem for layer in read_report(file, *options)["layers"].values() for problem in layer["problems"]]


def follow_advice(problem: str, node: str, finished_tasks: set[str], *options: str) -> None:
    """Run the commands that a problem names: those for a node, and the task unless it is ``done``."""
    commands = _NODE_COMMAND_PATTERN.findall(problem.partition(", or ")[0]) or _NODE_COMMAND_PATTERN.findall(problem)
    tasks = _TASK_PATTERN.findall(problem)[:1]
    assert commands or tasks, f"no command in: {problem}"
    print(f"{problem}\n    -> {commands or tasks}")
    for command in commands:
        nodes.on(node, command)
    if (not commands or ", then run" in problem) and tasks[0] not in finished_tasks:
        nodes.converge(*shlex.split(tasks[0]), *options)
        finished_tasks.add(tasks[0])


def wait_until_status_is_healthy(file: Path, *options: str) -> None:
    try:
        nodes.wait_until(lambda: not list_problems(file, *options), 60, "the status is healthy")
    finally:
        assert list_problems(file, *options) == []


@pytest.mark.parametrize("group", GROUPS)
def test_repair_command_suggested_by_status_fixes_the_reported_problem(group: str, tmp_path: Path) -> None:
    file, finished_tasks = tmp_path / "report.json", set[str]()
    for fault in GROUPS[group]:
        nodes.on(fault.node, fault.command)
    problems = list_problems(file)
    for fault in GROUPS[group]:
        problem = next((problem for problem in problems if fault.words in problem), None)
        assert problem, f"{fault.words!r} is not among {problems}"
        follow_advice(problem, fault.node, finished_tasks)
    wait_until_status_is_healthy(file)


@pytest.mark.parametrize("daemon", STOPPED_DAEMONS)
def test_command_suggested_by_status_starts_a_stopped_daemon(daemon: str, tmp_path: Path) -> None:
    file, fault = tmp_path / "report.json", STOPPED_DAEMONS[daemon]
    nodes.on(fault.node, fault.command)
    diagnosis = read_report(file)["diagnosis"]
    assert fault.words in diagnosis["cause"]
    follow_advice(diagnosis["step"], fault.node, set())
    wait_until_status_is_healthy(file)


@pytest.mark.parametrize("setting", ["firewall=False", "galera_tls=False", "gluster_tls=False"])
def test_command_suggested_by_status_deploys_a_firewall_or_tls_setting_that_was_turned_off_or_on(
    setting: str, tmp_path: Path
) -> None:
    file = tmp_path / "report.json"
    for options in (("--data", setting), ()):
        follow_advice(read_report(file, *options)["diagnosis"]["step"], "nodoha", set(), *options)
        wait_until_status_is_healthy(file, *options)


def test_command_suggested_by_status_brings_a_node_back_from_maintenance(tmp_path: Path) -> None:
    file = tmp_path / "report.json"
    nodes.converge("tasks/maintenance.py", "--data", "node=nodoha2")
    follow_advice(read_report(file)["diagnosis"]["step"], "nodoha2", set())
    wait_until_status_is_healthy(file)


def test_running_the_commands_that_status_suggests_clears_all_problems_of_an_empty_backup_target(
    tmp_path: Path,
) -> None:
    file, finished_tasks = tmp_path / "report.json", set[str]()
    nodes.on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")
    while diagnosis := read_report(file, *TARGET_OPTIONS)["diagnosis"]:
        before = len(finished_tasks)
        follow_advice(diagnosis["step"], "nodoha", finished_tasks, *TARGET_OPTIONS)
        assert len(finished_tasks) > before, f"the advice did not help: {diagnosis}"
    assert "tasks/backup.py" in finished_tasks
    backdate_backup_schedule()
    (note,) = read_report(file, *TARGET_OPTIONS)["layers"]["backup"]["notes"]  # the first drill is not due yet
    follow_advice(note, "nodoha", finished_tasks, *TARGET_OPTIONS)
    assert "tasks/drill.py" in finished_tasks
    report = read_report(file, *TARGET_OPTIONS)
    assert (report["diagnosis"], report["layers"]["backup"]["notes"]) == (None, [])
