"""The restore points that need no setting: the first one, those on the volume, and the one that outlives a reset."""

import time
from collections.abc import Iterable, Sequence
from shlex import quote

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.backup.facts import RepositoryListing, RestorePoints
from webha.ground import probe, shell
from webha.ground.fact import Probe
from webha.ground.scripts import load_script
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.node_progress import call_with_progress
from webha.run.refusal import refuse_run
from webha.run.remote import NodeRefusedError, NodeRunner, run_or_refuse
from webha.run.summary import add_closing_note, add_final_note
from webha.site.facts import SiteInstallation, read_releases
from webha.site.state import choose_active_node
from webha_node import protocol
from webha_node.backup.consistency import list_final_messages
from webha_node.backup.repository import BEFORE_RESET_TAG, FIRST_TAG
from webha_node.backup.retention import KEEP_UNDO_DAYS
from webha_node.site.model import Site
from webha_node.site.state_folders import MAIL_QUEUE_DIR
from webha_node.system.hints import OptionHint, TaskHint

KEPT_DIR = "/var/backups/webha"  # holds the volume's repository between a reset and the next cluster
LOCAL_NOTICE = (
    "Restore points are kept on the nodes' own disks, so they do not survive the loss of all machines. To keep them "
    "elsewhere, set backup_target (docs/backup.md)."
)
SKIP_HINT = f"To erase the data without a restore point, add {OptionHint('before', False)}"
_TIMEOUT_SECONDS = 24 * 3600


class LocalRepository(Probe[tuple[str, ...]]):
    """Those of these paths that exist: the repository's folder, its config, and the configs that a reset has kept.

    + folder: the repository's folder on the volume
    """

    def command(self, folder: str) -> str:
        paths = f"{quote(folder)} {quote(folder)}/config {KEPT_DIR}/*/config"
        return probe.build_script({"repositories": f'for p in {paths}; do [ ! -e "$p" ] || echo "$p"; done'})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        return tuple(answers["repositories"].lines)


@operation()
def local_repository_folder(folder: str, password: str, nodes: Iterable[str]) -> Commands:
    """Create the repository's folder on the volume, with the points that a reset has kept. Run this on one node only.

    + folder: the repository's folder
    + password: the repository's password; a kept repository that has another one stays where it is
    + nodes: names of all nodes in the cluster
    """
    paths = read_or_refuse(LocalRepository, f"cannot read the volume: run {TaskHint('status')}", folder=folder)
    kept = sorted((path.removesuffix("/config") for path in paths if path.startswith(KEPT_DIR)), reverse=True)
    if f"{folder}/config" in paths or (folder in paths and not kept):
        host.noop("the folder exists")
        return
    all_nodes = NodeRunner(_TIMEOUT_SECONDS)

    def take_over() -> None:
        script = shell.build_script(load_script("backup/take_over_repository"), folder, *kept, stdin=password)
        if taken := all_nodes.run(host.name, script).strip():
            all_nodes.run_on_all(nodes, shell.build_script(f'rm -rf "$1"; rmdir {KEPT_DIR} 2>/dev/null || :', taken))
            add_final_note("The restore points from before the reset are available again: webha points lists them.")

    yield from run_or_refuse(take_over)


def _create_point(nodes: Iterable[str], site: Site, tag: str) -> str:
    volumes = read_releases(site, nodes)
    node = choose_active_node(volumes, str(host.name))
    request = protocol.CreateRestorePoint([tag], all(volume and not volume.holds for volume in volumes.values()))
    output = call_with_progress(NodeRunner(_TIMEOUT_SECONDS, site.root), node, request)
    return list_final_messages(output)[-1]


@operation()
def first_restore_point(target: str, nodes: Iterable[str], where: Site, *, is_local: bool) -> Commands:
    """Create a restore point of a site that has none. A failure is left to the status. Run this on one node only.

    + target: the location of the repository
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    + is_local: whether the repository is on the volume
    """
    state = host.get_fact(RestorePoints, root=where.root, target=target)
    site = host.get_fact(SiteInstallation, **where.storage)
    if state is None or site is None or site.code != "complete" or site.importing or site.replacement:
        host.noop("there is no site to save yet")
        return
    if state.last or state.restored_at:
        host.noop("the site has a restore point")
        return

    def create_point() -> None:
        try:
            _create_point(nodes, where, FIRST_TAG)
        except PyinfraError as error:
            add_closing_note(f"{where.message_prefix}The site has no restore point yet: {error}")
        else:
            if is_local:
                add_closing_note(LOCAL_NOTICE)

    yield from run_or_refuse(create_point)


@operation()
def save_before_reset(sites: Sequence[Site], nodes: Sequence[str], erased_repository: str | None) -> Commands:
    """Create a restore point of each site, or refuse. Run this on one node only.

    + sites: the sites whose data a reset is about to erase
    + nodes: names of all nodes in the cluster
    + erased_repository: the repository's folder if the reset erases that too; each node then keeps a copy
    """
    all_nodes, copy = NodeRunner(_TIMEOUT_SECONDS), f"{KEPT_DIR}/{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"

    def save_sites() -> None:
        try:
            points = {site.name: _create_point(nodes, site, BEFORE_RESET_TAG) for site in sites}
            if erased_repository:
                all_nodes.run_on_all(
                    nodes, shell.build_script(load_script("backup/keep_repository"), erased_repository, copy)
                )
        except PyinfraError as error:
            raise PyinfraError(
                f"nothing was erased, because it could not be saved first: {error}. {SKIP_HINT}"
            ) from error
        names = ", ".join(f"{point} ({site})" for site, point in points.items())
        add_closing_note(
            f"The erased data is saved as the restore point {names}"
            + (f", in {copy} on each node" if erased_repository else "")
            + f". It is kept for at least {KEEP_UNDO_DAYS} days. To get it back before another deploy: "
            + str(TaskHint("restore", live=True))
        )

    yield from run_or_refuse(save_sites)


@operation()
def save_removed_site(site: Site, nodes: Iterable[str], *, drops_mail: bool = False) -> Commands:
    """Create the last restore point of a site that is about to be removed. Run this on one node only.

    + site: the site
    + nodes: names of all nodes in the cluster
    + drops_mail: go on although the site has unsent mail, which no restore point holds
    """

    def save_site() -> None:
        count_mails = shell.build_script(
            'find "$1" -name "*.mail" 2>/dev/null | wc -l', f"{site.root}/{MAIL_QUEUE_DIR}"
        )
        if not drops_mail and (count := int(NodeRunner().run(host.name, count_mails).strip() or 0)):
            raise NodeRefusedError(
                f"the site {site.name} has unsent mail ({count}), which would never leave. Keep it in further_sites "
                f"until that is sent (docs/mail.md), or add {OptionHint('force', True)}"
            )
        try:
            _create_point(nodes, site, BEFORE_RESET_TAG)
        except PyinfraError as error:  # its data stays, and require_saved_site guards that
            add_final_note(f"The site {site.name} could not be saved: {error}")

    yield from run_or_refuse(save_site)


def require_saved_site(site: Site, cluster: str) -> None:
    """Refuse the run unless the site's newest restore point is the one from its removal."""
    listing = host.get_fact(RepositoryListing, until="")
    points = [
        point for point in (listing.points if listing else ()) if (point.site, point.cluster) == (site.name, cluster)
    ]
    if not points or BEFORE_RESET_TAG not in points[-1].tags:
        refuse_run(
            f"no restore point has the last state of {site.name}. To get one, put the site back into further_sites, "
            f"deploy, and remove it again. {SKIP_HINT}"
        )
