"""The table of the commands that run a task. The nodes have it too, because their messages suggest commands."""

from enum import Enum, auto
from functools import partial
from typing import NamedTuple

STEPS = (
    *("guards", "hosts", "firewall", "network", "packages", "galera", "apache", "cluster", "gluster", "drupal"),
    *("backups", "watch", "metrics", "vip", "fencing", "cloud"),
)


class NeededNodes(Enum):
    """The nodes to which a command must be able to log in."""

    ALL = auto()
    OTHERS = auto()  # all but the one that the option node names
    MAJORITY = auto()  # webha.replace.absence then checks that the others have left the cluster
    SURVIVOR = auto()  # webha.recover.preflight then checks that it is the only one
    NONE = auto()  # the command reports the failed logins itself


class Scope(NamedTuple):
    """The rules for a command other than a deploy. It works with the deployed value of all but its ``inputs``."""

    inputs: tuple[str, ...] = ()  # shell patterns for the settings and secrets that it is the command's job to apply
    is_emergency: bool = False  # it also runs from an older package, and with an outdated inventory
    nodes: NeededNodes = NeededNodes.ALL
    reconfigures: bool = False  # it may change the settings of the nodes' programs
    allows_eviction: bool = False  # it includes an evicted node; with a majority, only the one that it names
    applies_source: bool = False  # the settings with Trait.SOURCE are inputs too


class TaskCommand(NamedTuple):
    """A ``webha`` command. Its description and its options are in the docstring of its task."""

    task: str
    summary: str
    example: str = ""
    arguments: tuple[str, ...] = ()  # the task's options that are given without their names
    settings: tuple[str, ...] = ()  # offered as options, in addition to the task's own
    needs_site: bool = False  # with several sites, it needs the name of one
    asks: bool = True  # False if the command runs without showing its changes and asking first
    scope: Scope | None = Scope()  # None for the deploy

    @property
    def file(self) -> str:
        return "deploy.py" if self.task == "deploy" else f"tasks/{self.task}.py"

    @property
    def name(self) -> str:
        if self.task in STEPS:
            return "deploy"
        return "update" if self.task == "site" else self.task.removesuffix("_site")


_MAJORITY = Scope(nodes=NeededNodes.MAJORITY)
_EMERGENCY = Scope(is_emergency=True, nodes=NeededNodes.MAJORITY)
_BACKUP = Scope(
    ("backups", "backup_target", "backup_host_key", "backup_append_only", "backup_s3_*", "backup_rest_*"),
    is_emergency=True,
    nodes=NeededNodes.MAJORITY,
)
_FENCING = ("fencing", "sbd_*", "stonith_enabled", "fence_password*")
_MEMBERSHIP = Scope(
    ("address", "ssh_*", *_FENCING, "vip_netmask", "mariadb_*", "*_packages", "network_checks"),
    reconfigures=True,
    allows_eviction=True,
)
_build_site_command = partial(TaskCommand, needs_site=True, scope=_MAJORITY)
_build_node_command = partial(TaskCommand, example="web2", arguments=("node",))
# For nodes on which webha.cli.console cannot run Drush.
DRUSH_TASK = TaskCommand(
    "drush", "Run the site's drush.", "cache:rebuild", arguments=("run",), asks=False, scope=_MAJORITY
)
SECTIONS = {
    "Deploy": (
        TaskCommand("deploy", "Set up the cluster, or apply changed settings.", "--step firewall", scope=None),
        TaskCommand(
            "status",
            "Show the health of every layer.",
            "--report status.json",
            asks=False,
            scope=Scope(is_emergency=True, nodes=NeededNodes.NONE),
        ),
        TaskCommand(
            "alert", "Send a test alert from each node.", scope=_MAJORITY._replace(inputs=("alert_*", "site_mail_*"))
        ),
    ),
    "Site": (
        _build_site_command(
            "import_site",
            "Import the database and uploads of an existing site.",
            "--database site.sql.gz --files files.tar.gz",
        ),
        TaskCommand("live", "Let a quiet site run cron, send mail and call other servers.", scope=_EMERGENCY),
        _build_site_command(
            "site",
            "Put a new release of the site's code on all nodes.",
            "--site-ref v1.2",
            settings=("site_source", "site_ref", "drupal_version"),
            scope=Scope(("site_keep", "site_update_dump"), nodes=NeededNodes.MAJORITY, applies_source=True),
        ),
        _build_site_command(
            "patch",
            "Update or add WordPress's plugins, themes, core and languages.",
            "--only woocommerce",
            scope=Scope(("site_keep",), nodes=NeededNodes.MAJORITY, applies_source=True),
        ),
        _build_site_command("rollback", "Return to an earlier release.", "--site main", scope=_EMERGENCY),
        _build_site_command("close", "Show visitors a page with 503.", '--message "Back at noon."', scope=_EMERGENCY),
        _build_site_command("open", "Open a closed site again.", "--site main", scope=_EMERGENCY),
        _build_site_command("export_site", "Download the code, database and uploads.", "--to export", asks=False),
        _build_site_command("clean", "Shut an intruder out of a hacked site.", "--confirm hacloud --closed"),
    ),
    "Several sites": (
        TaskCommand(
            "copy_site", "Make one site a copy of another.", "shop staging", arguments=("origin", "to"), scope=_MAJORITY
        ),
        TaskCommand(
            "promote",
            "Take a staging site's code live.",
            "staging shop",
            arguments=("origin", "to"),
            scope=_MAJORITY._replace(applies_source=True),
        ),
        TaskCommand(
            "undelete",
            "Bring deleted WordPress posts back from a staging site.",
            "staging shop --post 42",
            arguments=("origin", "to"),
            scope=_MAJORITY,
        ),
        TaskCommand("erase_site", "Erase the data of a removed site.", "--site blog --confirm hacloud"),
    ),
    "Backups": (
        TaskCommand("backup", "Create a restore point now.", scope=_BACKUP),
        TaskCommand(
            "restore",
            "Restore the site, a table or a file.",
            "--confirm hacloud --path sites/default/files/logo.png",
            scope=_BACKUP,
        ),
        TaskCommand("drill", "Test the newest restore point.", asks=False, scope=_MAJORITY),
    ),
    "Machines": (
        TaskCommand("upgrade", "Upgrade Debian, one node at a time.", "--dry"),
        TaskCommand("restart", "Restart services or machines, one node at a time.", "--reboot"),
        _build_node_command(
            "maintenance",
            "Take a node out of service.",
            example='web2 --reason "new disk"',
            scope=Scope(is_emergency=True),
        ),
        _build_node_command(
            "evict", "Shut a slow node out of the cluster.", scope=Scope(is_emergency=True, nodes=NeededNodes.OTHERS)
        ),
        _build_node_command("back", "Return a node to service.", scope=_EMERGENCY._replace(allows_eviction=True)),
        TaskCommand("repair", "Compare the nodes' copies of the files, and repair them.", "--dry", scope=_EMERGENCY),
        TaskCommand("nodes", "Add and remove nodes to match inventory.py.", scope=_MEMBERSHIP),
        _build_node_command("replace", "Replace a lost node with a new machine.", scope=_MEMBERSHIP),
        TaskCommand(
            "recover",
            "Go on with the last node after losing the others.",
            "--off web2,web3 --confirm hacloud",
            scope=Scope(_FENCING, is_emergency=True, nodes=NeededNodes.SURVIVOR, reconfigures=True),
        ),
        TaskCommand(
            "rotate",
            "Replace keys, certificates or a password.",
            "--part certificates",
            scope=Scope(("drupal_db_password*",)),
        ),
        TaskCommand(
            "reset",
            "Erase the cluster, or some layers.",
            "--confirm hacloud",
            scope=Scope(("*",), reconfigures=True, allows_eviction=True),
        ),
    ),
}
COMMANDS = {command.task: command for section in (*SECTIONS.values(), [DRUSH_TASK]) for command in section}
