"""The comparison of the folder's settings with the record, with which a deploy or another command begins."""

from collections.abc import Collection, Mapping
from dataclasses import replace

from pyinfra import logger

from webha.deployment import decisions, overrides, scopes
from webha.deployment import values as flat
from webha.deployment.decisions import Comparison
from webha.deployment.node_files import NodeDeployment
from webha.run import arguments, context
from webha.run.pyinfra_patches import get_cli_parameter
from webha.run.refusal import format_refusal, refuse_run
from webha.settings.commands import UPDATE_KEYS
from webha.settings.further_sites import ALL_SITES
from webha.settings.tables import SOURCE_KEYS
from webha_node.system.hints import TaskHint
from webha_node.system.sites import FIRST_SITE
from webha_node.system.task_commands import STEPS, NeededNodes, Scope


def list_confirmed_names() -> list[str]:
    """Return the settings and secrets that the option ``revert`` names."""
    return str(context.get_command_line_data().get("revert", "")).replace(",", " ").split()


def review_deploy(comparison: Comparison) -> list[str]:
    """Show the settings that a deploy changes, and return their paths. Refuse to undo a change that matters."""
    if problem := comparison.describe_moved_mount_point():
        refuse_run(problem)
    paths = comparison.list_deploy_changes()
    steps = dict.fromkeys(scopes.list_requested_steps(arguments.get_deploy_files()), True)
    lines = [_describe_step_change(comparison, path, steps) for path in paths if comparison.is_affected(path, steps)]
    # The other settings matter to any step, because most steps rewrite the settings of the nodes' programs.
    risks = {
        name: risk
        for name, risk in comparison.include_progress().find_risks().items()
        if "watch" in steps or not name.startswith("alert_")
    }
    for path, progress in comparison.record.progress.items():
        if not comparison.has_begun_value(path) and steps.keys() & progress.steps:
            lines.append(f"{path}: this undoes a partly applied change by {progress.author}")
    if lines and any(file.removesuffix(".py") not in ("deploy", *STEPS) for file in arguments.get_deploy_files()):
        lines.append("Your own deploy file applies only those that belong to its layers.")
    _show_changes(lines)
    if any(flat.has_key(path, SOURCE_KEYS) for path in paths) and "drupal" in steps:
        logger.info(f"A site that has code keeps it. Its source and commands take effect with {TaskHint('site')}.")
    if risks.keys() - list_confirmed_names():
        reasons = decisions.describe_risks(risks)
        if not get_cli_parameter("dry"):
            refuse_run(*reasons)
        logger.warning("%s", format_refusal(*reasons, heading="Without --dry, this run would be refused:"))
    return paths


def _describe_step_change(comparison: Comparison, path: str, steps: Mapping[str, bool]) -> str:
    text = comparison.describe_change(path)
    missing = comparison.list_missing_steps(path, steps)
    return f"{text} (only in part; remaining steps: {', '.join(missing)})" if missing else text


def report_partly_applied(comparison: Comparison) -> None:
    """Name the folder's settings that only some of their steps have applied."""
    for path in filter(comparison.has_begun_value, comparison.record.progress):
        steps = ", ".join(comparison.list_missing_steps(path, {}))
        logger.warning("%s", f"{path} is only partly applied (remaining steps: {steps}): run {TaskHint('deploy')}")


def _show_changes(lines: list[str]) -> None:
    if lines:
        logger.info("%s", "\n    ".join(["Settings that change:", *lines]))


def review_command(comparison: Comparison, scope: Scope, backup_targets: Collection[str]) -> list[str]:
    """Make a command work with the deployed settings, and return the paths of the folder's that it applies."""
    recorded = comparison.record.values
    comparison = _correct_backup_target(comparison, backup_targets)
    deployed, inputs = comparison.record.values, scope.inputs
    if not scope.is_emergency and "address" not in inputs:
        _require_current(comparison, [path for path in comparison.list_outdated() if flat.get_key(path) == "address"])
    if "backup_target" in inputs and not any(backup_targets):
        inputs += ("backup_*",)
    new_sites = _list_new_sites(comparison)
    given = overrides.list_given_paths()
    ignored = comparison.list_ignored(inputs, [*given, *list_confirmed_names()], new_sites)
    effective = use_deployed_values(comparison, ignored)
    if ignored:
        logger.info("%s", f"{describe_ignored(ignored)} This command uses the deployed values.")

    def is_applied(path: str) -> bool:
        if flat.get_site(path) in new_sites:
            return True
        if path in given and flat.has_key(path, SOURCE_KEYS):
            return False  # a rebuilt folder must follow the branch, not stay at the commit of the last CI job
        if path in given and flat.get_key(path) == "site_update_dump":
            return False  # skipping the dump once must not turn it off for other folders
        if flat.has_key(path, UPDATE_KEYS):
            site = context.get_site_option() or context.get_settings().to or FIRST_SITE  # a promotion has the option to
            return flat.has_key(path, inputs) and flat.get_site(path) == site
        return flat.has_key(path, inputs) or comparison.can_use_deployed_value(path)

    paths = [path for path in flat.list_differences(recorded, effective) if path not in ignored and is_applied(path)]
    if "*" not in inputs:  # a reset applies nothing
        shown = [
            path for path in flat.list_differences(deployed, effective) if path in paths and flat.has_key(path, inputs)
        ]
        _show_changes([comparison.describe_change(path) for path in shown])
    return paths


def require_deployed_nodes(deployments: Mapping[str, NodeDeployment], scope: Scope) -> None:
    """Refuse a command that would treat a bare machine as a member, and leave files there that stop its replacement."""
    bare = [name for name, deployment in deployments.items() if deployment.record is None and not deployment.version]
    if not bare or scope.reconfigures or scope.nodes is NeededNodes.OTHERS or context.is_restore_run():
        return
    advice = ["To run this command first, switch that machine off."] if scope.nodes is NeededNodes.MAJORITY else []
    refuse_run(*(f"{name} is a new machine: add it with {TaskHint('replace', node=name)}" for name in bare), *advice)


def require_site_account(deployments: Mapping[str, NodeDeployment]) -> None:
    """Refuse a command that would configure the site for an account that a cluster of 0.7.0 may not have yet."""
    if names := [name for name, deployment in deployments.items() if deployment.lacks_site_account]:
        refuse_run(f"on {', '.join(names)}, the site still runs as Apache's user: run {TaskHint('deploy')} first")


def use_deployed_values(comparison: Comparison, paths: list[str]) -> flat.Values:
    """Put the deployed values of ``paths`` in place of the folder's, and return all values of the run."""
    effective = flat.replace_values(comparison.folder, comparison.record.values, paths)
    overrides.use_values(effective, paths)
    return effective


def describe_ignored(paths: list[str]) -> str:
    names = dict.fromkeys("/".join(path.split("/")[:2]) for path in paths)
    return f"This folder differs from the cluster in {', '.join(names)}; webha deploy --dry shows how."


def review_source(comparison: Comparison) -> None:
    """Refuse to replace the owner's code with a plain release, because the folder lacks its source."""
    site = context.get_site_settings().site
    paths = [path for path in comparison.list_outdated() if flat.get_site(path) in (site.name, site.staging_of)]
    paths = [path for path in paths if flat.get_key(path) not in context.get_command_line_data()]
    if site.source is None and "drupal_archive" not in context.get_command_line_data():
        _require_current(comparison, [path for path in paths if flat.get_key(path) == "site_source"])


def review_cloud(comparison: Comparison) -> None:
    """Refuse a command that would apply an outdated address to OpenStack, which only gets the folder's settings."""
    if "openstack_cloud" in comparison.folder:
        keys = ("vip", "floating_ip", "openstack_security_group")
        _require_current(comparison, [path for path in comparison.list_outdated() if path in keys])


def _require_current(comparison: Comparison, outdated: list[str]) -> None:
    if set(outdated) - set(list_confirmed_names()):
        refuse_run(*map(comparison.describe_change, outdated), decisions.describe_way_out(outdated))


def _correct_backup_target(comparison: Comparison, live_targets: Collection[str]) -> Comparison:
    """Allow for a reset that has removed the backups, and for a run that has set them up and then failed."""
    values = dict(comparison.record.values)
    if not any(live_targets):
        values.pop("backup_target", None)
    elif set(live_targets) == {comparison.folder.get("backup_target")}:
        values["backup_target"] = comparison.folder["backup_target"]
    return replace(comparison, record=replace(comparison.record, values=values))


def _list_new_sites(comparison: Comparison) -> list[str]:
    """Return the folder's sites that the record lacks, but that the command line names. A restore can add one."""
    options = context.get_command_line_data()
    named = [options.get(option) for option in ("site", "origin", "to")]
    restores_all = context.is_restore_run() and options.get("site") in (None, ALL_SITES)
    names = []
    for name in flat.group_values(comparison.folder, flat.SITES):
        path = flat.build_site_path(name, "server_name")
        if path in comparison.record.values:
            continue
        is_added = context.is_restore_run() or flat.SITES in options or path in comparison.record.pending
        if name in named and not is_added and (author := comparison.find_replacement(path)):
            refuse_run(f"the site {name} was removed by {author}: bring this folder up to date")
        if name in named or (restores_all and not comparison.find_replacement(path)):
            names.append(name)
    return names
