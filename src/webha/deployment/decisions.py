"""Compare a folder with the cluster's record: what a deploy changes, and which values a command works with."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from webha.deployment import scopes
from webha.deployment import values as flat
from webha.deployment.record import Author, Progress, Record
from webha.deployment.redaction import has_hidden_part
from webha.deployment.values import Values
from webha.ground.inventory import CHANGE_NODES_COMMAND
from webha.ground.version import MINIMUM_COMMIT, MINIMUM_VERSION, is_newer
from webha.settings.declaration import Trait
from webha.settings.schema import Settings
from webha.settings.tables import CONTROL_KEYS, FILE_KEYS, INVENTORY_FIELDS, SOURCE_KEYS, has_trait
from webha_node.system.hints import OptionHint
from webha_node.system.task_commands import Scope

_INSTALL_MINIMUM_VERSION = (
    f"In your clone of the package, run 'git checkout {MINIMUM_COMMIT} && pip install .'. With pipx or uv, install "
    f"git+ADDRESS@{MINIMUM_COMMIT} with --force instead."
)


@dataclass(frozen=True)
class Comparison:
    """The cluster's ``record``, and the values of the ``folder`` that ``reader`` uses."""

    record: Record
    folder: Values
    reader: Author

    def list_differences(self) -> list[str]:
        return flat.list_differences(self.record.values, self.folder)

    def find_replacement(self, path: str) -> Author | None:
        """Return who has replaced the folder's value from another folder, or None if the value is not outdated."""
        return self.record.find_replacement(path, self.folder, self.reader)

    def list_outdated(self) -> list[str]:
        return [path for path in self.list_differences() if self.find_replacement(path)]

    def list_deploy_changes(self) -> list[str]:
        """Return the paths that a deploy changes. It does not take back the code that another folder has deployed."""
        updated = [path for path in self.list_outdated() if flat.has_key(path, SOURCE_KEYS)]
        kept = [path for path in updated if not self._is_site_added_or_removed(path)]
        return [path for path in self.list_differences() if path not in kept]

    def describe_change(self, path: str) -> str:
        old, new = flat.format_value(self.record.values, path), flat.format_value(self.folder, path)
        if old == new:
            new = "another hidden part"
        text = f"{path}: {old} -> {new}"
        author = self.find_replacement(path)
        return f"{text} (this undoes a change by {author})" if author else text

    def describe_moved_mount_point(self) -> str:
        """Explain why a deployed cluster must keep its mount point, or return an empty string if it does."""
        old, new = (
            PurePosixPath(str(values.get("site_mount_point", Settings.site_mount_point)))
            for values in (self.record.values, self.folder)
        )
        if old == new:
            return ""
        return (
            f"site_mount_point is {new}, but this cluster's sites are at {old}, and a deploy cannot move them: "
            f'set site_mount_point = "{old}"'
        )

    def find_risks(self) -> dict[str, str]:
        """Return the harm that each outdated value of the folder would do, by the name that confirms it."""
        risks: dict[str, str] = {}
        for path in self.list_outdated():
            risk = flat.get_declaration(path).risk
            if risk is None:
                continue
            if not self._is_site_added_or_removed(path):
                if self._is_loss(path):
                    risks[path] = risk
            elif path in self.record.values:
                risks[path.rpartition("/")[0]] = risk
        return risks

    def _is_loss(self, path: str) -> bool:
        """Return False if the folder's value only turns something on, or only adds to a list."""
        default = getattr(Settings, flat.get_key(path), None)
        deployed, desired = self.record.values.get(path, default), self.folder.get(path, default)
        if isinstance(deployed, list):
            return any(item not in desired for item in deployed)
        return bool(deployed) or Trait.HARMFUL_WHEN_SET in flat.get_declaration(path).traits

    def _is_site_added_or_removed(self, path: str) -> bool:
        name_path = flat.build_site_path(flat.get_site(path), "server_name")
        return "/" in name_path and (name_path in self.folder) != (name_path in self.record.values)

    def list_ignored(self, inputs: tuple[str, ...], given: Collection[str], new_sites: Collection[str]) -> list[str]:
        """Return the paths for which a command takes the deployed value instead of the folder's.

        + inputs: the settings that it is the command's job to apply
        + given: the paths on the command line
        + new_sites: the sites that the command may add
        """
        ignored = []
        for path in self.list_differences():
            is_given = path in given or path.partition("/")[0] in given
            if is_given or not self.can_use_deployed_value(path):
                continue
            if self.record.pending.get(path) == flat.compute_digest(self.folder, path):
                continue  # an unfinished deploy may have applied it, and going back would be a change too
            if self._is_turned_off(path):
                is_input = False
            elif path == flat.SITES:
                is_input = path in self.folder and bool(new_sites)
            elif self._is_site_added_or_removed(path):
                is_input = flat.get_site(path) in new_sites
            elif path.startswith(f"{flat.NODES}/") and "address" in inputs:  # such as a new machine's own sizes
                is_input = not self.find_replacement(path)
            else:
                is_input = flat.has_key(path, inputs) and not self.find_replacement(path)
            if not is_input:
                ignored.append(path)
        return ignored

    def _is_turned_off(self, path: str) -> bool:
        """Return True if the folder lacks a setting that a command may turn on, but never off."""
        if flat.has_key(path, ("site_mail_*",)):
            return "site_mail_relay" not in self.folder
        return path not in self.folder and flat.has_key(path, ("backup_*", "alert_*"))

    def can_use_deployed_value(self, path: str) -> bool:
        if has_trait(path, Trait.IDENTITY) or flat.has_key(path, (*CONTROL_KEYS, *INVENTORY_FIELDS)):
            return False
        return flat.has_key(path, FILE_KEYS) or not has_hidden_part(self.record.values.get(path))

    def list_steps(self, path: str) -> list[str]:
        return scopes.list_steps(flat.SITES if self._is_site_added_or_removed(path) else path)

    def is_affected(self, path: str, steps: Collection[str]) -> bool:
        """Return True if a run of these steps applies the setting at least in part."""
        return scopes.is_whole_deploy(steps) or any(step in steps for step in self.list_steps(path))

    def has_main_step(self, path: str, steps: Collection[str]) -> bool:
        own = self.list_steps(path)
        return any(step in steps for step in own if step in (own[0], scopes.UPDATE_STEP))

    def include_progress(self) -> Comparison:
        return replace(self, record=self.record.include_progress())

    def has_begun_value(self, path: str) -> bool:
        """Return True if the folder's value is the one that some steps have applied."""
        progress = self.record.progress.get(path)
        digest = flat.compute_digest(self.folder, path)
        return progress is not None and flat.compute_digest(progress.values, path) == digest

    def list_finished_steps(self, path: str, is_finished_by_step: Mapping[str, bool]) -> list[str]:
        """Return the steps that have applied the folder's value, in this run or in earlier ones."""
        earlier = self.record.progress[path].steps if self.has_begun_value(path) else []
        return [step for step in self.list_steps(path) if is_finished_by_step.get(step, step in earlier)]

    def list_missing_steps(self, path: str, is_finished_by_step: Mapping[str, bool]) -> list[str]:
        done = (*self.list_finished_steps(path, is_finished_by_step), *scopes.OPTIONAL_STEPS)
        return [step for step in self.list_steps(path) if step not in done]

    def is_applied(self, path: str, is_finished_by_step: Mapping[str, bool], inputs: tuple[str, ...] = ()) -> bool:
        """Return True if all steps of a setting have applied it.

        For a command's ``inputs``, and in a whole deploy, which may leave out a layer, only the run's own steps count.
        """
        results = [is_finished_by_step[step] for step in self.list_steps(path) if step in is_finished_by_step]
        if scopes.is_whole_deploy(is_finished_by_step):
            return all(results or is_finished_by_step.values())
        if not results or not all(results):
            return False
        return flat.has_key(path, inputs) or not self.list_missing_steps(path, is_finished_by_step)

    def begin_changes(self, paths: list[str], steps: Collection[str]) -> Record:
        """Return the record in which those ``paths`` are pending whose main step is about to run."""
        begun = {path: flat.compute_digest(self.folder, path) for path in paths if self.has_main_step(path, steps)}
        return replace(self.record, pending={**self.record.pending, **begun})

    def finish_changes(self, paths: list[str], steps: Mapping[str, bool], scope: Scope | None = None) -> Record:
        """Return the record with the ``paths`` that are now fully applied, and with the progress of the others."""
        old, finished = self.record, [step for step in steps if steps[step]]
        progress = dict(old.progress)
        for path, entry in old.progress.items():
            # Only a command works with a partly applied value that its folder lacks.
            if path in paths or not (scope and entry.is_in_effect):
                kept = [step for step in entry.steps if step not in finished]
                progress[path] = replace(entry, steps=kept, is_in_effect=self.has_main_step(path, kept))
        for path in paths:
            is_other_in_effect = path in progress and progress[path].is_in_effect and not self.has_begun_value(path)
            if self.is_affected(path, finished) and not is_other_in_effect:
                done = self.list_finished_steps(path, dict.fromkeys(finished, True))
                values = flat.replace_values({}, self.folder, [path])
                progress[path] = Progress(values, done, self.reader, self.has_main_step(path, done))
        applied = [path for path in paths if self.is_applied(path, steps, scope.inputs if scope else ())]
        return replace(
            old.change_values(flat.replace_values(old.values, self.folder, applied), self.reader),
            pending={path: digest for path, digest in old.pending.items() if not self.has_main_step(path, finished)},
            progress={path: entry for path, entry in progress.items() if entry.steps and path not in applied},
        )


def describe_outdated_package(own_version: str, cluster_versions: Collection[str]) -> str:
    """Name the version to install if the cluster has a newer one than this package, or return an empty string."""
    newest = own_version
    for version in cluster_versions:
        if is_newer(version, newest):
            newest = version
    if newest == own_version:
        return ""
    return (
        f"the cluster has pyinfra-webha {newest}, but this machine has {own_version}: install {newest} or later "
        "(docs/upgrade-webha.md), and run webha refresh"
    )


def describe_outdated_cluster(recorded_version: str, program_versions: Collection[str]) -> str:
    """Give the steps by which a cluster older than ``MINIMUM_VERSION`` gets there, or return an empty string.

    A deploy records its version last, so the record decides. Without one, the version of the nodes' programs does.
    """
    versions = [recorded_version] if recorded_version else list(filter(None, program_versions))
    if not versions or not all(is_newer(MINIMUM_VERSION, version) for version in versions):
        return ""
    return (
        f"the cluster was deployed with a version of pyinfra-webha before {MINIMUM_VERSION}, which this one cannot "
        f"upgrade. {_INSTALL_MINIMUM_VERSION} Follow that version's CHANGELOG.md, and run 'webha refresh' and "
        "'webha deploy' in this folder. Then install this version again, and repeat both commands "
        "(docs/upgrade-webha.md)"
    )


def describe_removed_mode(node_names: Collection[str]) -> str:
    """Give the steps by which nodes with mod_php or ``htaccess = "access"`` leave it, or return an empty string."""
    if not node_names:
        return ""
    return (
        f'Apache on {", ".join(node_names)} uses mod_php or htaccess = "access", which this version of pyinfra-webha '
        f'no longer has. {_INSTALL_MINIMUM_VERSION} In this folder, set php_handler = "fpm", htaccess = "all" and '
        "site_code = \"local\", and run 'webha refresh', 'webha update' and 'webha deploy'. Then install this version "
        "again, and run 'webha refresh' and 'webha deploy' (docs/upgrade-webha.md)"
    )


def describe_risks(risks: Mapping[str, str]) -> list[str]:
    lines = [f"undoing another folder's change of {path} would {risk}" for path, risk in risks.items()]
    return [*lines, describe_way_out(risks)]


def describe_way_out(outdated: Collection[str]) -> str:
    advice = (
        "If this folder is out of date, update it, for example with git pull. If you do want to go back, add "
        f"{OptionHint('revert', ','.join(outdated))}"
    )
    # The record cannot tell a folder that has never had a node from one whose owner has removed that node.
    if any(flat.get_key(path) == "address" for path in outdated):
        return f"If you have removed or replaced a node in the inventory, run {CHANGE_NODES_COMMAND}. {advice}"
    return advice
