"""Upgrade the Debian packages, one node at a time, while the site stays online.

Options:
    --data release=13      upgrade to the next Debian release
    --data reboot=False    never reboot; not allowed together with release
    --data dry=True        only show the pending work
"""

from webha.apache import php
from webha.apache.tier import read_web_tier
from webha.backup import operations as backup
from webha.galera.facts import CONFIGURATION
from webha.gluster.rolling import QUORUM
from webha.machine import operations as machine
from webha.machine.releases import would_begin
from webha.machine.resources import read_sizes
from webha.programs.values import files
from webha.run import context
from webha.site.state import Where
from webha.upkeep import decisions, next_debian, release, rolling

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    names = [node.name for node in nodes]

    machine.placed(name="Upgrade: programs on the nodes", files=files(nodes))

    if data.release is None:
        rolling.renewed(
            name="Upgrade: one node after the other",
            nodes=names,
            upgrade=True,
            restart=False,
            reboot=decisions.reboot(data.reboot),
            dry=data.dry,
            _if=context.on_first,
        )
    else:
        target_codename = context.or_stop(release.target, data.release, data.reboot)
        target_version = release.NUMBERS[target_codename]
        location = Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user)

        sizes = read_sizes(data, CONFIGURATION)

        next_debian.python_runs(name="Upgrade: Python runs on the nodes")

        next_debian.may_begin(
            name=f"Upgrade: nodes can go to Debian {target_version}",
            nodes=names,
            to=target_codename,
            where=location,
            safe=data.backup_target is not None or data.confirm == data.cluster_name,
            cluster=data.cluster_name,
            dry=data.dry,
            _if=context.on_first,
        )

        if not data.dry:
            if data.backup_target is not None and would_begin(names, target_version):
                backup.backup_created(
                    name="Upgrade: restore point from before",
                    target=data.backup_target,
                    nodes=names,
                    where=location,
                    _if=context.on_first,
                )

            machine.placed(
                name=f"Upgrade: PHP settings for Debian {target_version}",
                files=context.or_stop(php.render_release_files, data, target_version, read_web_tier(data), sizes),
            )

            next_debian.moved(
                name=f"Upgrade: Debian {target_version}, one node after the other",
                nodes=names,
                to=target_codename,
                volume=data.gluster_volume,
                brick=data.gluster_brick,
                root=data.drupal_root,
                vip=data.vip,
                quorum=data.gluster_options.get(QUORUM, "none"),
                _if=context.on_first,
            )
