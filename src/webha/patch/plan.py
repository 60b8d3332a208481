"""Get and check the updates while the run is prepared, so that the user sees them before anything changes."""

import json
import re
import tarfile
from collections.abc import Callable
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from pyinfra import logger
from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import inventory, state

from webha.formats.errors import ReleaseError
from webha.ground import shell
from webha.ground.cache_dir import CACHE_DIR
from webha.patch.packages import unpack_from_node
from webha.patch.pending import PendingPatch
from webha.patch.review import Review
from webha.patch.selection import Selection
from webha.patch.sources import FolderSource, GitSource, NewSource, build_composer_refusal
from webha.patch.tree import SourceTree
from webha.run import fact_cache, survey
from webha.run.outcome import fail_after_run
from webha.run.refusal import refuse_run
from webha.run.remote import CommandError, NodeRefusedError, NodeRunner
from webha.run.summary import add_final_note
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.site.deploy_plan import read_running_version, require_runnable_code
from webha.site.facts import SiteReleases
from webha.site.modes import SiteMode
from webha.site.release_decisions import NO_ACTIVE_NODE_MESSAGE
from webha.site.source import own_code, wp_content
from webha.site.source.git import lock_until_exit
from webha.site.source.requested import RequestedRelease, resolve_release
from webha.site.state import ReleaseState
from webha.site.transfer.large_files import download_files
from webha_node.protocol import DownloadUpdates, PackEdits
from webha_node.site.apps import WORDPRESS
from webha_node.site.file_list import read_list
from webha_node.site.updates import downloads
from webha_node.system.hints import OptionHint, TaskHint

_GENERAL_OPTIONS = ("accept", "same_branch")


@dataclass(frozen=True)
class PatchPlan:
    """The updates, their release, and their source. ``base`` is the release that ran when they were chosen."""

    patch: PendingPatch
    release: RequestedRelease
    source: FolderSource
    base: str


def select_sites(data: Settings, staging: object) -> list[Settings]:
    """Return the sites to update, in order. Raises ValueError if the command does not apply to them."""
    site = data.site
    if site.app is not WORDPRESS:
        if site.source and site.app.program:
            raise build_composer_refusal()
        raise ValueError(f"this command is for WordPress. Update a {site.app.title} site with {TaskHint('site')}")
    if site.staging_of:
        command = TaskHint("patch", site=site.staging_of, staging=site.name)
        raise ValueError(f"a staging site cannot reach the publishers: run {command}, which updates both sites")
    if site.is_quiet:
        raise ValueError(f"a quiet site cannot reach the publishers: remove site_quiet, and run {TaskHint('deploy')}")
    if staging is None:
        return [data]
    copies = {name: settings for name, settings in data.by_site.items() if settings.site.staging_of == site.name}
    if str(staging) not in copies:
        raise ValueError(f"{staging} is not a staging site of {site.name}, which has {', '.join(copies) or 'none'}")
    return [copies[str(staging)], data]


def require_live_site(site: ConfiguredSite) -> None:
    """Stop the run if the site has been quiet since its first import or restore."""
    if any(mode and mode.quiet for mode in survey.query_all_nodes(SiteMode(), root=site.root).values()):
        command = TaskHint("live", site=site.label)
        refuse_run(f"a quiet site cannot reach the publishers: once the original has stopped, run {command}")


def plan_patch(data: Settings, collect: Callable[[str, FolderSource, PendingPatch], None]) -> PatchPlan | None:
    """Return the plan, or None if there is nothing to apply. Raises ReleaseError or PyinfraError.

    ``collect`` gets the active node and the source, and fills the patch.
    """
    site = data.site
    volumes = survey.query_all_nodes(SiteReleases(), root=site.root, vip=site.vip)
    active = {name: volume for name, volume in volumes.items() if volume and volume.holds and volume.running}
    if len(active) != 1:
        raise ReleaseError(NO_ACTIVE_NODE_MESSAGE)
    node, volume = active.popitem()
    try:
        patch = _read_interrupted_patch(data, volume)
        source = _open_source(data, patch, volume)
        if patch.release:
            logger.info("%s", f"Finishing the interrupted update of {', '.join(map(str, patch.packages))}.")
        else:
            collect(node, source, patch)
        if not patch.packages:
            patch.discard()
            return None
        release = resolve_release(source.build_release(patch))
        require_runnable_code(release.release, data)  # or the next update would refuse the source
        if patch.release not in ("", release.name):
            raise ReleaseError("site_source has changed since an update was interrupted: undo that, and run this again")
        patch.release = release.name
        patch.save()
    except (OSError, tarfile.TarError) as error:
        raise ReleaseError(f"the updates could not be prepared on this machine: {error}") from error
    return PatchPlan(patch, release, source, volume.running or "")


def _read_interrupted_patch(data: Settings, volume: ReleaseState) -> PendingPatch:
    """Return the patch that the site has begun to apply, or else an empty one."""
    key = sha256(f"{Path.cwd()} {data.cluster_name} {data.site.vip} {data.site_name}".encode()).hexdigest()[:16]
    lock_until_exit(CACHE_DIR / f"patch-{key}")
    patch = PendingPatch.read(CACHE_DIR / f"patch-{key}/packages")
    if patch.release and (volume.running == patch.release or (volume.unfinished and patch.release in volume.placed)):
        return patch
    if volume.unfinished:
        raise ReleaseError(f"an update of the site was interrupted: first run {TaskHint('site')} again")
    patch.discard()
    return PendingPatch(patch.folder)


def _open_source(data: Settings, patch: PendingPatch, volume: ReleaseState) -> FolderSource:
    site, version = data.site, read_running_version(data.site)
    if site.is_from_git:
        return GitSource(data, version, volume.running or "")
    if not site.source or "://" in site.source or Path(site.source).expanduser().is_file():
        return NewSource(patch, data, version)
    if not (folder := Path(site.source).expanduser()).is_dir():
        raise ReleaseError(f"site_source is {folder}, which this machine does not have: copy the folder here")
    return FolderSource(own_code.locate_site_folder(folder, site), data, version)


def download_updates(selection: Selection, node: str, source: FolderSource, patch: PendingPatch) -> None:
    """Fill ``patch`` with the packages that the active node downloads and this machine accepts."""
    data, needs_code = source.data, isinstance(source, NewSource)
    logger.info("%s", f"{node} is asking the publishers for updates.")
    has_options = any(value for option, value in vars(selection).items() if option not in _GENERAL_OPTIONS)
    advice = "" if has_options else f". {OptionHint('skip', 'NAME')} leaves an update out"
    folder = fetch_from_node(node, data.site.root, DownloadUpdates(vars(selection), needs_code), advice)
    review = Review.parse(json.loads((folder / downloads.RESULT_FILE).read_text(encoding="utf-8")), selection)
    if review.packages:
        unpack_from_node(folder / downloads.PACKAGES_FILE, patch.folder)
        open_running_code(folder, source)
        complete = wp_content.add_wordpress(source.folder, data, source.running_version)
        has_fixed_core = complete != source.folder and bool(data.wordpress_archive)
        docroot = SourceTree.locate(complete).content.parent
        review.accept_packages(patch.folder, docroot, data.wordpress_downloads, has_fixed_core)
    patch.packages += review.accepted
    _report_review(review)


def open_running_code(folder: Path, source: FolderSource) -> None:
    """Make sure that ``source`` has the running code, which the node has described in ``folder``."""
    if isinstance(source, NewSource):
        unpack_from_node(folder / downloads.CODE_FILE, source.folder, is_release=True)
    source.require_deployed(read_list(folder / downloads.LIST_FILE))


def _report_review(review: Review) -> None:
    for line in review.accepted.values():
        logger.info("    %s", line)
    notes = [*review.notes, *review.failures]
    for note in notes or ([] if review.packages else ["There is nothing to update."]):
        add_final_note(note)
    if review.failures:
        fail_after_run(f"{len(review.failures)} of the updates could not be applied, for the reasons above")


def fetch_from_node(node: str, root: str, request: DownloadUpdates | PackEdits, advice: str = "") -> Path:
    """Return a folder on this machine with the files that the request makes the node pack."""
    runner, folder = NodeRunner(root=root), wp_content.create_scratch_folder() / "node"
    names = [
        downloads.RESULT_FILE,
        downloads.PACKAGES_FILE,
        downloads.LIST_FILE,
        *[downloads.CODE_FILE] * request.with_code,
    ]
    with fact_cache.read_only():
        try:
            remote = runner.call_program(node, request).strip()
        except CommandError as error:
            raise ReleaseError(f"{str(error).rstrip('.')}. Nothing was changed{advice}") from error
        except PyinfraError as error:
            if not isinstance(error, NodeRefusedError):  # a lost connection is a failure, not a refusal
                state.failed_hosts.add(inventory.get_host(node))
            raise
        if not re.fullmatch(rf"{downloads.SCRATCH_DIR}/{downloads.FOLDER_PREFIX}\w+", remote):
            raise ReleaseError(f"{node} has returned {remote[:200]!r} instead of the updates' folder: run this again")
        try:
            download_files(runner, node, [f"{remote}/{name}" for name in names], folder)
        finally:
            runner.run(node, shell.build_command("rm", "-rf", "--", remote))
    return folder
