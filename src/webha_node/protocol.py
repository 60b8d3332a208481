"""The requests that the control machine and the timers send to the node programs.

A request travels as a JSON object on the program's standard input. Its key ``do`` holds the verb, and the other keys
are the fields that differ from their defaults. Verbs and field names must not change: units on the nodes contain them,
and a job may outlive the run that started it. Each program has a table that maps its requests to their handlers.
"""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from typing import Any, ClassVar, TypeVar, dataclass_transform

from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeRefusedError


class RequestError(ChangeRefusedError, ValueError):
    """A request that this version of the node programs does not know."""


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class Request:
    """The base of all requests. Each subclass is a frozen dataclass."""

    program: ClassVar[str]
    verb: ClassVar[str]

    def __init_subclass__(cls, verb: str = "") -> None:
        cls.verb = verb
        dataclass(frozen=True)(cls)

    def encode(self) -> str:
        """Return the request as JSON."""
        defaults = {entry.name: entry.default for entry in fields(self)}  # type: ignore[arg-type]  # see above
        arguments = {name: value for name, value in vars(self).items() if value != defaults[name]}
        return json.dumps({"do": self.verb, **arguments} if self.verb else arguments)


AnyRequest = TypeVar("AnyRequest", bound=Request)


def decode_request(text: str, kinds: Iterable[type[AnyRequest]]) -> AnyRequest:
    """Return the request that ``text`` encodes. Raises RequestError unless it is one of ``kinds``."""
    arguments = json.loads(text)
    verb = arguments.pop("do", "")
    try:
        return {kind.verb: kind for kind in kinds}[verb](**arguments)
    except (KeyError, TypeError) as error:
        raise RequestError(
            f"the installed node.pyz is from another version, and rejects the request {verb!r}: run "
            f"{TaskHint('deploy')}"
        ) from error


class SendTestAlert(Request):
    """Send a test message through every alert channel."""

    program = "alert"


class RenewCertificate(Request):
    """Order a certificate on the active node or, with ``fingerprint``, wait until this node serves that one."""

    program = "acme-renewal"
    fingerprint: str = ""


class MeasurePaths(Request):
    """Measure the network paths to the nodes ``peers``."""

    program = "paths"
    peers: Sequence[str]
    corosync_port: int
    render_port: int


class OneSiteRequest(Request):
    """A request that concerns one site."""

    site: str = field(default="", kw_only=True)  # the name of a further site; empty for the first site

    @property
    def arguments(self) -> dict[str, Any]:
        """The fields other than the site, which are the arguments of the request's handler."""
        return {name: value for name, value in vars(self).items() if name != "site"}


class RunTool(OneSiteRequest):
    """Run wp, drush or sql. Standard input is the tool's, so the request is in the file that ``VARIABLE`` names."""

    VARIABLE: ClassVar = "WEBHA_REQUEST"
    program = "console"
    words: Sequence[str]
    url: str
    wp_cli: str
    prompts: bool  # the caller's input is a terminal, although the session has none


class ReadLogs(Request):
    """Print this node's logs of some kinds, from the Unix time ``since``."""

    program = "logs"
    kinds: Sequence[str]
    since: float
    follow: bool
    site: str = ""  # empty for all sites


class ReadTraffic(Request):
    """Print the traffic reports for the period between two Unix times."""

    program = "traffic"
    since: float
    until: float
    site: str = ""  # empty for all sites


class SiteRequest(OneSiteRequest):
    """A request to :mod:`webha_node.site.program`."""

    program = "site"


class AddRelease(SiteRequest, verb="place"):
    """Unpack an uploaded archive next to the current release, and delete the archive."""

    release: str
    archive: str
    what: Mapping[str, Any]  # the release's metadata
    base: str = ""  # the release from which the archive is a difference


class FetchRelease(SiteRequest, verb="spread"):
    """Unpack a release from the volume onto this node's disk."""

    release: str


class ActivateFirstRelease(SiteRequest, verb="begin"):
    """Make a release the current one on a volume that has none."""

    release: str
    without_settings: bool = False  # leave out the release's settings files, which are another site's


class ActivateRelease(SiteRequest, verb="update"):
    """Make a release the current one, and run its database updates."""

    release: str
    before: str  # the release name for code that is still stored at the top of the volume
    database_commands: Sequence[str] = ()
    after_commands: Sequence[str] = ()
    url: str = ""  # the site's public URL, for those commands
    wp_cli: str = ""  # the path of wp-cli for a site that has none
    dumps_database: bool = True  # False: only before database updates
    check_paths: Sequence[str] = ()  # the pages that must still work
    allows_downgrade: bool = False  # the release may have older versions of the core or of extensions
    keeps_shared_files: bool = False  # it may change files that stay on the volume, without effect
    discards_edits: bool = False  # it may replace changes from wp-admin that are not promoted


class RunAfterCommands(SiteRequest, verb="after"):
    """Run the commands that follow an update, if the journal says that they are due."""

    after_commands: Sequence[str]
    url: str
    wp_cli: str


class RollBackRelease(SiteRequest, verb="rollback"):
    """Return to a stored release."""

    release: str
    restore: bool  # restore its database too
    dumps_database: bool = True


class RecoverChange(SiteRequest, verb="return"):
    """Revert or finish an interrupted release change."""


class ServeCurrentRelease(SiteRequest, verb="follow"):
    """Switch this node's web server to the current release."""


class RemoveReleases(SiteRequest, verb="remove"):
    """Remove releases from the volume and from this node's disk."""

    releases: Sequence[str]


class RemoveLocalCopies(SiteRequest, verb="remove-local"):
    """Remove releases from this node's disk only."""

    releases: Sequence[str]


class RepairCode(SiteRequest, verb="repair"):
    """Undo changes to this node's copy of the release."""


class CreateWritableFolders(SiteRequest, verb="writable"):
    """Create the current release's writable folders."""


class ShareFiles(SiteRequest, verb="share"):
    """Let both Apache's user and the first site's own use the site's uploads and PHP sessions."""

    app: str


class ShareNewSessions(SiteRequest, verb="share-sessions"):
    """Do the same for each new session, until the handover is complete."""


class HandOverFiles(SiteRequest, verb="hand-over"):
    """Give the first site's files to its own user."""


class RebuildCaches(SiteRequest, verb="rebuild"):
    """Discard the application's caches."""


class ImportFile(SiteRequest, verb="bring"):
    """Import an uploaded dump or archive of uploads, and delete the file."""

    what: str  # database, files or private
    path: str
    checksum: str
    files: int | None = None  # the number of files in the archive
    unpacked_bytes: int = 0  # the space that they take
    salts: Mapping[str, str] | None = field(default=None, repr=False)  # WordPress's constants on the old server
    accepts_damage: bool = False  # changed values, and broken views and triggers


class ExportSite(SiteRequest, verb="export"):
    """Pack the site's code, database and uploads, and print their directory."""


class RunDrush(SiteRequest, verb="drush"):
    """Run the site's drush."""

    words: Sequence[str]


class CheckFrontPage(SiteRequest, verb="check-page"):
    """Print why this node does not serve the site's front page, or nothing if it does."""


class CheckUpdates(SiteRequest, verb="check-updates"):
    """Ask the publishers for updates, and store the result on the volume."""

    feed: str = ""  # the URL of Drupal's list of releases


class DownloadUpdates(SiteRequest, verb="download-updates"):
    """Have WordPress download its updates, and print the directory with the result."""

    selection: Mapping[str, object]  # see templates/wordpress/publishers.php.j2
    with_code: bool = False  # also pack the running release


class PackEdits(SiteRequest, verb="pack-edits"):
    """Pack what was changed in a staging site's wp-admin, and print the directory with the result."""

    live: str  # the site that is to get the changes
    with_code: bool = False  # also pack that site's running release


class ForgetEdits(SiteRequest, verb="forget-edits"):
    """Record that the changes from wp-admin which the site ``live`` has too are promoted."""

    live: str


class CompareSettings(SiteRequest, verb="compare-settings"):
    """Print the names of the owner's settings files that are the same in another site."""

    other: str


class SetSiteClosed(SiteRequest, verb="set-closed"):
    """Close the site to visitors, or open it."""

    is_closed: bool


class SetClosingMessage(SiteRequest, verb="set-closing-message"):
    """Close the site for its owner, or open it with None."""

    message: str | None


class SetMode(SiteRequest, verb="set-mode"):
    """Store on the volume that the site is quiet or live."""

    quiet: str  # the reason, or empty for a live site


class FollowMode(SiteRequest, verb="follow-mode"):
    """Apply the site's mode to this node, and close or open the site here."""


class StopSite(SiteRequest, verb="stop"):
    """End the site's processes and jobs on this node, and print the jobs."""

    label: str  # the name of the folder that keeps them, and the former salts


class EmptySessions(SiteRequest, verb="empty-sessions"):
    """Empty the site's sessions and caches, and print what its owner must check."""

    label: str


class CopyRequest(OneSiteRequest):
    """A request to :mod:`webha_node.site_copy.program`. Its site is the one that receives the copy."""

    program = "copy"
    source: str  # the name of the site that is copied
    release: str  # the release that the source runs


class CopyRelease(CopyRequest, verb="release"):
    """Store another site's release next to the current one, and print the copy's name."""


class CopyData(CopyRequest, verb="data"):
    """Replace the database and the uploads by another site's, and switch to the copy of its release."""

    new_release: str
    url: str
    wp_cli: str
    command: str = ""  # the command that repeats the copy, for messages
    saved_point: str = ""  # the restore point that an interrupted attempt has saved
    save_first: bool = False  # save the site as a restore point
    must_save: bool = False  # refuse the copy if that fails
    discards_edits: bool = False  # it may replace changes from wp-admin that are not promoted
    point: str = ""  # copy this restore point of the source, with its release, instead of the running site
    until: str = ""  # roll that point's database forward to this time


class ExportPoint(OneSiteRequest, verb="export-point"):
    """Pack the code, database and uploads of a restore point, and print their directory."""

    program = "copy"
    point: str
    until: str


class UndeletePosts(OneSiteRequest, verb="undelete"):
    """Add posts from the staging site ``source``, and describe them. Without ``posts``, describe all missing ones."""

    program = "copy"
    source: str
    posts: Sequence[int]
    is_dry: bool = False


class ListUploads(OneSiteRequest, verb="list-uploads"):
    """Print the site's files of these kinds (files, private) with their checksums, as JSON."""

    program = "copy"
    kinds: Sequence[str]


class ReplaceData(OneSiteRequest, verb="replace"):
    """Replace the data of a site that ``CloseForImport`` has closed, and open it."""

    program = "copy"
    changes: Sequence[Mapping[str, Any]]  # the fields of webha_node.site.transfer.mirror.Change
    dump: str  # its path on the node; empty if the database stays
    checksum: str
    salts: Mapping[str, str] = field(repr=False)
    has_tables: bool
    accepts_damage: bool = False


class BackupRequest(OneSiteRequest):
    """A request to :mod:`webha_node.backup.program`."""

    program = "backup"


class InitializeRepository(BackupRequest, verb="begin"):
    """Create the repository if it is missing."""

    second: str = field(default="", repr=False)  # a further password that must open it


class CheckRepository(BackupRequest, verb="look"):
    """Print "yes" if this node can see the repository, otherwise "no"."""


class ListRestorePoints(BackupRequest, verb="points"):
    """Print the restore points as JSON."""


class CreateRestorePoint(BackupRequest, verb="make"):
    """Create a restore point on this node now."""

    tags: Sequence[str]
    is_unserved: bool = False  # no node is active, so none can answer a request to pause the site


class CloseForImport(BackupRequest, verb="close"):
    """Close a site whose data an import replaces, save it, and print the restore point that undoes the import."""

    parts: str  # those of database, files and private that are replaced
    command: str  # the command that repeats the import
    has_data: bool


class Restore(BackupRequest, verb="restore"):
    """Restore all or part of a restore point."""

    point: str = "latest"  # or a prefix of a restore point's ID
    part: str = "all"  # or database, files, settings
    table: str = ""  # restore only this table
    path: str = ""  # restore only this path below the docroot
    until: str = ""  # roll the database forward to the start of this second, using the binary logs
    save_first: bool = False  # save the current state once the restore point has passed all checks
    empty_files: bool = False  # let the empty uploads of an unverified point replace files that have content

    @property
    def selection(self) -> dict[str, str]:
        """The options of tasks/restore.py that say what is restored. Empty ones do not apply."""
        return {"part": "" if self.part == "all" else self.part, "table": self.table, "path": self.path}


class CheckRestore(BackupRequest, verb="check-restore"):
    """Fail if the point lacks the table or the path of a :class:`Restore`. This changes nothing."""

    point: str
    table: str
    path: str
    until: str


class CheckRestorePoint(BackupRequest, verb="check-point"):
    """Fail unless the site has a restore point, from before ``until`` if that is given."""

    until: str = ""


class RunDrill(BackupRequest, verb="drill"):
    """Test the newest restore point on this node now."""


class SaveBinlogs(BackupRequest, verb="logs"):
    """Back up this node's binary logs."""


class RunScheduledBackup(BackupRequest, verb="attend"):
    """Create a restore point, or stand by while another node does."""


class RunScheduledDrill(BackupRequest, verb="try"):
    """Test the newest restore point, unless another node does."""


class UpkeepRequest(Request):
    """A request to :mod:`webha_node.upkeep.program`."""

    program = "upkeep"


class CheckCluster(UpkeepRequest, verb="look"):
    """Report the cluster's problems."""

    without: Sequence[str]  # nodes to ignore
    apart: Sequence[str] = ()  # nodes that may be missing from Pacemaker


class TakeOutOfService(UpkeepRequest, verb="leave"):
    """Move the virtual IP away from this node, and stop its Apache."""

    reason: str = ""


class DrainAddress(UpkeepRequest, verb="drain"):
    """Move the virtual IP away from this node between two requests. The node stays in service."""


class SwitchPhp(UpkeepRequest, verb="php"):
    """Give a site another PHP version on this node, unless one of its pages then fails."""

    site: str
    version: str  # empty for Debian's
    check_paths: Sequence[str] = ()


class ReloadPhp(UpkeepRequest, verb="reload-php"):
    """Reload a site's PHP-FPM on this node, without ending a request."""

    label: str  # of the site's account; empty for Debian's PHP-FPM


class TryPhpSettings(UpkeepRequest, verb="try-php"):
    """Refuse if the site's pages would fail with another text in PHP's settings file."""

    label: str
    path: str
    text: str = field(repr=False)
    check_paths: Sequence[str]


class RestartPhp(UpkeepRequest, verb="restart-php"):
    """Restart the PHP-FPM of these sites on this node."""

    sites: Sequence[str]


class ReturnToService(UpkeepRequest, verb="back"):
    """Return this node to service once it has caught up."""


class PlanUpdates(UpkeepRequest, verb="plan"):
    """Report this node's pending upgrades and restarts."""

    upgrade: bool


class ApplyUpdates(UpkeepRequest, verb="renew"):
    """Apply this node's upgrades and restarts while it is out of service."""

    upgrade: bool
    restart: bool
    reboot: str


class FinishReboot(UpkeepRequest, verb="rebooted"):
    """Return this node to service after its reboot."""


class CheckReleaseUpgrade(UpkeepRequest, verb="examine"):
    """Report whether this node can be upgraded to a Debian release."""

    to: str


class BeginReleaseUpgrade(UpkeepRequest, verb="begin"):
    """Record that the cluster is being upgraded to a Debian release."""

    to: str


class UpgradeRelease(UpkeepRequest, verb="move"):
    """Upgrade this node to a Debian release."""

    to: str


class FinishReleaseUpgrade(UpkeepRequest, verb="settle"):
    """Run the steps that had to wait until all nodes were upgraded."""


class CheckEviction(UpkeepRequest, verb="check-eviction"):
    """Report why the cluster could not go on without a node."""

    node: str


class MoveAddressAway(UpkeepRequest, verb="move-address"):
    """Move the virtual IP if a node has it."""

    node: str


class EvictNode(UpkeepRequest, verb="evict"):
    """Block a node."""

    node: str


class ReadmitNode(UpkeepRequest, verb="readmit"):
    """Unblock the evicted node."""


class BrickRequest(Request):
    """A request to the program that checks and repairs the bricks."""

    program = "bricks"


class MakeBrickSynchronous(BrickRequest, verb="make-synchronous"):
    """Make this node's brick write every change to disk at once."""


class CheckBrickAge(BrickRequest, verb="check-age"):
    """Mark this node's brick as outdated if another node has seen a later state of it."""


class ReleaseBrick(BrickRequest, verb="release"):
    """Remove that mark, and leave the brick as it is."""


class EmptyBrick(BrickRequest, verb="empty"):
    """Set the files of the outdated brick aside, or delete them."""

    discard: bool = False


class PruneOldFiles(BrickRequest, verb="prune"):
    """Delete those of the old files that the refilled brick has again."""


class AnswerBrickQuestion(BrickRequest, verb="answer"):
    """Run the job that another node has put on the volume."""

    question: str


class CompareBricks(BrickRequest, verb="compare"):
    """Compare the names and sizes on all bricks, and record the result."""


class RunScheduledComparison(BrickRequest, verb="scheduled"):
    """Run the comparison that is due."""


class ResumeHealing(BrickRequest, verb="resume-healing"):
    """Remove what keeps Gluster from healing this node's brick."""


class RequireEqualBricks(BrickRequest, verb="require-equal"):
    """Refuse if the bricks differ, apart from those of the nodes ``without``."""

    without: Sequence[str]


class RepairBricks(BrickRequest, verb="repair"):
    """Repair the differences between the bricks. The fields are the options of tasks/repair.py."""

    prefer: str = ""
    path: str = ""
    contents: bool = False
    dry: bool = False
