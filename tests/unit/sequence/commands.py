"""The ``webha`` commands without pyinfra: the decisions and requests of their operations, in the same order."""

import json
import shlex
import shutil
import time
from argparse import ArgumentParser
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

from tests.sequence.driver import REFUSED, Result
from tests.sequence.model import LIVE
from webha.backup import restore_plan
from webha.ground.verdict import Action, Verdict
from webha.settings.schema import Settings
from webha.site import copy_decisions, release_decisions
from webha.site.transfer import differences
from webha.site.transfer.uploads import read_uploads_archive
from webha_node import protocol
from webha_node.backup import consistency, point_in_time, record, repository
from webha_node.backup.undo import SAVED_PREFIX
from webha_node.site.apps import WORDPRESS
from webha_node.site.model import Site
from webha_node.system.files import compute_sha256
from webha_node.system.hints import TaskHint

from . import wordpress
from .node import CLUSTER, NAME, CommandError, call_program, read_releases, read_site_state

_RESTORE_OPTIONS = ("point", "part", "table", "path", "until")
_OTHER_OPTIONS = ("site", "confirm", "release", "source", "database-command", "to", "database", "files")


def add_release(site: Site, archive: Path) -> str:
    """Unpack an archive as a release for the local disk, and return its name."""
    checksum = f"sha256:{compute_sha256(archive)}"
    name = release_decisions.build_release_name("6.8", checksum) + "-local"
    metadata = {"id": name, "app": WORDPRESS.name, "archive": archive.name, "checksum": checksum}
    call_program(site, protocol.AddRelease(name, _upload(archive), metadata))
    return name


class Command:
    """One command line, run in the project folder ``folder``."""

    def __init__(self, sites: Mapping[str, Site], folder: Path, arguments: Sequence[str]) -> None:
        parser = ArgumentParser()
        parser.add_argument("command")
        parser.add_argument("sites", nargs="*")
        for name in (*_RESTORE_OPTIONS, *_OTHER_OPTIONS):
            parser.add_argument(f"--{name}")
        for name in ("replace", "live", "force"):
            parser.add_argument(f"--{name}", action="store_true")
        self._arguments, self._options = arguments, parser.parse_args(arguments)
        origin, target = self._options.sites or (LIVE, self._options.site or LIVE)
        self._sites, self._folder = sites, folder
        self._origin, self._site = sites[origin], sites[target]
        self._output = ""
        self._undo: tuple[str, ...] = ()

    def run(self) -> Result:
        try:
            getattr(self, f"_run_{self._options.command}")()
        except CommandError as error:
            return Result(error.code, f"{self._output}{error}")
        except repository.BackupRefusedError as error:
            return Result(REFUSED, str(error))
        return Result(0, self._output, self._undo)

    def _run_backup(self) -> None:
        control_dir = Path(self._site.root, consistency.CONTROL_DIR_NAME)
        control_dir.mkdir(exist_ok=True)
        (control_dir / record.REQUEST_FILE_NAME).write_text(str(time.time()))
        self._send(protocol.RunScheduledBackup())

    def _run_drill(self) -> None:
        self._send(protocol.RunDrill())

    def _run_rotate(self) -> None:
        for site in self._sites.values():
            wordpress.change_password(site)

    def _run_restore(self) -> None:
        self._require_confirmation()
        options = {name: value for name in _RESTORE_OPTIONS if (value := getattr(self._options, name))}
        request = protocol.Restore(**options, save_first=True)
        point_id = self._choose_point(request)
        if request.until:
            call_program(self._sites[LIVE], protocol.SaveBinlogs())
        elif point_id:
            request = replace(request, point=point_id)
        self._set_restore_undo(self._send(request), **request.selection)
        self._send(protocol.ServeCurrentRelease())
        self._send(protocol.RebuildCaches())

    def _set_restore_undo(self, lines: list[str], **selection: str) -> None:
        for line in lines:
            if line.startswith(SAVED_PREFIX):
                self._set_undo("restore", point=line.removeprefix(SAVED_PREFIX), **selection)

    def _run_copy(self) -> None:
        is_live = self._site.name == LIVE
        if is_live:
            self._require_confirmation()
        request, point = self._plan_copy(), self._options.point or ""
        confirm = CLUSTER if is_live else ""
        command = TaskHint("copy_site", origin=request.source, to=self._site.name, point=point, confirm=confirm).line
        if release := "" if point else self._send(request)[-1]:
            self._send(protocol.FetchRelease(release))
        data = protocol.CopyData(
            request.source, request.release, release, "", "", command, save_first=True, point=point
        )
        self._set_restore_undo(self._send(data))
        self._send(protocol.ServeCurrentRelease())
        self._prune_releases()

    def _run_promote(self) -> None:
        self._activate_release(self._send(self._plan_copy())[-1])

    def _run_update(self) -> None:
        self._activate_release(add_release(self._site, self._folder / self._options.source))

    def _run_rollback(self) -> None:
        volume, is_confirmed = read_releases(self._site), self._options.confirm == CLUSTER
        verdict = release_decisions.decide_rollback(
            {NAME: volume}, read_site_state(self._site), self._options.release, is_confirmed
        )
        release = self._options.release or volume.before or ""
        request = protocol.RollBackRelease(release, restore=verdict.action == Action.RESTORE)
        result = self._change_release(verdict, protocol.RecoverChange() if volume.unfinished else request, release)
        if request.restore:
            self._set_undo("rollback", release=result["before"])

    def _run_export(self) -> None:
        target = self._folder / self._options.to
        shutil.rmtree(target, ignore_errors=True)
        Path(self._send(protocol.ExportSite())[-1]).rename(target)

    def _run_import(self) -> None:
        if self._options.replace:
            self._replace_data()
            return
        volume, state = read_releases(self._site), read_site_state(self._site)
        requests = []
        for kind in ("files", "database"):
            path = self._folder / getattr(self._options, kind)
            checksum = compute_sha256(path)
            if _needs_action(release_decisions.decide_import(volume, state, kind, checksum)):
                requests.append(protocol.ImportFile(kind, _upload(path), checksum))
        for request in requests:
            self._send(request)

    def _replace_data(self) -> None:
        """Do what webha.site.transfer.replacing does."""
        _needs_action(
            release_decisions.decide_replacement({NAME: read_releases(self._site)}, read_site_state(self._site))
        )
        options = {"confirm": self._options.confirm, "live": self._options.live, "site_quiet": self._site.name != LIVE}
        if refusal := differences.describe_missing_consent(Settings({"backup_target": "/", **options}), has_data=True):
            raise CommandError(REFUSED, refusal)
        parts = " ".join(part for part in ("database", "files") if getattr(self._options, part))
        point = self._send(protocol.CloseForImport(parts, shlex.join(("webha", *self._arguments)), has_data=True))[-1]
        self._set_undo("restore", point=point)
        changes, dump = [], ""
        if self._options.files:
            source = read_uploads_archive(self._folder / self._options.files)
            listing = json.loads(call_program(self._site, protocol.ListUploads(["files"])))["files"]
            difference = differences.compare_uploads(source.listing, listing)
            with source.prepare_for_transfer(self._folder, source.listing.keys() - difference.sent_paths) as archive:
                changes.append(asdict(differences.build_change("files", source, difference, _upload(archive))))
        if self._options.database:
            dump = _upload(self._folder / self._options.database)
        self._send(protocol.ReplaceData(changes, dump, compute_sha256(Path(dump)) if dump else "", {}, has_tables=True))
        self._send(protocol.ServeCurrentRelease())

    def _choose_point(self, request: protocol.Restore) -> str:
        until = point_in_time.parse_timestamp(request.until) if request.until else None
        listing = SimpleNamespace(target="target", points=repository.list_all_restore_points(), until=until)
        host = SimpleNamespace(get_fact=lambda _fact, **_arguments: listing)
        context = SimpleNamespace(
            get_site_option=lambda: self._site.name,
            get_run=lambda: SimpleNamespace(restore_points={}),
            get_settings=lambda: SimpleNamespace(by_site=self._sites),
        )
        with patch.multiple(restore_plan, host=host, context=context):
            return restore_plan.announce_restore(self._site, request, listing.target, CLUSTER)

    def _plan_copy(self) -> protocol.CopyRelease:
        origin, targets = read_releases(self._origin), {NAME: read_releases(self._site)}
        _needs_action(copy_decisions.decide_copy(self._origin.name, origin, read_site_state(self._origin), targets))
        return protocol.CopyRelease(self._origin.name, origin.running)

    def _activate_release(self, release: str) -> None:
        volumes = {NAME: read_releases(self._site)}
        verdict = release_decisions.decide_activation(volumes, read_site_state(self._site), release)
        commands = [self._options.database_command] if self._options.database_command else []
        if result := self._change_release(verdict, protocol.ActivateRelease(release, "", commands), release):
            self._set_undo("rollback", release=result["before"], confirm=CLUSTER if result["schema"] else "")
        self._prune_releases()

    def _change_release(self, verdict: Verdict, request: protocol.SiteRequest, release: str) -> dict[str, str]:
        """Do what webha.site.operations.apply_release_change does, and return the node's result, if it has one."""
        if not _needs_action(verdict):
            return {}
        if release:
            self._send(protocol.FetchRelease(release))
        lines = [] if verdict.action == Action.FOLLOW else self._send(request)
        self._send(protocol.ServeCurrentRelease())
        result = json.loads(lines[-1]) if lines else {}
        if result.get("why"):
            raise CommandError(1, f"the update failed: {result['why']}")
        return result

    def _prune_releases(self) -> None:
        volume = read_releases(self._site)
        obsolete = release_decisions.select_releases_to_prune(volume, Settings.site_keep)
        stale = release_decisions.select_stale_local_releases(volume, volume, obsolete)
        self._send(protocol.RemoveReleases(sorted({*obsolete, *stale})))

    def _require_confirmation(self) -> None:
        if self._options.confirm != CLUSTER:
            raise CommandError(REFUSED, f"this needs --confirm {CLUSTER}")

    def _send(self, request: protocol.OneSiteRequest) -> list[str]:
        output = call_program(self._site, request)
        self._output += output
        return output.splitlines()

    def _set_undo(self, task: str, confirm: str = CLUSTER, **options: str) -> None:
        hint = TaskHint(task, site=self._site.name, **options, confirm=confirm).line
        self._undo = tuple(shlex.split(hint)[1:])


def _needs_action(verdict: Verdict) -> bool:
    if verdict.action == Action.REFUSE:
        raise CommandError(REFUSED, verdict.reason)
    return verdict.action != Action.NOTHING


def _upload(path: Path) -> str:
    """Return a copy of a file, which the node program deletes."""
    return shutil.copy(path, f"{path}.uploaded")
