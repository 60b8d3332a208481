"""The files that the backup step writes on every node."""

from webha.backup import access, manifest
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.machine.operations import File
from webha.run import context
from webha.secrets.credentials import get_or_create_secret
from webha.settings.schema import Settings
from webha_node import protocol

_GATE_CONTENT = f"# {MANAGED_HEADER}: pages go through here"


def build_credential_files(target: str, host_key: str | None, **options: str) -> list[File]:
    """Return restic's environment file, and the keys or the certificate that it names."""
    password = context.call_or_abort(get_or_create_secret, "backup_password")
    texts = context.call_or_abort(lambda: access.build_credentials(target, password, host_key, **options))
    return [File(path, text, mode="600") for path, text in texts.items()]


def build_gate_files() -> list[File]:
    """Return the lock files by which a backup pauses pages, and the configuration that creates them at boot."""
    tmpfiles = render("backup/tmpfiles.conf.j2", gates=manifest.GATE_LOCK_PATHS, content=_GATE_CONTENT)
    return [File(manifest.TMPFILES_PATH, tmpfiles), *(File(path, _GATE_CONTENT) for path in manifest.GATE_LOCK_PATHS)]


def build_unit_files(data: Settings, rights: object) -> list[File]:
    """Return the services, which run with ``rights``, and the timers for backups, drills and binary logs.

    Each site has its own, except for the binary logs.
    """

    def build_service(unit: str, description: str, request: type[protocol.BackupRequest]) -> File:
        text = render(
            "backup/points.service.j2",
            description=description,
            action=request.verb,
            site=data.site.further_name,
            program=build_program_command(request.program),
            rights=rights,
            docroot=data.volume_mount,
        )
        return File(f"{UNIT_DIR}/{data.site.get_path(unit)}", text)

    def build_timer(unit: str, description: str, schedule: str) -> File:
        text = render("backup/points.timer.j2", description=description, at=schedule)
        return File(f"{UNIT_DIR}/{data.site.get_path(unit)}", text)

    files = [
        build_service(manifest.BACKUP_SERVICE, "A restore point of database and files", protocol.RunScheduledBackup),
        build_service(
            manifest.DRILL_SERVICE, "The newest restore point is restored to try it", protocol.RunScheduledDrill
        ),
        build_timer(manifest.BACKUP_TIMER, "A restore point every day", f"*-*-* {data.backup_at}"),
        build_timer(manifest.DRILL_TIMER, "A restore point is tried every week", data.backup_drill_at),
    ]
    if data.galera_binlog and not data.site.further_name:
        schedule = f"*:0/{data.backup_log_minutes}"
        files += [
            build_service(manifest.LOGS_SERVICE, "The binary logs are saved", protocol.SaveBinlogs),
            build_timer(manifest.LOGS_TIMER, "The binary logs are saved every few minutes", schedule),
        ]
    return files
