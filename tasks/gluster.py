"""Set up a replicated GlusterFS volume on all nodes (§2.4 of the how-to).

The nodes form one trusted pool. Each mounts the volume at its document root through the Gluster client.
"""

from typing import Any

from webha.deployment import run as deployment
from webha.gluster import brick_operations, preflight, units
from webha.gluster import operations as gluster
from webha.gluster.key_files import build_gluster_key_files, list_key_paths
from webha.gluster.manifest import KEEPER_SERVICE, KEEPER_TIMER, LOG_DIRECTORIES, TMPFILES_PATH
from webha.gluster.state import get_mount_unit_name
from webha.hosts import operations as hosts
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.machine.logs import log_directories
from webha.machine.releases import require_same_release
from webha.programs.rights import get_program_rights
from webha.programs.values import build_program_files
from webha.run import context
from webha.steps.gluster_nodes import plan_node_change

if context.is_cluster_node() and not context.lacks_nodes():
    nodes = deployment.start_step("gluster")
    data = context.get_settings()
    names = [member.name for member in nodes]
    require_same_release()
    aliases = {member.name: (member.address, member.fqdn) for member in nodes}
    volume = data.gluster_volume
    brick = data.gluster_brick
    root = data.volume_mount
    mount = get_mount_unit_name(root)

    tls = data.gluster_tls
    node_keys = deployment.get_node_keys() if tls else None
    debian = context.get_debian_release()
    options = preflight.choose_volume_options(nodes, tls=tls)
    volume_arguments: dict[str, Any] = {
        "volume": volume,
        "nodes": names,
        "brick": brick,
        "unit": mount,
        "root": root,
        "vip": data.active_address,
    }

    preflight.require_usable_storage(volume, names, brick, root, node_keys)
    preflight.require_durable_bricks(brick)

    node_change = plan_node_change(data, names)

    hosts.assert_node_entries(name="Gluster: node names resolve", nodes=nodes)

    # §2.4.2: install GlusterFS, from Debian instead of Gluster's own repository.
    machine.packages(name="Gluster: packages", names=get_packages_by_layer(data)["gluster"])

    log_directories(name="Gluster: log folders", path=TMPFILES_PATH, task="gluster", folders=LOG_DIRECTORIES)

    machine.managed_files(
        name="Gluster: systemd drop-in for glusterd", files=units.render_glusterd_files(data.gluster_brick)
    )

    if node_keys:
        machine.managed_files(
            name="Gluster: TLS key and trusted authorities", files=build_gluster_key_files(node_keys, debian)
        )

    gluster.management_tls(name="Gluster: TLS between the daemons", nodes=names, brick=brick, root=root, tls=tls)

    node_change.prepare_new_nodes()

    machine.unit(name="Gluster: glusterd is running", unit="glusterd.service")

    gluster.volume_tls(
        name="Gluster: resume an interrupted change to TLS",
        **volume_arguments,
        options=options,
        tls=tls,
        begun=True,
        _if=context.is_first_node,
    )

    node_change.remove_departed_nodes(aliases, options)

    # §2.4.2: gluster peer probe.
    gluster.peers(
        name="Gluster: pool, seen from the first node", nodes=names, aliases=aliases, _if=context.is_first_node
    )

    gluster.peers(
        name="Gluster: pool, seen from the second node", nodes=names, aliases=aliases, _if=context.is_second_node
    )

    node_change.fill_new_bricks()

    # §2.4.2: gluster volume create, and gluster volume start.
    gluster.brick_directory(name="Gluster: brick directory", brick=brick, root=root)

    gluster.volume(
        name="Gluster: replicated volume",
        volume=volume,
        nodes=names,
        brick=brick,
        root=root,
        options=options,
        _if=context.is_first_node,
    )

    # §2.4.2, and the third error of §3: files replicate only through a mount of the Gluster client.
    gluster.immutable_mountpoint(name="Gluster: immutable mount point", brick=brick, root=root)

    machine.managed_files(
        name="Gluster: mount units",
        files=[
            units.render_mount_unit(volume, root, data.gluster_mount_options),
            *build_program_files(nodes),
            *units.render_mount_recovery_units(get_program_rights("docroot-keeper")),
        ],
    )

    brick_operations.synchronous_brick(name="Gluster: brick writes to disk at once", brick=brick, root=root)

    machine.unit(name="Gluster: mount enabled at boot", unit=mount, running=None)

    gluster.mount_volume(name="Gluster: mounted at the docroot", unit=mount, brick=brick, root=root)

    gluster.volume_tls(
        name="Gluster: TLS for bricks and clients" if tls else "Gluster: no TLS for bricks and clients",
        **volume_arguments,
        options=options,
        tls=tls,
        _if=context.is_first_node,
    )

    if tls:
        gluster.activate_tls_keys(
            name="Gluster: current TLS keys are active", **volume_arguments, _if=context.is_first_node
        )
    else:
        machine.remove_managed_files(name="Gluster: unused TLS keys removed", paths=list_key_paths(debian))

    machine.unit(name="Gluster: timer that restores lost mounts", unit=KEEPER_TIMER, starts=(KEEPER_SERVICE,))
