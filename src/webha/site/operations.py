"""Operations that unpack, activate, roll back and prune the site's releases."""

import json
from collections.abc import Iterable
from functools import partial
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground import shell
from webha.ground.forms import all_of
from webha.ground.verdict import Verdict
from webha.machine.operations import SCRATCH, Commands, room, send
from webha.run.across import Nodes, facts_of_all, is_due, program, program_begun, run_or_refuse
from webha.run.ending import say_at_end
from webha.run.looks import operation
from webha.site import packaging, repacking
from webha.site.archive import Release, ReleaseError, arranged, described, uploads, verified
from webha.site.decisions import to_unpack
from webha.site.facts import Drupal, Releases
from webha.site.fetching import CACHE, fetched
from webha.site.release import Wanted
from webha.site.releases import release_name, to_begin, to_change, to_clear, to_place, to_remove, to_return
from webha.site.state import MARKER, Site, Where
from webha_node.site.layout import ON_DISK

PATIENCE = 7200  # for a release change; database updates can take very long


@operation()
def placed(wanted: Wanted | None, where: Where, first: bool = False) -> Commands:
    """Unpack a release onto the volume, beside the active one. Run this on one node only.

    A release for the nodes' local disks is unpacked on this node's disk and stored on the volume as a single file for
    the other nodes. The archive's content and checksum are verified on the control machine before anything reaches a
    node. A release that contains only core gets a copy of the active release's modules, themes and libraries.

    Does nothing if the release is already unpacked or active. Unless ``first`` is set, refuses a volume without a
    managed site.

    + wanted: the release to unpack, or None if the volume already had one when the run began
    + where: location of the site
    + first: whether this is the volume's first release; if so, does nothing when a site already exists

    Example::

        unpack_release(
            wanted=resolve_release(Release("~/drupal-11.4.14.tar.gz", None), local=True),
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    if wanted is None:
        host.noop("a release was there when this run began")
        return
    volume = host.get_fact(Releases, root=where.root, vip=where.vip)
    site = of_the_site(where)
    verdict = to_begin(volume, site, wanted.name) if first else to_place(volume, site, wanted.name, wanted.checksum)
    if not is_due(verdict):
        return
    remote_path = f"{SCRATCH}/webha-{wanted.name}.tar"
    if wanted.release.packaged is not None:
        yield room({SCRATCH: 3 * packaging.SIZE, where.root: packaging.SIZE}, "the release")
        yield packaging.packed(wanted.release, remote_path)
        yield _place(wanted.name, remote_path, packaging.described(wanted.release))
        return
    yield shell.run("true")  # keeps the download below out of the change detection phase
    try:
        archive = fetched(wanted.release)
        checksum = verified(archive, wanted.release.checksum, wanted.release.app)
        contents = arranged(archive, wanted.release.app)
        upload_links = uploads(contents, wanted.release.app)
        archive_to_send = repacking.repacked(contents, CACHE, f"{wanted.name}.tar", upload_links)
    except ReleaseError as error:
        raise shell.RefusedError(str(error)) from error
    if upload_links:
        say_at_end(
            f"{archive}: {', '.join(upload_links)} leads to uploads elsewhere, which no release has: import them by --data files=ARCHIVE"
        )
    unpacked_bytes = repacking.unpacked_size(contents)
    packed_bytes = archive_to_send.stat().st_size
    disk_bytes, volume_bytes = (unpacked_bytes, packed_bytes) if wanted.local else (0, unpacked_bytes)
    yield room({SCRATCH: packed_bytes + disk_bytes, "/var/lib": disk_bytes, where.root: volume_bytes}, "the release")
    yield send(archive_to_send, remote_path)
    if archive_to_send != archive:
        archive_to_send.unlink(missing_ok=True)
    yield _place(wanted.name, remote_path, described(archive, checksum, wanted.release.app))


@operation()
def changed(wanted: Wanted, nodes: Iterable[str], where: Where) -> Commands:
    """Make an unpacked release the active one on all nodes. Run this on one node only.

    The work is done on the active node, see :mod:`webha_node.site.change`. A failed change is rolled back
    automatically, and this operation reports it. An interrupted change from an earlier run is rolled back first. Does
    nothing if the release is already active on all nodes.

    + wanted: the release to activate
    + nodes: names of all nodes in the cluster
    + where: location of the site

    Example::

        activate_release(
            wanted=resolve_release(Release("~/drupal-11.4.14.tar.gz", None), local=True),
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    site = of_the_site(where)
    verdict = to_change(volumes, site, wanted.name, wanted.checksum)
    previous_name = release_name(site.version, site.release or "") if site is not None else ""
    yield from _work(verdict, volumes, {"do": "update", "release": wanted.name, "before": previous_name}, wanted.name)


@operation()
def returned(release: str | None, nodes: Iterable[str], where: Where, confirmed: bool) -> Commands:
    """Roll all nodes back to an earlier release. Run this on one node only.

    If the update changed the database, the database is restored too, which needs confirmation. Data written since the
    update is then discarded; a dump of it is kept beside the replaced release.

    + release: name of the release to return to, or None for the previous one
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + confirmed: whether the user confirmed the database restore by giving the cluster's name

    Example::

        rollback(
            release=None,
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
            confirmed=False,
        )
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    verdict = to_return(volumes, of_the_site(where), release, confirmed)
    volume = next((state for state in volumes.values() if state is not None), None)
    target = release or (volume.before if volume else None)
    request = {"do": "rollback", "release": target, "restore": verdict.action == "restore"}
    if volume is not None and volume.unfinished:
        request = {"do": "return"}
    yield from _work(verdict, volumes, request, target or "")


@operation()
def begun(
    wanted: Wanted | None,
    nodes: Iterable[str],
    where: Where,
    *,
    named: Release | None = None,
    version: str | None = None,
    wait: bool = True,
) -> Commands:
    """Activate the first release of a volume on all nodes. Run this on one node only.

    The release must already be unpacked. Does nothing if a release is active, but reports it if the settings name a
    different one. Refuses a volume with foreign files. Restores the release marker of a managed site that has lost it.

    + wanted: the release to activate, or None if the volume already had one when the run began
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + named: the release that the settings name, to compare with the active one
    + version: the version that the settings name, to compare with the active one
    + wait: whether to wait for the other nodes; if false, they only start unpacking and ``sync_release`` must follow

    Example::

        activate_first_release(
            wanted=resolve_release(Release("~/drupal-11.4.14.tar.gz", None), local=True),
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    verdict = to_unpack(of_the_site(where), named.checksum if named else None, version)
    if verdict.action == "other":
        say_at_end(verdict.reason)
    if verdict.action in ("nothing", "other"):
        host.noop(verdict.reason)
        return
    if verdict.action == "mark":  # the release's identity can no longer be determined
        marker = json.dumps({"archive": "unknown", "checksum": "unknown"})
        yield shell.script(f'cd "$1"; printf %s "$2" > .webha-new; mv .webha-new {MARKER}', where.root, marker)
        return
    if verdict.action == "refuse" or wanted is None:
        missing_message = "the release on the volume has disappeared: run this again"
        raise shell.RefusedError(verdict.reason if verdict.action == "refuse" else missing_message)
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    if volumes.get(host.name) is None:
        raise shell.RefusedError("cannot read the volume")
    all_nodes = Nodes(PATIENCE)

    def activate_on_nodes() -> None:
        _spread(volumes if wait else [host.name], wanted.name, all_nodes)
        all_nodes.call(host.name, "site", {"do": "begin", "release": wanted.name})
        if wait:
            all_nodes.call_all(volumes, "site", {"do": "follow"})
        elif wanted.local:
            others = [name for name in volumes if name != host.name]
            all_nodes.run_on_all(others, program_begun("site", {"do": "spread", "release": wanted.name}))

    yield from run_or_refuse(activate_on_nodes)


@operation()
def followed(wanted: Wanted | None, nodes: Iterable[str]) -> Commands:
    """Make all nodes unpack and serve the first release, which this run activated.

    Run this on one node only. If the run ends before this operation, each node's docroot service does the same.

    + wanted: the release that this run activated, or None to do nothing
    + nodes: names of all nodes in the cluster

    Example::

        sync_release(
            wanted=resolve_release(Release("~/drupal-11.4.14.tar.gz", None), local=True),
            nodes=["web1", "web2", "web3"],
        )
    """
    if wanted is None:
        host.noop("a release was there when this run began")
        return
    yield from run_or_refuse(partial(Nodes(PATIENCE).call_all, all_of(nodes), "site", {"do": "follow"}))


@operation()
def kept(keep: int, nodes: Iterable[str], where: Where) -> Commands:
    """Remove old releases from the volume and the nodes' local disks. Run this on one node only.

    The active release and the previous one are always kept. Each node removes its own local copies.

    + keep: number of inactive releases to keep, newest first
    + nodes: names of all nodes in the cluster
    + where: location of the site

    Example::

        prune_releases(
            keep=2,
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    own_volume = volumes.get(host.name)
    obsolete = to_remove(own_volume, keep)
    stale_by_node = {name: to_clear(volume, own_volume, obsolete) for name, volume in volumes.items()}
    if not obsolete and not any(stale_by_node.values()):
        host.noop("no old release to remove")
        return
    to_remove_here = [*obsolete, *(release for release in stale_by_node.pop(host.name, ()) if release not in obsolete)]
    all_nodes = Nodes(PATIENCE)
    if to_remove_here:
        yield program("site", {"do": "remove", "releases": to_remove_here})
    for name, stale_releases in stale_by_node.items():
        if stale_releases:
            request = {"do": "remove", "releases": list(stale_releases)}
            yield from run_or_refuse(partial(all_nodes.call, name, "site", request))


def of_the_site(where: Where) -> Site | None:
    site: Site | None = host.get_fact(Drupal, root=where.root, database=where.database, user=where.user)
    return site


def _place(name: str, archive: str, metadata: dict[str, Any]) -> Any:
    return program("site", {"do": "place", "release": name, "archive": archive, "what": {**metadata, "id": name}})


def _work(verdict: Verdict, volumes: dict[str, Any], request: dict[str, Any], release: str) -> Commands:
    if not is_due(verdict):
        return
    active_node = next(name for name, volume in volumes.items() if volume.holds)
    others = [name for name in volumes if name != active_node]
    all_nodes = Nodes(PATIENCE)

    def change_on_nodes() -> None:
        _spread(volumes, release, all_nodes)
        output_lines = [] if verdict.action == "follow" else all_nodes.call(active_node, "site", request).splitlines()
        result = json.loads(output_lines[-1]) if output_lines else {}
        all_nodes.call_all([*others, active_node], "site", {"do": "follow"})
        if result.get("why"):
            raise PyinfraError(f"the site is unchanged and runs the release {result['running']}: {result['why']}")
        if result:
            say_at_end(f"the release {result['running']} runs on all nodes; before: {result['before'] or '-'}")

    yield from run_or_refuse(change_on_nodes)


def _spread(node_names: Iterable[str], release: str, all_nodes: Nodes) -> None:
    """Copy a local-disk release to all given nodes, before any of them serves it."""
    if release.endswith(ON_DISK):
        all_nodes.call_all(node_names, "site", {"do": "spread", "release": release})
