"""Upgrade the Debian packages, one node at a time, while the site stays online.

Options:
    --data release=NUMBER     upgrade to this Debian release, such as 13
    --data confirm=CLUSTER    the cluster's name, to upgrade to another release without a restore point
    --data reboot=False       never reboot; not possible for another release
    --data dry=True           only show the pending work

See docs/upgrade-debian.md.
"""

from webha.apache import php
from webha.apache.tier import require_debian_php
from webha.backup import operations as backup
from webha.deployment import run as deployment
from webha.gluster.rolling_restart import SERVER_QUORUM_OPTION
from webha.machine import operations as machine
from webha.machine.releases import is_new_upgrade
from webha.programs.values import install_programs
from webha.run import context
from webha.upkeep import decisions, next_debian, release_checks, rolling

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()
    names = [node.name for node in nodes]

    install_programs("Upgrade", nodes)

    if data.release is None:
        rolling.upgrade_or_restart_nodes(
            name="Upgrade: one node after the other",
            nodes=names,
            upgrade=True,
            restart=False,
            reboot=decisions.normalize_reboot_option(data.reboot),
            dry=data.dry,
            _if=context.is_first_node,
        )
    else:
        target_codename = context.call_or_abort(release_checks.parse_target_release, data.release, data.reboot)
        target_version = release_checks.VERSION_BY_CODENAME[target_codename]
        require_debian_php(data)

        next_debian.repair_python(name="Upgrade: Python runs on the nodes")

        next_debian.assert_ready_for_upgrade(
            name=f"Upgrade: nodes can go to Debian {target_version}",
            nodes=names,
            to=target_codename,
            where=data.site,
            further=data.sites[1:],
            safe=data.repository is not None or data.confirm == data.cluster_name,
            cluster=data.cluster_name,
            dry=data.dry,
            _if=context.is_first_node,
        )

        if not data.dry:
            if data.repository is not None and is_new_upgrade(names, target_version):
                for settings in context.iterate_sites():
                    backup.create_backup(
                        name=f"{settings.site.name_step('Upgrade')}: restore point from before",
                        target=data.repository,
                        nodes=names,
                        where=settings.site,
                        further_databases=[site.database for site in data.sites[1:]],
                        _if=context.is_first_node,
                    )

            machine.managed_files(
                name=f"Upgrade: PHP settings for Debian {target_version}",
                files=context.call_or_abort(php.render_versioned_php_files, data, target_version),
            )

            next_debian.upgrade_debian_release(
                name=f"Upgrade: Debian {target_version}, one node after the other",
                nodes=names,
                to=target_codename,
                volume=data.gluster_volume,
                brick=data.gluster_brick,
                root=data.volume_mount,
                vip=data.active_address,
                quorum=data.gluster_options.get(SERVER_QUORUM_OPTION, "none"),
                _if=context.is_first_node,
            )
