"""Set up a replicated GlusterFS volume on all nodes (§2.4 of the how-to).

The nodes form one trusted pool. Each mounts the volume at its document root through the Gluster client.
"""

from pathlib import PurePosixPath
from typing import Any

from webha.galera import last_join
from webha.galera import operations as galera
from webha.gluster import decisions, encryption, identity, replacement
from webha.gluster import operations as gluster
from webha.gluster.facts import AUTHORITIES, CERTIFICATE, FORMERLY, KEY, MANAGEMENT, SECURE, Gluster
from webha.gluster.manifest import GLUSTERD_DROP_IN, GSYNCD_PYTHON, KEEPER_SERVICE, KEEPER_TIMER, LOGS, TMPFILES
from webha.gluster.state import mount_unit
from webha.ground.manifest import HEADER, UNITS, program
from webha.ground.render import render
from webha.hosts import operations as hosts
from webha.machine import operations as node
from webha.machine import packages
from webha.machine.logs import creating, logs
from webha.machine.releases import refuse_mixed
from webha.programs import rights
from webha.programs.values import files
from webha.run import context, survey
from webha.secrets import keys
from webha.secrets.decisions import authorities, of_another_authority

DEBIAN_WITH_GLUSTER_10 = 12

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    names = [member.name for member in nodes]
    refuse_mixed()
    aliases = {member.name: (member.address, member.fqdn) for member in nodes}
    brick = data.gluster_brick
    root = data.drupal_root
    mount = mount_unit(root)

    tls = data.gluster_tls
    node_keys = context.or_stop(keys.node, context.this(nodes), data.cluster_name) if tls else None
    tls_directories = ("/etc/ssl", FORMERLY) if context.debian() == DEBIAN_WITH_GLUSTER_10 else ("/etc/ssl",)
    options = {
        **context.or_stop(encryption.without_own, context.timers().gluster_options),
        **encryption.options(keys.allowed(nodes), tls=tls),
    }

    volume_arguments: dict[str, Any] = {
        "volume": data.gluster_volume,
        "nodes": names,
        "brick": brick,
        "unit": mount,
        "root": root,
        "vip": data.vip,
    }

    survey.preflight(
        lambda gluster_states: (
            decisions.foreign_data(gluster_states, data.gluster_volume, brick, root, () if context.changes_nodes() else names)
            + (of_another_authority(authorities(gluster_states), node_keys.accepted) if node_keys else [])
            + ([] if context.changes_nodes() else identity.new_machines(gluster_states))
        ),
        Gluster(),
        brick=brick,
        root=root,
    )

    hosts.known(name="Gluster: node names resolve", nodes=nodes)

    node.packages(name="Gluster: packages", names=packages.of_layers(data)["gluster"])

    logs(name="Gluster: log folders", path=TMPFILES, task="gluster", folders=LOGS)

    node.placed(
        name="Gluster: systemd drop-in for glusterd",
        files=[
            node.File(GSYNCD_PYTHON, render("gluster/gsyncd-python.sh.j2"), mode="755"),
            node.File(
                GLUSTERD_DROP_IN,
                render(
                    "gluster/glusterd.service.conf.j2",
                    secure=SECURE,
                    management=MANAGEMENT,
                    logs=creating(TMPFILES),
                    python=GSYNCD_PYTHON,
                ),
            ),
        ],
    )

    if node_keys:
        node.placed(
            name="Gluster: TLS key and trusted authorities",
            files=[
                node.File(f"{folder}/{PurePosixPath(path).name}", f"# {HEADER} (tasks/gluster.py)\n{text}", mode=mode)
                for folder in tls_directories
                for path, text, mode in (
                    (CERTIFICATE, node_keys.certificate, "644"),
                    (KEY, node_keys.key, "600"),
                    (AUTHORITIES, node_keys.trusted, "644"),
                )
            ],
        )

    gluster.management(name="Gluster: TLS between the daemons", nodes=names, brick=brick, root=root, tls=tls)

    if context.changes_nodes():
        replacement.identity_taken(
            name="Gluster: new machine has the lost one's identity",
            nodes=names,
            brick=brick,
            root=root,
            _if=context.on_new_machine,
        )

    node.unit(name="Gluster: glusterd is running", unit="glusterd.service")

    galera.joined(
        name="Gluster: last database but one has joined",
        nodes=names,
        _if=[last_join.is_joining_here, last_join.another_follows],
    )

    galera.member(
        name="Gluster: last database begins to join",
        node=names[-1],
        nodes=names,
        wait=False,
        _if=last_join.is_next_here,
    )

    gluster.encrypted(
        name="Gluster: resume an interrupted change to TLS",
        **volume_arguments,
        options=options,
        tls=tls,
        begun=True,
        _if=context.on_first,
    )

    if context.changes_nodes():
        replacement.former_left(
            name="Gluster: nodes that left are out of the pool",
            volume=data.gluster_volume,
            nodes=names,
            aliases=aliases,
            brick=brick,
            root=root,
            options={name: value for name, value in options.items() if name == "auth.ssl-allow"},
            _if=context.on_first,
        )

    gluster.peers(name="Gluster: pool, seen from the first node", nodes=names, aliases=aliases, _if=context.on_first)

    gluster.peers(name="Gluster: pool, seen from the second node", nodes=names, aliases=aliases, _if=context.on_second)

    if context.changes_nodes():
        replacement.brick_filled(
            name="Gluster: new machine's brick belongs to the volume",
            volume=data.gluster_volume,
            nodes=names,
            brick=brick,
            root=root,
        )

    gluster.brick_directory(name="Gluster: brick directory", brick=brick, root=root)

    gluster.volume(
        name="Gluster: replicated volume",
        volume=data.gluster_volume,
        nodes=names,
        brick=brick,
        root=root,
        options=options,
        _if=context.on_first,
    )

    gluster.mountpoint_sealed(name="Gluster: immutable mount point", brick=brick, root=root)

    node.placed(
        name="Gluster: mount units",
        files=[
            node.File(
                f"{UNITS}/{mount}",
                render(
                    "gluster/docroot.mount.j2",
                    volume=data.gluster_volume,
                    root=root,
                    options=data.gluster_mount_options,
                ),
                at_boot=True,
            ),
            *files(nodes),
            node.File(
                f"{UNITS}/{KEEPER_SERVICE}",
                render(
                    "gluster/webha-docroot.service.j2",
                    program=program("docroot-keeper"),
                    rights=rights.of("docroot-keeper"),
                ),
            ),
            node.File(f"{UNITS}/{KEEPER_TIMER}", render("gluster/webha-docroot.timer.j2"), at_boot=True),
        ],
    )

    node.unit(name="Gluster: mount enabled at boot", unit=mount, running=None)

    gluster.mounted(name="Gluster: mounted at the docroot", unit=mount, brick=brick, root=root)

    gluster.encrypted(
        name="Gluster: TLS for bricks and clients" if tls else "Gluster: no TLS for bricks and clients",
        **volume_arguments,
        options=options,
        tls=tls,
        _if=context.on_first,
    )

    if tls:
        gluster.keys_in_force(name="Gluster: current TLS keys are active", **volume_arguments, _if=context.on_first)
    else:
        node.removed(
            name="Gluster: unused TLS keys removed",
            paths=tuple(
                f"{folder}/{PurePosixPath(path).name}" for folder in tls_directories for path in (CERTIFICATE, KEY, AUTHORITIES)
            ),
        )

    node.unit(name="Gluster: timer that restores lost mounts", unit=KEEPER_TIMER, starts=(KEEPER_SERVICE,))
