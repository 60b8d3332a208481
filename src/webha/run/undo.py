"""The last line of a command that has replaced data: the command that undoes it."""

from collections.abc import Mapping

from webha.run import arguments, context, summary
from webha.settings.schema import VALIDATORS
from webha_node.system.hints import TaskHint, format_assignment


def add_undo_note(action: str, task: str, site: str, options: Mapping[str, str], *, confirm: bool = True) -> None:
    """End the run with the command that undoes ``action``: the ``task`` for the site, with these options."""
    settings = context.get_settings()
    # A restore also deploys, so it needs this run's settings. Those other than the target may contain passwords.
    overrides = arguments.get_raw_cli_data().keys() & VALIDATORS.keys() if task == "restore" else set()
    hint = TaskHint(
        task,
        site=site if settings.has_several_sites else "",
        **options,
        confirm=settings.cluster_name if confirm else "",
    ).line
    if "backup_target" in overrides:
        hint += f" {format_assignment('backup_target', str(settings.backup_target))}"
    other_overrides = ", ".join(sorted(overrides - {"backup_target"}))
    condition = f" (with the same {other_overrides} as in this run)" if other_overrides else ""
    summary.add_closing_note(f"To undo {action}{condition}: {hint}")


def add_update_undo_note(site: str, former_release: str, *, has_changed_database: bool) -> None:
    """End the run with the rollback that undoes an update."""
    action = "the update, and discard all later writes" if has_changed_database else "the update"
    add_undo_note(action, "rollback", site, {"release": former_release}, confirm=has_changed_database)
