"""Operations that copy one site of the cluster to another, and that erase a site."""

from collections.abc import Iterable, Mapping

from pyinfra.context import host

from webha.galera.facts import SQL_COMMAND
from webha.ground import shell
from webha.ground.verdict import Action
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, needs_action, run_or_refuse
from webha.run.summary import add_final_note
from webha.site import copy_decisions
from webha.site.facts import SiteReleases
from webha.site.operations import RELEASE_CHANGE_TIMEOUT_SECONDS, apply_release_change, read_site_state
from webha.site.release_decisions import decide_activation
from webha.site.state import ReleaseState
from webha_node import protocol
from webha_node.backup.repository import BEFORE_RESTORE_TAG
from webha_node.site.application import UpdateCommands
from webha_node.site.layout import LOCAL_SUFFIX
from webha_node.site.model import Site

_PAUSE_ATTEMPT_PREFIX = "database and files could not be saved"  # such an attempt is repeated


def _plan_copy(
    origin: Site, target: Site, nodes: Iterable[str]
) -> tuple[dict[str, ReleaseState], protocol.CopyRelease]:
    """Return the target's releases on each node, and the request that copies the origin's. Raises RefusedError."""
    volumes = get_fact_from_hosts(SiteReleases, nodes, root=target.root, vip=target.vip)
    origin_volume = host.get_fact(SiteReleases, root=origin.root, vip=origin.vip)
    needs_action(copy_decisions.decide_copy(origin.name, origin_volume, read_site_state(origin), volumes))
    return volumes, protocol.CopyRelease(origin.name, origin_volume.running)


def _find_node(volumes: Mapping[str, ReleaseState], *, is_active: bool) -> str:
    return next((name for name, volume in volumes.items() if volume.holds == is_active), str(host.name))


@operation()
def copy_site(
    origin: Site, target: Site, nodes: Iterable[str], commands: UpdateCommands, *, save_first: bool
) -> Commands:
    """Replace a site's code, database and uploads by a consistent copy of another's. Run this on one node only.

    The target keeps its settings files, and answers 503 while its data is replaced.

    + origin: the site to copy
    + target: the site to overwrite
    + nodes: names of all nodes in the cluster
    + commands: the target's URL, and the path of wp-cli
    + save_first: whether to create a restore point of the target first

    Example::

        copy_site(
            origin=Site("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
            target=Site("/var/www/html/drupal/.webha-further/test", "192.0.2.10", "site_test", "site_test"),
            nodes=["web1", "web2", "web3"],
            commands=UpdateCommands(url="https://test.example.org/"),
            save_first=False,
        )
    """
    volumes, request = _plan_copy(origin, target, nodes)
    active_node, all_nodes = _find_node(volumes, is_active=True), NodeRunner(root=target.root)

    def copy_on_nodes() -> None:
        if save_first:
            point = all_nodes.call_program(active_node, protocol.CreateRestorePoint([BEFORE_RESTORE_TAG])).split()[-1]
            add_final_note(f"the previous state of {target.name} is saved as the restore point {point}")
        release = all_nodes.call_program(_find_node(volumes, is_active=False), request).split()[-1]
        if release.endswith(LOCAL_SUFFIX):
            all_nodes.call_program_on_all(volumes, protocol.FetchRelease(release))
        data_request = protocol.CopyData(request.source, request.release, release, commands.url, commands.wp_cli)
        output = all_nodes.call_program(active_node, data_request)
        all_nodes.call_program_on_all(volumes, protocol.ServeCurrentRelease())
        for line in output.splitlines():
            if line and not line.startswith(_PAUSE_ATTEMPT_PREFIX):
                add_final_note(line)
        add_final_note(f"{target.name} is a copy of {origin.name}, with the release {release}: {commands.url}")

    yield from run_or_refuse(copy_on_nodes)


@operation()
def promote_release(origin: Site, target: Site, nodes: Iterable[str], commands: UpdateCommands) -> Commands:
    """Update a site to the release that another one runs. Run this on one node only.

    No data is copied. A failed update is rolled back.

    + origin: the site whose release is tested
    + target: the site to update
    + nodes: names of all nodes in the cluster
    + commands: the target's own commands; only those that change the database run here

    Example::

        promote_release(
            origin=Site("/var/www/html/drupal/.webha-further/test", "192.0.2.10", "site_test", "site_test"),
            target=Site("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
            nodes=["web1", "web2", "web3"],
            commands=UpdateCommands(),
        )
    """
    volumes, request = _plan_copy(origin, target, nodes)
    site = read_site_state(target)
    needs_action(decide_activation(volumes, site, "", None))  # refuses before anything is copied
    all_nodes, output = NodeRunner(RELEASE_CHANGE_TIMEOUT_SECONDS, target.root), list[str]()

    def copy_release() -> None:
        output.append(all_nodes.call_program(_find_node(volumes, is_active=False), request))

    if (yield from run_or_refuse(copy_release)):
        release = output[0].split()[-1]
        verdict = decide_activation(volumes, site, release, None)
        if verdict.action == Action.NOTHING:
            add_final_note(f"{target.name} already runs the release {release}")
        else:
            activation = protocol.ActivateRelease(release, "", **vars(commands))
            yield from apply_release_change(verdict, volumes, activation, release, target)


@operation()
def erase_further_site(where: Site) -> Commands:
    """Erase a further site's database, its database account and its folder. Run this on one node only.

    + where: location of the site

    Example::

        erase_further_site(
            where=Site("/var/www/html/drupal/.webha-further/test", "192.0.2.10", "site_test", "site_test"),
        )
    """
    site = read_site_state(where)
    if needs_action(copy_decisions.decide_erasure(where, site)):
        yield shell.build_script(
            'rm -rf --one-file-system -- "$3"\n'
            f"{SQL_COMMAND} \"DROP USER IF EXISTS '$2'@localhost; DROP DATABASE IF EXISTS $1\"",
            *(where.database, where.user, where.root),
        )
        add_final_note(f"the site {where.name} is erased. Its restore points and its files in secrets/ are kept.")
