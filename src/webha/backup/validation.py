"""Validation of a new backup target or new credentials, so that a mistake does not end the backups."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.backup import decisions
from webha.backup.facts import RepositoryListing, RestorePoints
from webha.backup.manifest import ENVIRONMENT_PATH
from webha.backup.operations import require_shared_repository
from webha.backup.restic_script import build_restic_script
from webha.backup.target import is_remote_target
from webha.ground import shell
from webha.ground.verdict import Action
from webha.machine.facts import Files
from webha.machine.operations import Commands, File
from webha.run.fact_cache import operation
from webha.run.remote import (
    CommandError,
    NodeRefusedError,
    NodeRunner,
    get_fact_from_hosts,
    run_in_parallel,
    run_or_refuse,
)
from webha.site.facts import SiteInstallation
from webha_node.backup.restic_errors import NO_REPOSITORY_TEXT, explain_restic_error
from webha_node.site.model import Site

_TIMEOUT_SECONDS = 60


@operation()
def validate_target(target: str, credentials: Sequence[File], nodes: Iterable[str], where: Site) -> Commands:
    """Try a changed backup target or changed credentials on all nodes, before they replace the installed ones.

    Run this on one node only. A new target gets its repository here, because only that proves that it can be written.
    Nothing happens if the nodes have these credentials already, or none at all.

    + target: the location of the repository (``backup_target``)
    + credentials: restic's environment file, and the files that it names
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user

    Example::

        validate_target(
            target="/mnt/backup/webha",
            credentials=files.build_credential_files("/mnt/backup/webha", None),
            nodes=["web1", "web2", "web3"],
            where=Site("/var/www/html/drupal", "10.0.0.250", "drupal", "drupal"),
        )
    """
    names = list(nodes)
    if not _has_other_credentials(names, credentials):
        host.noop("no installed credentials are replaced")
        return
    states = get_fact_from_hosts(RestorePoints, names, root=where.root, target=target)
    site = host.get_fact(SiteInstallation, root=where.root, database=where.database, user=where.user)
    verdict = decisions.decide_repository_init(states, target, site)
    if verdict.action == Action.REFUSE:
        raise shell.RefusedError(verdict.reason)
    current_target = states[host.name].begun
    may_create = verdict.action == Action.BEGIN and bool(current_target)
    all_nodes = NodeRunner()
    texts = {file.path: file.raw.decode() for file in credentials}
    yield shell.build_command("true")  # keeps the query below out of the change detection phase
    if target == current_target and not host.get_fact(RepositoryListing).target:
        return  # the installed credentials do not work either, as during an outage of the target

    def try_credentials() -> None:
        try:
            try_target(all_nodes, names, target, texts, may_create=may_create)
        except PyinfraError as error:
            raise NodeRefusedError(f"{error}\nThe nodes keep their current backup target and credentials.") from error

    yield from run_or_refuse(try_credentials)


def _has_other_credentials(names: Iterable[str], credentials: Sequence[File]) -> bool:
    for states in get_fact_from_hosts(Files, names, paths=tuple(file.path for file in credentials)).values():
        is_installed = states is not None and states[ENVIRONMENT_PATH].exists
        if is_installed and any(file.needs_update(states[file.path]) for file in credentials):
            return True
    return False


def try_target(
    all_nodes: NodeRunner, names: Sequence[str], target: str, credentials: Mapping[str, str], *, may_create: bool
) -> None:
    """Raise PyinfraError if a node cannot open ``target``. A missing repository is created if ``may_create``."""

    def run_restic(name: str, *arguments: str) -> str:
        script = build_restic_script(credentials, _TIMEOUT_SECONDS, *arguments)
        try:
            return all_nodes.run(name, shell.build_script("sh -s 2>&1 > /dev/null", stdin=script))
        except CommandError as error:
            raise PyinfraError(f"{name}: {explain_restic_error(error.stdout, target)}") from error

    first, *others = names
    try:
        run_restic(first, "cat", "config")
    except PyinfraError as error:
        if NO_REPOSITORY_TEXT not in str(error):
            raise
        if not may_create:
            return
        run_restic(first, "init")
        if not is_remote_target(target):
            require_shared_repository(all_nodes, first, others, target, is_new=True)
    run_in_parallel({name: partial(run_restic, name, "cat", "config") for name in others})
