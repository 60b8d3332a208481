"""Released operations that have no direct replacement. :mod:`webha.compat` gives them their former names."""

from pyinfra.context import host

from webha.ground.verdict import Action
from webha.machine.operations import Commands, managed_files
from webha.programs.values import build_program_files
from webha.run import context
from webha.run.fact_cache import operation
from webha.site import operations as releases
from webha.site.decisions import decide_unpack
from webha.site.source.archive import Release
from webha.site.source.requested import resolve_release
from webha_node.site.model import Site


@operation()
def deploy_first_release(
    release: Release | None, root: str, *, database: str, user: str, version: str | None = None, by_links: bool = False
) -> Commands:
    """Unpack and activate the site's first release on the volume. Run it on one node only.

    New deploys use :func:`webha.site.operations.unpack_release` and ``activate_first_release``.

    + release: the release to unpack, or None if the volume had one when the run began
    + root: the volume's mount point
    + database: the site's database
    + user: the site's database user
    + version: the version that the settings name, if ``release`` is None
    + by_links: do nothing, because other operations manage the release
    """
    if by_links:
        host.noop("the release runs by links")
        return
    where = Site(root, context.get_settings().active_address, database, user)
    first = None if release is None else context.call_or_abort(resolve_release, release, False)
    if release is not None and decide_unpack(releases.read_site_state(where), None).action == Action.UNPACK:
        yield from managed_files._inner(files=build_program_files(context.start_run()))
        yield from releases.unpack_release._inner(first, where, first=True)
    yield from releases.activate_first_release._inner(
        first, [one.name for one in context.get_cluster_hosts()], where, named=release, version=version
    )
