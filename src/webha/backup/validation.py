"""Validation of a new backup target or new credentials, so that a mistake does not end the backups."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from shlex import quote

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.backup import decisions
from webha.backup.facts import RestorePoints
from webha.backup.manifest import ENVIRONMENT_PATH
from webha.backup.operations import require_shared_repository
from webha.backup.restic_script import build_restic_script
from webha.backup.target import is_remote_target
from webha.formats.site_locator import is_inside
from webha.ground import probe, shell
from webha.ground.fact import Probe
from webha.ground.scripts import load_script
from webha.ground.verdict import Action
from webha.machine.facts import Files
from webha.machine.operations import Commands, File
from webha.run import context, survey
from webha.run.fact_cache import operation
from webha.run.remote import (
    CommandError,
    NodeRefusedError,
    NodeRunner,
    get_fact_from_hosts,
    run_in_parallel,
    run_or_refuse,
)
from webha.settings.schema import Settings
from webha.site.facts import SiteInstallation
from webha_node.backup.restic_errors import NO_REPOSITORY_TEXT, explain_restic_error
from webha_node.site.model import Site

_TIMEOUT_SECONDS = 60
_LOCK_AND_READ_CONFIG = ("cat", "config")  # restic's lock is a file in the repository
_READ_CONFIG = (*_LOCK_AND_READ_CONFIG, "--no-lock")


class MissingTargetFolder(Probe[bool]):
    """True if the node has no backups set up yet, and lacks the folder ``target``."""

    def command(self, target: str) -> str:
        test = f"[ -e {ENVIRONMENT_PATH} ] || {{ timeout 5 test -d {quote(target)}; echo $?; }}"
        return probe.build_script({"folder": test})

    def answer(self, answers: probe.Answers) -> bool:
        return answers["folder"].text.strip() == "1"


def require_target_folder(data: Settings) -> None:
    """Stop a first deploy before it changes anything if ``backup_target`` is a folder that a node lacks."""
    target = data.repository
    if target is None or is_remote_target(target) or is_inside(target, data.volume_mount):
        return

    def find_problems(answers: Mapping[str, bool | None]) -> list[str]:
        lacking = [name for name, is_missing in answers.items() if is_missing]
        return [decisions.describe_missing_folder(lacking, target)] if lacking else []

    survey.run_preflight_check(find_problems, MissingTargetFolder(), target=target)


@operation()
def validate_target(target: str, credentials: Sequence[File], nodes: Iterable[str], where: Site) -> Commands:
    """Try a changed backup target or changed credentials on all nodes, before they replace the installed ones.

    Run this on one node only. A new target gets its repository here, because only that proves that it can be written.
    Nothing happens if the nodes have these credentials already, or none at all.

    + target: the location of the repository (``backup_target``)
    + credentials: restic's environment file, and the files that it names
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    """
    names = list(nodes)
    if not _has_other_credentials(names, credentials):
        host.noop("no installed credentials are replaced")
        return
    states = get_fact_from_hosts(RestorePoints, names, root=where.root, target=target)
    site = host.get_fact(SiteInstallation, **where.storage)
    verdict = decisions.decide_repository_init(states, target, site)
    if verdict.action == Action.REFUSE:
        raise shell.RefusedError(verdict.reason)
    current_target = states[host.name].begun
    is_move = current_target not in ("", target)
    all_nodes = NodeRunner()
    texts = {file.path: file.raw.decode() for file in credentials}

    def try_credentials() -> None:
        try:
            try_target(all_nodes, names, target, texts, may_write=is_move and not context.is_restore_run())
        except PyinfraError as error:
            if target == current_target and not _can_open_installed_target(all_nodes):
                return  # nothing that works is replaced, as during an outage of the target
            if not current_target and NO_REPOSITORY_TEXT in str(error):
                return  # the first repository is created once there is a site
            raise NodeRefusedError(f"{error}\nThe nodes keep their current backup target and credentials.") from error

    yield from run_or_refuse(try_credentials)


def _has_other_credentials(names: Iterable[str], credentials: Sequence[File]) -> bool:
    for states in get_fact_from_hosts(Files, names, paths=tuple(file.path for file in credentials)).values():
        is_installed = states is not None and states[ENVIRONMENT_PATH].exists
        if is_installed and any(file.needs_update(states[file.path]) for file in credentials):
            return True
    return False


def _can_open_installed_target(all_nodes: NodeRunner) -> bool:
    script = 'cd "${1%/*}"\n' + load_script("backup/run_restic")
    try:
        all_nodes.run(host.name, shell.build_script(script, ENVIRONMENT_PATH, str(_TIMEOUT_SECONDS), *_READ_CONFIG))
    except CommandError:
        return False
    return True


def try_target(
    all_nodes: NodeRunner, names: Sequence[str], target: str, credentials: Mapping[str, str], *, may_write: bool
) -> None:
    """Raise PyinfraError if a node cannot open ``target``.

    With ``may_write``, the repository must also be writable, and a missing one is created.
    """

    def run_restic(name: str, *arguments: str) -> str:
        script = build_restic_script(credentials, _TIMEOUT_SECONDS, *arguments)
        try:
            return all_nodes.run(name, shell.build_script("sh -s 2>&1 > /dev/null", stdin=script))
        except CommandError as error:
            raise PyinfraError(f"{name}: {explain_restic_error(error.stdout, target)}") from error

    first, *others = names
    try:
        run_restic(first, *(_LOCK_AND_READ_CONFIG if may_write else _READ_CONFIG))
    except PyinfraError as error:
        if not may_write or NO_REPOSITORY_TEXT not in str(error):
            raise
        run_restic(first, "init")
        if not is_remote_target(target):
            require_shared_repository(all_nodes, first, others, target, is_new=True)
    run_in_parallel({name: partial(run_restic, name, *_READ_CONFIG) for name in others})
