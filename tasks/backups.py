"""Set up scheduled backups if backup_target is set: restic, the repository and the timers.

This task does not create a restore point itself.
"""

from webha.backup import access, manifest, operations
from webha.backup.validation import RESTIC
from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.machine import validation
from webha.programs import rights
from webha.programs.values import build_program_files
from webha.run import context
from webha.secrets.credentials import describe_password_location, get_or_create_secret

if context.is_cluster_node():
    nodes = context.start_run()
    data = context.get_settings()
    gate_content = f"# {MANAGED_HEADER}: pages go through here"

    if data.backup_target is None:
        operations.disable_backups(
            name="Backup: disabled", parts=manifest.PARTS, why=operations.BACKUPS_DISABLED_MESSAGE
        )
    else:
        machine.packages(name="Backup: restic", names=get_packages_by_layer(data)["backup"])

        credentials = machine.File(
            manifest.ENVIRONMENT_PATH,
            render(
                "backup/backup.env.j2",
                target=data.backup_target,
                password=context.call_or_abort(get_or_create_secret, "backup_password"),
                more=context.call_or_abort(access.build_target_environment, data.backup_target),
            ),
            mode="600",
        )

        validation.validate_config(name="Backup: new credentials open the repository", file=credentials, trial=RESTIC)

        machine.managed_files(
            name="Backup: credentials, page gate and timers",
            files=[
                *build_program_files(nodes),
                credentials,
                *(
                    machine.File(path, text, mode="600")
                    for path, text in context.call_or_abort(
                        access.build_ssh_files, data.backup_target, data.backup_host_key
                    ).items()
                ),
                machine.File(
                    manifest.TMPFILES_PATH,
                    render("backup/tmpfiles.conf.j2", gates=manifest.GATE_LOCK_PATHS, content=gate_content),
                ),
                *(machine.File(path, gate_content) for path in manifest.GATE_LOCK_PATHS),
                *(
                    machine.File(
                        f"{UNIT_DIR}/{unit}",
                        render(
                            "backup/points.service.j2",
                            description=description,
                            action=action,
                            program=build_program_command("backup"),
                            rights=rights.get_program_rights("backup"),
                            docroot=data.volume_mount,
                        ),
                    )
                    for unit, description, action in (
                        (manifest.BACKUP_SERVICE, "A restore point of database and files", "attend"),
                        (manifest.DRILL_SERVICE, "The newest restore point is restored to try it", "try"),
                        *(
                            (manifest.LOGS_SERVICE, "The binary logs are saved", "logs")
                            for _ in range(data.galera_binlog)
                        ),
                    )
                ),
                *(
                    machine.File(
                        f"{UNIT_DIR}/{unit}", render("backup/points.timer.j2", description=description, at=schedule)
                    )
                    for unit, description, schedule in (
                        (manifest.BACKUP_TIMER, "A restore point every day", f"*-*-* {data.backup_at}"),
                        (manifest.DRILL_TIMER, "A restore point is tried every week", data.backup_drill_at),
                        *(
                            (
                                manifest.LOGS_TIMER,
                                "The binary logs are saved every few minutes",
                                f"*:0/{data.backup_log_minutes}",
                            )
                            for _ in range(data.galera_binlog)
                        ),
                    )
                ),
            ],
        )

        machine.unit(name="Backup: daily timer", unit=manifest.BACKUP_TIMER, starts=(manifest.BACKUP_SERVICE,))

        machine.unit(name="Backup: weekly drill timer", unit=manifest.DRILL_TIMER, starts=(manifest.DRILL_SERVICE,))

        if data.galera_binlog:
            machine.unit(name="Backup: binary log timer", unit=manifest.LOGS_TIMER, starts=(manifest.LOGS_SERVICE,))
        else:
            operations.disable_backups(
                name="Backup: binary logs disabled",
                parts=(manifest.BINLOGS_PART,),
                why="galera_binlog is False: none are kept",
            )

        operations.restic_repository(
            name="Backup: repository exists",
            target=data.backup_target,
            nodes=[node.name for node in context.get_run_hosts()],
            where=data.site,
            password=describe_password_location("backup_password").removeprefix("with "),
            second=context.call_or_abort(get_or_create_secret, "backup_second_password")
            if data.backup_second_password
            else "",
            _if=context.is_first_node,
        )
