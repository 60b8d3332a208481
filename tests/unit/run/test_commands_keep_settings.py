"""A command from a folder with outdated settings does not reconfigure the nodes' programs."""

import json

import pytest

from webha.run import arguments
from webha.settings.commands import SCOPES
from webha_node.system.task_commands import SECTIONS

from .. import prepared
from ..refusals.nodes import CONVERGED, Nodes, _use_nodes, on_all_nodes
from ..stubs import NAMES

BACKUPS = {
    "backup_target": "/srv/share/points",
    "galera_binlog": True,
    "backup_keep": {"daily": 90, "weekly": 0, "monthly": 0},
}


@pytest.fixture
def plan_values(monkeypatch):
    """A function that returns the node.json which a task would write over ``deployed``."""

    def plan(task, deployed, **settings):
        monkeypatch.setattr(arguments, "get_deploy_files", lambda: [task])
        answers = on_all_nodes(prepared.frame_answers({"program values": json.dumps(deployed)}))
        with _use_nodes(Nodes(CONVERGED, answers, {}), None, ()):
            return prepared.prepare(f"tasks/{task}", **settings).values[NAMES[0]]

    return plan


@pytest.mark.parametrize("task", ["export_site.py", "drill.py", "rollback.py", "restart.py"])
def test_command_keeps_the_backup_settings_that_its_folder_lacks(plan_values, task):
    deployed = plan_values("watch.py", {}, **BACKUPS)
    assert deployed["backup"]["keep"]["daily"] == "90"
    assert plan_values(task, deployed, failover="fast") == deployed
    assert "backup" not in plan_values("watch.py", deployed, backups=False)


def test_command_adds_the_values_that_an_earlier_version_did_not_deploy(plan_values):
    current = plan_values("watch.py", {})
    assert plan_values("drill.py", {"site": {"root": current["site"]["root"], "user": 7, "gone": 1}}) == current


def test_backup_turns_backups_on_but_does_not_shorten_the_deployed_retention(plan_values):
    deployed = plan_values("backup.py", plan_values("watch.py", {}, backups=False), **BACKUPS)
    assert deployed == plan_values("watch.py", {}, **BACKUPS)
    assert plan_values("backup.py", deployed, backup_target=BACKUPS["backup_target"]) == deployed


def test_only_the_commands_that_build_or_erase_the_cluster_apply_the_folders_settings():
    files = {command.file.removeprefix("tasks/") for commands in SECTIONS.values() for command in commands}
    assert files - {file for file, scope in SCOPES.items() if not scope.reconfigures} == {
        "deploy.py",
        "nodes.py",
        "replace.py",
        "recover.py",
        "reset.py",
    }
