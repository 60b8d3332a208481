"""Releases of the site: placed beside the running one, made the running one on all nodes, and left again."""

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

PATIENCE = 7200  # seconds for a change: updates of the database take what they take


@operation()
def placed(wanted: Wanted | None, where: Where, first: bool = False) -> Commands:
    """Own that a release lies on the volume, whole, beside the running one; for one node only.

    One of the nodes' own disks lies on this node's, and on the volume as one file for the others. What the archive is, and that it is the
    one that was meant, is seen on the control machine before anything reaches a node. Of modules,
    themes and libraries that the running one has a release that is core alone gets a copy. Does nothing where it lies there, or runs.
    Refuses a volume without a site of ours; with ``first`` it is for a volume without any, and does nothing where one is (None: one was
    when the run began).
    """
    if wanted is None:
        host.noop("a release was there when this run began")
        return
    volume = host.get_fact(Releases, root=where.root, vip=where.vip)
    site = of_the_site(where)
    verdict = to_begin(volume, site, wanted.name) if first else to_place(volume, site, wanted.name, wanted.checksum)
    if not is_due(verdict):
        return
    remote = f"{SCRATCH}/webha-{wanted.name}.tar"
    if wanted.release.packaged is not None:
        yield room({SCRATCH: 3 * packaging.SIZE, where.root: packaging.SIZE}, "the release")
        yield packaging.packed(wanted.release, remote)
        yield _place(wanted.name, remote, packaging.described(wanted.release))
        return
    yield shell.run("true")  # what follows fetches: not while changes are only being looked for
    try:
        archive = fetched(wanted.release)
        checksum = verified(archive, wanted.release.checksum, wanted.release.app)
        held = arranged(archive, wanted.release.app)
        apart = uploads(held, wanted.release.app)
        sent = repacking.repacked(held, CACHE, f"{wanted.name}.tar", apart)
    except ReleaseError as error:
        raise shell.RefusedError(str(error)) from error
    if apart:
        say_at_end(
            f"{archive}: {', '.join(apart)} leads to uploads elsewhere, which no release has: import them by --data files=ARCHIVE"
        )
    size = repacking.unpacked_size(held)
    packed = sent.stat().st_size
    on_disk, on_volume = (size, packed) if wanted.local else (0, size)
    yield room({SCRATCH: packed + on_disk, "/var/lib": on_disk, where.root: on_volume}, "the release")
    yield send(sent, remote)
    if sent != archive:
        sent.unlink(missing_ok=True)
    yield _place(wanted.name, remote, described(archive, checksum, wanted.release.app))


@operation()
def changed(wanted: Wanted, nodes: Iterable[str], where: Where) -> Commands:
    """Own that the placed release runs on all ``nodes``; for one node only, the work is done on the virtual IP's holder.

    See :mod:`webha_node.site.change`: a change that fails goes back by itself, and this says so. A change of an earlier run that was cut
    off is gone back from first. Does nothing where the release runs everywhere.
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    one = of_the_site(where)
    verdict = to_change(volumes, one, wanted.name, wanted.checksum)
    before = release_name(one.version, one.release or "") if one is not None else ""
    yield from _work(verdict, volumes, {"do": "update", "release": wanted.name, "before": before}, wanted.name)


@operation()
def returned(release: str | None, nodes: Iterable[str], where: Where, confirmed: bool) -> Commands:
    """Own that ``release`` (None: the one before) runs on all ``nodes`` again; for one node only.

    Where the update changed the database it goes back, too, ``confirmed`` by the cluster's name: what was written since is given up, and
    kept as a dump beside the release that is left.
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    verdict = to_return(volumes, of_the_site(where), release, confirmed)
    seen = next((one for one in volumes.values() if one is not None), None)
    target = release or (seen.before if seen else None)
    asked = {"do": "rollback", "release": target, "restore": verdict.action == "restore"}
    if seen is not None and seen.unfinished:
        asked = {"do": "return"}
    yield from _work(verdict, volumes, asked, target or "")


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
    """Own that the placed release is the first one of a volume that holds none, on all ``nodes``; for one node only.

    Does nothing where a release runs; where the data name another one (``named``, or its ``version``) it says so. Refuses what is somebody's.
    A site of ours that has lost its mark gets it back. ``wanted``: None where one was there when the run began.
    Without ``wait`` the other nodes only begin to unpack it, and :func:`followed` has to come later.
    """
    verdict = to_unpack(of_the_site(where), named.checksum if named else None, version)
    if verdict.action == "other":
        say_at_end(verdict.reason)
    if verdict.action in ("nothing", "other"):
        host.noop(verdict.reason)
        return
    if verdict.action == "mark":  # which one it was nobody knows any more
        marker = json.dumps({"archive": "unknown", "checksum": "unknown"})
        yield shell.script(f'cd "$1"; printf %s "$2" > .webha-new; mv .webha-new {MARKER}', where.root, marker)
        return
    if verdict.action == "refuse" or wanted is None:
        gone = "the release on the volume has disappeared: run this again"
        raise shell.RefusedError(verdict.reason if verdict.action == "refuse" else gone)
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    if volumes.get(host.name) is None:
        raise shell.RefusedError("cannot read the volume")
    all_nodes = Nodes(PATIENCE)

    def work() -> None:
        _spread(volumes if wait else [host.name], wanted.name, all_nodes)
        all_nodes.call(host.name, "site", {"do": "begin", "release": wanted.name})
        if wait:
            all_nodes.call_all(volumes, "site", {"do": "follow"})
        elif wanted.local:
            others = [name for name in volumes if name != host.name]
            all_nodes.run_on_all(others, program_begun("site", {"do": "spread", "release": wanted.name}))

    yield from run_or_refuse(work)


@operation()
def followed(wanted: Wanted | None, nodes: Iterable[str]) -> Commands:
    """Own that all ``nodes`` have the release that this run has begun, and run it; for one node only. Does nothing without one.

    Where a run ends before this, each node's keeper of the docroot does the same.
    """
    if wanted is None:
        host.noop("a release was there when this run began")
        return
    yield from run_or_refuse(partial(Nodes(PATIENCE).call_all, all_of(nodes), "site", {"do": "follow"}))


@operation()
def kept(keep: int, nodes: Iterable[str], where: Where) -> Commands:
    """Own that of the releases that do not run the ``keep`` newest are there, and the one before; for one node only.

    Of those on the nodes' own disks each node removes its own.
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    own = volumes.get(host.name)
    gone = to_remove(own, keep)
    stale = {name: to_clear(one, own, gone) for name, one in volumes.items()}
    if not gone and not any(stale.values()):
        host.noop("no old release to remove")
        return
    here = [*gone, *(one for one in stale.pop(host.name, ()) if one not in gone)]
    all_nodes = Nodes(PATIENCE)
    if here:
        yield program("site", {"do": "remove", "releases": here})
    for name, theirs in stale.items():
        if theirs:
            asked = {"do": "remove", "releases": list(theirs)}
            yield from run_or_refuse(partial(all_nodes.call, name, "site", asked))


def of_the_site(where: Where) -> Site | None:
    found: Site | None = host.get_fact(Drupal, root=where.root, database=where.database, user=where.user)
    return found


def _place(name: str, archive: str, what: dict[str, Any]) -> Any:
    return program("site", {"do": "place", "release": name, "archive": archive, "what": {**what, "id": name}})


def _work(verdict: Verdict, volumes: dict[str, Any], asked: dict[str, Any], release: str) -> Commands:
    if not is_due(verdict):
        return
    holder = next(name for name, one in volumes.items() if one.holds)
    others = [name for name in volumes if name != holder]
    all_nodes = Nodes(PATIENCE)

    def work() -> None:
        _spread(volumes, release, all_nodes)
        said = [] if verdict.action == "follow" else all_nodes.call(holder, "site", asked).splitlines()
        told = json.loads(said[-1]) if said else {}
        all_nodes.call_all([*others, holder], "site", {"do": "follow"})
        if told.get("why"):
            raise PyinfraError(f"the site is unchanged and runs the release {told['running']}: {told['why']}")
        if told:
            say_at_end(f"the release {told['running']} runs on all nodes; before: {told['before'] or '-'}")

    yield from run_or_refuse(work)


def _spread(volumes: Iterable[str], release: str, all_nodes: Nodes) -> None:
    """Have a release of the nodes' own disks on all of them, before any of them runs it."""
    if release.endswith(ON_DISK):
        all_nodes.call_all(volumes, "site", {"do": "spread", "release": release})
