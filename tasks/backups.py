"""Set up scheduled backups: restic, the repository and the timers.

Without backup_target, the repository is on the volume. A deploy also creates each site's first restore point.
"""

from webha.backup import access, files, local_points, manifest, operations, validation
from webha.deployment import run as deployment
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.programs.rights import get_program_rights
from webha.programs.values import build_program_files
from webha.run import context
from webha.secrets.credentials import describe_password_location, get_or_create_secret

if context.is_cluster_node():
    nodes = deployment.start_step("backups")
    data = context.get_settings()

    if data.repository is None:
        operations.disable_backups(
            name="Backup: disabled",
            parts=(*(manifest.build_site_part(site.name) for site in data.sites[1:]), *manifest.PARTS),
            why=operations.BACKUPS_DISABLED_MESSAGE,
        )
    else:
        machine.packages(name="Backup: restic", names=get_packages_by_layer(data)["backup"])

        names = context.list_run_names()
        credentials = files.build_credential_files(
            data.repository, data.backup_host_key, **access.build_option_variables(data)
        )

        if data.has_local_repository:
            local_points.local_repository_folder(
                name="Backup: folder on the volume",
                folder=data.repository,
                password=context.call_or_abort(get_or_create_secret, "backup_password"),
                nodes=names,
                _if=context.is_first_node,
            )

        validation.validate_target(
            name="Backup: new credentials open the repository",
            target=data.repository,
            credentials=credentials,
            nodes=names,
            where=data.site,
            _if=context.is_first_node,
        )

        machine.managed_files(
            name="Backup: credentials, page gate and timers",
            files=[
                *build_program_files(nodes),
                *credentials,
                *files.build_gate_files(),
                *(
                    file
                    for settings in data.by_site.values()
                    for file in files.build_unit_files(settings, get_program_rights("backup"))
                ),
            ],
        )

        for settings in context.iterate_sites():
            step, get_unit = settings.site.name_step("Backup"), settings.site.get_path
            machine.unit(
                name=f"{step}: daily timer",
                unit=get_unit(manifest.BACKUP_TIMER),
                starts=(get_unit(manifest.BACKUP_SERVICE),),
            )

            machine.unit(
                name=f"{step}: weekly drill timer",
                unit=get_unit(manifest.DRILL_TIMER),
                starts=(get_unit(manifest.DRILL_SERVICE),),
            )

        if data.galera_binlog:
            machine.unit(name="Backup: binary log timer", unit=manifest.LOGS_TIMER, starts=(manifest.LOGS_SERVICE,))
        elif not context.is_command_run():
            operations.disable_backups(
                name="Backup: binary logs disabled",
                parts=(manifest.BINLOGS_PART,),
                why="galera_binlog is False: none are kept",
            )

        operations.restic_repository(
            name="Backup: repository exists",
            target=data.repository,
            nodes=names,
            where=data.site,
            password=describe_password_location("backup_password").removeprefix("with "),
            second=context.call_or_abort(get_or_create_secret, "backup_second_password")
            if data.backup_second_password
            else "",
            _if=context.is_first_node,
        )

        for settings in context.iterate_sites():
            if not (context.is_command_run() or context.is_restore_run() or settings.site.staging_of):
                local_points.first_restore_point(
                    name=f"{settings.site.name_step('Backup')}: first restore point",
                    target=data.repository,
                    nodes=names,
                    where=settings.site,
                    is_local=data.has_local_repository,
                    _if=context.is_first_node,
                )
