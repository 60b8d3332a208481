"""The commands that run a task. Their descriptions and options come from the tasks' docstrings."""

from dataclasses import dataclass
from pathlib import Path

from webha_node.system import hints


@dataclass(frozen=True)
class TaskCommand:
    """A ``webha`` command and the deploy file that it runs."""

    file: str
    summary: str
    example: str
    settings: tuple[str, ...] = ()  # offered as options, in addition to the task's own
    asks: bool = True  # False if the command runs without showing its changes and asking first

    @property
    def task(self) -> str:
        return Path(self.file).stem

    @property
    def name(self) -> str:
        return hints.get_command_name(self.task)

    @property
    def arguments(self) -> tuple[str, ...]:
        """The task's options that are given without their names."""
        return hints.POSITIONAL_OPTIONS.get(self.task, ())


# For nodes on which webha.cli.console cannot run Drush.
DRUSH_TASK = TaskCommand("tasks/drush.py", "Run the site's drush.", "cache:rebuild", asks=False)
SECTIONS = {
    "Deploy": (
        TaskCommand("deploy.py", "Set up the cluster, or apply changed settings.", "--step firewall"),
        TaskCommand("tasks/status.py", "Show the health of every layer.", "--report status.json", asks=False),
        TaskCommand("tasks/alert.py", "Send a test alert from each node.", ""),
    ),
    "Site": (
        TaskCommand(
            "tasks/import_site.py",
            "Import the database and uploads of an existing site.",
            "--database site.sql.gz --files files.tar.gz",
        ),
        TaskCommand(
            "tasks/site.py",
            "Put a new release of the site's code on all nodes.",
            "--site-ref v1.2",
            settings=("site_source", "site_ref", "drupal_version", "site_code"),
        ),
        TaskCommand(
            "tasks/patch.py", "Update or add WordPress's plugins, themes, core and languages.", "--only woocommerce"
        ),
        TaskCommand("tasks/rollback.py", "Return to an earlier release.", "--site main"),
        TaskCommand("tasks/export_site.py", "Download the code, database and uploads.", "--to export", asks=False),
    ),
    "Several sites": (
        TaskCommand("tasks/copy_site.py", "Make one site a copy of another.", "shop staging"),
        TaskCommand(
            "tasks/promote.py",
            "Update a site to another site's release.",
            "staging shop",
        ),
        TaskCommand("tasks/erase_site.py", "Erase the data of a removed site.", "--site blog --confirm hacloud"),
    ),
    "Backups": (
        TaskCommand("tasks/backup.py", "Create a restore point now.", ""),
        TaskCommand(
            "tasks/restore.py",
            "Restore the site, a table or a file.",
            "--confirm hacloud --path sites/default/files/logo.png",
        ),
        TaskCommand("tasks/drill.py", "Test the newest restore point.", "", asks=False),
    ),
    "Machines": (
        TaskCommand("tasks/upgrade.py", "Upgrade Debian, one node at a time.", "--dry"),
        TaskCommand("tasks/restart.py", "Restart services or machines, one node at a time.", "--reboot"),
        TaskCommand(
            "tasks/maintenance.py",
            "Take a node out of service.",
            'web2 --reason "new disk"',
        ),
        TaskCommand("tasks/evict.py", "Shut a slow node out of the cluster.", "web2"),
        TaskCommand("tasks/back.py", "Return a node to service.", "web2"),
        TaskCommand("tasks/repair.py", "Compare the nodes' copies of the files, and repair them.", "--dry"),
        TaskCommand("tasks/nodes.py", "Add and remove nodes to match inventory.py.", ""),
        TaskCommand("tasks/replace.py", "Replace a lost node with a new machine.", "web2"),
        TaskCommand(
            "tasks/recover.py",
            "Go on with the last node after losing the others.",
            "--off web2,web3 --confirm hacloud",
        ),
        TaskCommand("tasks/rotate.py", "Replace keys, certificates or a password.", "--part certificates"),
        TaskCommand("tasks/reset.py", "Erase the cluster, or some layers.", "--confirm hacloud"),
    ),
}
