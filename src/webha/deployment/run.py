"""The record during a run: the tasks compare their folder with it, and it is updated before the lock is released.

Each step of a deploy begins with :func:`start_step`, and each other command with :func:`start_command`. Call them on
the nodes only, and before the task reads its settings.
"""

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace

from pyinfra import logger
from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host, inventory, state

from webha.deployment import absent_nodes, decisions, node_files, overrides, review, scopes, secret_check, secret_guard
from webha.deployment import values as flat
from webha.deployment.decisions import Comparison
from webha.deployment.queries import Nodes
from webha.deployment.record import Author, Record, select_newest
from webha.deployment.secret_check import Difference, State
from webha.ground import shell
from webha.ground.inventory import Node
from webha.ground.version import get_package_version
from webha.lock.state import JournalEntry
from webha.run import arguments, changes, concurrency, context, summary
from webha.run.refusal import refuse_run
from webha.secrets import credentials, keys
from webha_node.system import behind
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.task_commands import NeededNodes


def start_command() -> tuple[Node, ...]:
    """Start the run, switch to the deployed settings, and return the nodes. Raises PyinfraError."""
    context.validate_settings()
    context.get_run().record = _get_keeper()
    return context.start_run()


def start_step(step: str) -> tuple[Node, ...]:
    """Start a step, and return the nodes. Raise PyinfraError if it would undo the work of another folder."""
    nodes = start_command()
    keeper = _get_keeper()
    if keeper.version_problem:
        advice = [
            f"To restore only the site's data with this version, add {OptionHint('part', 'all')}"
        ] * context.is_restore_run()
        refuse_run(keeper.version_problem, *advice)
    keeper.step_starts.setdefault(host.name, []).append((step, len(host.op_hash_order)))
    if step in secret_check.STEPS_WITH_SECRETS:
        use_live_secrets()
    if keeper.scope is None:
        keeper.require_secrets(lambda difference: step in difference.steps)
    elif keeper.record is None:  # the step applies the folder's settings, so it must be this cluster's folder
        keeper.require_secrets(lambda difference: step in difference.steps and difference.name == keys.CA_FILE)
    elif step == scopes.LAST_STEP:
        review.review_cloud(keeper.comparison.include_progress())
    if step == scopes.UPDATE_STEP and context.is_first_node():
        review.review_source(keeper.comparison)
    return nodes


def require_majority_deploy(login_failure: str) -> None:
    """Raise PyinfraError unless this deploy can do without the nodes that are down."""
    keeper = _get_keeper()
    if keeper.record is None or keeper.record.version != get_package_version():
        raise _build_absence_error(
            login_failure, "An upgrade of pyinfra-webha" if keeper.record else "The first deploy"
        )
    if refusals := absent_nodes.describe_refused_changes(keeper.changing_paths, context.get_run().absent_nodes):
        refuse_run(*refusals)


def require_deployed_cluster(login_failure: str, activity: str) -> None:
    """Raise PyinfraError if the nodes that answer are bare, so that ``activity`` would have to set up all nodes."""
    keeper = _get_keeper()
    if keeper.record is None and not any(deployment.version for deployment in keeper.deployments.values()):
        raise _build_absence_error(login_failure, activity)


def _build_absence_error(login_failure: str, activity: str) -> PyinfraError:
    absent = context.get_run().absent_nodes
    state.failed_hosts |= set(map(inventory.get_host, absent)) if login_failure else set()
    login_failure = login_failure or f"This run leaves out {', '.join(absent)}."
    return PyinfraError(f"{login_failure} {activity} needs all nodes.")


def is_caught_up(ban: behind.Ban) -> bool:
    """Return True if this run, once it has reached its last step, has given a node what it has missed."""
    steps, names = _get_keeper().step_starts.get(host.name, ()), context.list_run_names()
    # Only a whole deploy runs without a node. The steps that it skips have had no change since the ban.
    if not (ban.node in names if context.lacks_nodes() else scopes.is_whole_deploy([step for step, _ in steps])):
        return False
    is_same_machine = ban.node in names and ban.node not in context.get_new_node_names()
    return not (is_same_machine and ban.cleaned_site in context.get_settings().by_site)


def start_status() -> None:
    """Let the status expect the deployed value of each setting that another folder has changed. It never refuses."""
    keeper = _get_keeper()
    keeper.call_once(keeper.compare_for_status)


def use_live_secrets() -> None:
    """Take the secrets that the folder lacks, or has out of date, from the nodes."""
    keeper = _get_keeper()
    keeper.call_once(keeper.compare_secrets)


def get_node_keys() -> keys.NodeCertificate:
    """Return the current node's keys. Only a deploy extends a valid certificate, because Gluster then restarts."""
    node, is_deploy = context.get_current_node(context.load_inventory_nodes()), _get_keeper().scope is None
    cluster = context.get_settings().cluster_name
    return context.call_or_abort(keys.get_or_issue_node_certificate, node, cluster, is_deploy)


def has_current_programs() -> bool:
    """Return True if the nodes' programs are of this version. A dry run does not install them."""
    return all(deployment.version == get_package_version() for deployment in _get_keeper().deployments.values())


def has_expired_certificates() -> bool:
    """Return True if a certificate between the nodes has expired."""
    use_live_secrets()
    keeper = _get_keeper()
    return secret_check.find_node_certificate_expiry(keeper.live_secrets, keeper.settings.cluster_name) <= time.time()


def require_current_secrets() -> None:
    """Raise PyinfraError if a secret of the folder is missing or out of date."""
    use_live_secrets()
    _get_keeper().require_secrets(lambda _: True)


def replace_secrets(values: Mapping[str, str]) -> None:
    """Use new secrets in this run. The former ones are recorded as replaced even if it fails, so none can return."""
    use_live_secrets()
    keeper = _get_keeper()
    keeper.changing_secrets = sorted({*keeper.changing_secrets, *(values.keys() & keeper.live_secrets.keys())})
    credentials.DEPLOYED.update(values)


def remove_record_on_success() -> None:
    _get_keeper().removes_record = True


def _get_keeper() -> _RecordKeeper:
    return context.get_run().get_part(_RecordKeeper)


class _RecordKeeper:
    """The state that the nodes' tasks share."""

    def __init__(self) -> None:
        unreachable = context.list_unreachable_nodes()
        self.nodes = Nodes([node.name for node in context.get_run_hosts() if node.name not in unreachable])
        self.scope, self.site_option = arguments.get_scope(), context.get_site_option()
        identity = changes.create_run_record((), ())
        author = Author(identity.who, identity.folder, identity.since)
        self.comparison = Comparison(Record(), overrides.read_folder_values(), author)
        self.settings = context.get_settings()
        self.deployments: dict[str, node_files.NodeDeployment] = {}
        self.record: Record | None = None
        self.version_problem = ""
        self.changing_paths: list[str] = []
        self.changing_secrets: list[str] = []
        self.live_secrets: dict[str, str] = {}
        self.secret_differences: list[Difference] = []
        self.step_starts: dict[str, list[tuple[str, int]]] = {}  # by node: each step, and its first operation's index
        self.removes_record = False
        self.bans: list[behind.Ban] = []  # of the nodes that are down
        self.new_ban_ids: list[str] = []
        self._results: dict[str, PyinfraError | None] = {}
        self._mutex = concurrency.create_mutex()
        credentials.DEPLOYED.clear()

    def call_once(self, method: Callable[[], None]) -> None:
        """Call ``method`` for the first node that asks. The others wait for it, and get the same error."""
        with self._mutex:
            if method.__name__ not in self._results:
                self._results[method.__name__] = None
                try:
                    method()
                except PyinfraError as error:
                    self._results[method.__name__] = error
        if first_error := self._results[method.__name__]:
            raise first_error

    def _use_deployments(self, deployments: dict[str, node_files.NodeDeployment]) -> None:
        self.deployments = deployments
        self.record = select_newest(deployment.record for deployment in deployments.values())
        self.comparison = replace(self.comparison, record=self.record or Record())
        recorded, programs = self.comparison.record.version, [deployment.version for deployment in deployments.values()]
        self.version_problem = (
            decisions.describe_outdated_package(get_package_version(), [recorded, *programs])
            or decisions.describe_outdated_cluster(recorded, programs)
            or decisions.describe_removed_mode([name for name in deployments if deployments[name].has_removed_mode])
        )

    def read_and_compare(self) -> None:
        self.call_once(self._compare_settings)

    def begin_changes(self) -> None:
        self.call_once(self._begin)

    def _compare_settings(self) -> None:
        self._use_deployments(self.nodes.read_deployments())
        if self.version_problem:
            if self.scope is None or not self.scope.is_emergency:
                refuse_run(self.version_problem)
            context.get_run().keeps_programs = True
            logger.info("The nodes keep their programs, because %s.", self.version_problem)
        if self.scope and not self.scope.is_emergency and self.scope.inputs != ("*",):  # a reset works in any state
            review.require_site_account(self.deployments)
        if self.record and self.scope:
            targets = [deployment.backup_target for deployment in self.deployments.values()]
            self.changing_paths = review.review_command(self.comparison.include_progress(), self.scope, targets)
            review.require_deployed_nodes(self.deployments, self.scope)
        elif self.record:
            self.changing_paths = review.review_deploy(self.comparison)
        self.settings = context.get_settings()

    def compare_for_status(self) -> None:
        if self.deployments:  # an earlier task of this run has made the comparison
            return
        self._use_deployments(self.nodes.read_deployments_quickly())
        review.report_partly_applied(self.comparison)
        self.comparison = self.comparison.include_progress()
        differing = self.comparison.list_ignored((), overrides.list_given_paths(), ())
        if any(map(self.comparison.find_replacement, differing)):
            review.use_deployed_values(self.comparison, differing)
            logger.info("%s", f"{review.describe_ignored(differing)} The status expects the deployed values.")
        elif self.record and differing:
            logger.info("%s", f"{review.describe_ignored(differing)} The status expects the folder's values.")
        if self.version_problem:
            logger.info("The status may be incomplete, because %s.", self.version_problem)

    def compare_secrets(self) -> None:
        record, settings = self.comparison.record.include_progress(), self.settings
        self.live_secrets = self.nodes.read_secrets(settings, skipped=context.get_new_node_names())

        def was_replaced(name: str, value: str) -> bool:
            return record.find_replacement(name, {name: value}, self.comparison.reader) is not None

        differences = context.call_or_abort(secret_check.compare_secrets, self.live_secrets, settings, was_replaced)
        retired = context.call_or_abort(
            secret_check.describe_retired_passwords, self.live_secrets, settings, was_replaced
        )
        if retired and self.scope is None:
            refuse_run(*retired)
        self.secret_differences = [item for item in differences if item.name not in review.list_confirmed_names()]
        inputs = self.scope.inputs if self.scope else ("*",)
        if settings.backup_target != record.values.get("backup_target"):
            inputs += ("backup_*",)
        elif record.values.get("backup_second_password") and not credentials.find_secret("backup_second_password"):
            credentials.DEPLOYED["backup_second_password"] = ""  # only the repository has it; add no other one
        secret_guard.use_live_secrets(self.live_secrets, self.secret_differences, inputs, settings.cluster_name)
        new_names = [item.name for item in differences if item.state == State.NEW]
        self.changing_secrets = [name for name in new_names if flat.has_key(name, inputs)]
        if self.changing_secrets:
            logger.info("Secrets that change: %s", ", ".join(self.changing_secrets))

    def require_secrets(self, is_needed: Callable[[Difference], bool]) -> None:
        problems = [difference for difference in self.secret_differences if difference.state != State.NEW]
        if any(map(is_needed, problems)):
            refuse_run(*secret_check.describe_differences(problems))

    def _begin(self) -> None:
        """Check that the plan still holds under the lock. Note what the run begins, because it may be killed."""
        if self.nodes.read_deployments() != self.deployments:
            refuse_run("another run has changed the cluster's settings since this one began: run this again")
        self._ban_absent_nodes()
        if self.record is None or self.version_problem:
            return
        replaced = {name: self.live_secrets[name] for name in self.changing_secrets}
        record = self.comparison.begin_changes(self.changing_paths, self._find_finished_steps())
        record = record.add_history(replaced, {}, self.comparison.reader)
        if record != self.record:
            self._write_record(record)

    def _ban_absent_nodes(self) -> None:
        absent, is_cleaning = context.get_run().absent_nodes, arguments.get_deploy_files() == ["clean.py"]
        if absent and arguments.get_needed_nodes() is NeededNodes.MAJORITY:
            self.bans = absent_nodes.choose_bans(
                absent,
                [*self.changing_paths, *self.changing_secrets],
                is_deploy=self.scope is None,
                cleaned_site=self.settings.select_sites(self.site_option)[0].site_name if is_cleaning else "",
            )
            self.new_ban_ids = self.nodes.run_on_first(absent_nodes.build_create_command(self.bans)).split()

    def _lift_own_bans(self, entry: JournalEntry) -> None:
        """Remove the bans that last only as long as the run, and the new ones of a run that has changed nothing."""
        needless = () if entry.changed or entry.unfinished else self.new_ban_ids
        lifted = [ban for ban in self.bans if ban.kind == behind.RUN or ban.id in needless]
        command = absent_nodes.build_delete_command(lifted)
        if lifted and all(self.nodes.send([name], command) for name in self.nodes.names):  # until one succeeds
            summary.add_final_note(f"When all nodes are back, run {TaskHint('deploy')}, so that all may serve again.")
        for ban in self.bans:
            if ban not in lifted and ban.kind != behind.RELEASE:
                hint = ban.describe(self.settings.cluster_name)[1]
                summary.add_final_note(f"When {ban.node} is back, run {hint}. It serves nothing until then.")

    def finish_changes(self, entry: JournalEntry) -> None:
        """Record what the run has applied, also on nodes that are new or were down."""
        self._lift_own_bans(entry)
        is_done = entry.result == "done"
        steps = self._find_finished_steps()
        if self.version_problem or not (is_done or any(steps.values())):
            return
        if self.removes_record and not steps:
            failed = self.nodes.send(self.nodes.names, shell.build_command("rm", "-f", *node_files.RECORD_PATHS))
        elif self.record or all(map(steps.get, scopes.MAIN_STEPS)):  # single steps say too little for a first record
            failed = self._write_record(self._build_record(steps, may_have_new_secrets=is_done and bool(entry.changed)))
        else:
            return
        if failed and is_done:
            summary.add_final_note(
                f"Cannot update the record of the deployed settings on {', '.join(failed)}. Check the free space in "
                f"/var/lib/webha there, and run {TaskHint('deploy')}."
            )

    def _write_record(self, record: Record) -> list[str]:
        """Send the record to the nodes that had another one, and return those on which that has failed."""
        self.record = record if record == self.record else replace(record, serial=record.serial + 1)
        names = [name for name, deployment in self.deployments.items() if deployment.record != self.record]
        command = shell.build_script(node_files.WRITE_SCRIPT, stdin=node_files.encode_record(self.record))
        return self.nodes.send(names, command)

    def _find_finished_steps(self) -> dict[str, bool]:
        """Return for each step of this run whether all its operations have succeeded on all nodes."""
        is_finished: dict[str, bool] = {}
        for name, starts in self.step_starts.items():
            node = inventory.get_host(name)
            ends = [*(start for _, start in starts[1:]), None]
            for (step, start), end in zip(starts, ends, strict=True):
                results = [state.ops[node][key].operation_meta for key in node.op_hash_order[start:end]]
                has_succeeded = all(result.is_complete() and result.did_succeed() for result in results)
                is_finished[step] = is_finished.get(step, state.is_executing) and has_succeeded
        return is_finished

    def _build_record(self, steps: dict[str, bool], may_have_new_secrets: bool) -> Record:
        author = self.comparison.reader
        if self.record:
            record = replace(self.comparison, record=self.record).finish_changes(self.changing_paths, steps, self.scope)
        else:
            record = Record().change_values(self.comparison.folder, author)
        if steps.get(scopes.LAST_STEP):
            record = replace(record, version=get_package_version())
        if self.live_secrets and may_have_new_secrets:
            with suppress(PyinfraError):  # the settings are worth recording all the same
                current = self.nodes.read_secrets(self.settings)
                record = record.add_history(current | self.live_secrets, self.live_secrets | current, author)
        return record
