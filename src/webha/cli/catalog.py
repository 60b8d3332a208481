"""The commands that run a task. Their descriptions and options come from the tasks' docstrings."""

from dataclasses import dataclass


@dataclass(frozen=True)
class TaskCommand:
    """A ``webha`` command and the deploy file that it runs."""

    name: str
    file: str
    summary: str
    example: str
    settings: tuple[str, ...] = ()  # offered as options, in addition to the task's own
    arguments: tuple[str, ...] = ()  # the task options that are given without their names
    asks: bool = True  # False if the command runs without showing its changes and asking first


# For nodes on which webha.cli.console cannot run Drush, and for hints.
DRUSH_TASK = TaskCommand(
    "drush", "tasks/drush.py", "Run the site's drush.", "cache:rebuild", arguments=("run",), asks=False
)
SECTIONS = {
    "Deploy": (
        TaskCommand("deploy", "deploy.py", "Set up the cluster, or apply changed settings.", "--step firewall"),
        TaskCommand("status", "tasks/status.py", "Show the health of every layer.", "--report status.json", asks=False),
        TaskCommand("alert", "tasks/alert.py", "Send a test alert from each node.", ""),
    ),
    "Site": (
        TaskCommand(
            "import",
            "tasks/import_site.py",
            "Import the database and uploads of an existing site.",
            "--database site.sql.gz --files files.tar.gz",
        ),
        TaskCommand(
            "update",
            "tasks/site.py",
            "Put a new release of the site's code on all nodes.",
            "--site-ref v1.2",
            settings=("site_source", "site_ref", "drupal_version", "site_code"),
        ),
        TaskCommand("rollback", "tasks/rollback.py", "Return to an earlier release.", "--site main"),
        TaskCommand(
            "export", "tasks/export_site.py", "Download the code, database and uploads.", "--to export", asks=False
        ),
    ),
    "Several sites": (
        TaskCommand(
            "copy", "tasks/copy_site.py", "Make one site a copy of another.", "shop staging", arguments=("origin", "to")
        ),
        TaskCommand(
            "promote",
            "tasks/promote.py",
            "Update a site to another site's release.",
            "staging shop",
            arguments=("origin", "to"),
        ),
        TaskCommand(
            "erase", "tasks/erase_site.py", "Erase the data of a removed site.", "--site blog --confirm hacloud"
        ),
    ),
    "Backups": (
        TaskCommand("backup", "tasks/backup.py", "Create a restore point now.", ""),
        TaskCommand(
            "restore",
            "tasks/restore.py",
            "Restore the site, a table or a file.",
            "--confirm hacloud --path sites/default/files/logo.png",
        ),
        TaskCommand("drill", "tasks/drill.py", "Test the newest restore point.", "", asks=False),
    ),
    "Machines": (
        TaskCommand("upgrade", "tasks/upgrade.py", "Upgrade Debian, one node at a time.", "--dry"),
        TaskCommand("restart", "tasks/restart.py", "Restart services or machines, one node at a time.", "--reboot"),
        TaskCommand(
            "maintenance",
            "tasks/maintenance.py",
            "Take a node out of service.",
            'web2 --reason "new disk"',
            arguments=("node",),
        ),
        TaskCommand("evict", "tasks/evict.py", "Shut a slow node out of the cluster.", "web2", arguments=("node",)),
        TaskCommand("back", "tasks/back.py", "Return a node to service.", "web2", arguments=("node",)),
        TaskCommand("nodes", "tasks/nodes.py", "Add and remove nodes to match inventory.py.", ""),
        TaskCommand(
            "replace", "tasks/replace.py", "Replace a lost node with a new machine.", "web2", arguments=("node",)
        ),
        TaskCommand(
            "recover",
            "tasks/recover.py",
            "Go on with the last node after losing the others.",
            "--off web2,web3 --confirm hacloud",
        ),
        TaskCommand("rotate", "tasks/rotate.py", "Replace keys, certificates or a password.", "--part certificates"),
        TaskCommand("reset", "tasks/reset.py", "Erase the cluster, or some layers.", "--confirm hacloud"),
    ),
}
