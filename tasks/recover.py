"""Go on with the last node after the others are lost for good.

Without options, it only shows how current that node's data are.

Options:
    --data confirm=CLUSTER    the cluster's name, to confirm the recovery
    --data off=NAME,NAME      the lost nodes, which you have made sure are off; not needed for those that can be fenced
    --data accept_missing_files=True    go on although this node's copy of the files is unverified

See docs/recovery.md.
"""

from pyinfra.context import host

from webha.apache.facts import WebConfiguration
from webha.backup.operations import create_backup
from webha.cluster import operations as cluster
from webha.cluster.catch_up import lift_bans
from webha.cluster.facts import RECOVERY_MARKER_PATH
from webha.cluster.manifest import COROSYNC_OVERRIDE_PATH
from webha.deployment import run as deployment
from webha.fencing.devices import read_devices
from webha.fencing.operations import switch_off_nodes
from webha.galera.key_files import build_galera_key_files
from webha.galera.manifest import GALERA_OVERRIDE_PATH
from webha.gluster.key_files import build_gluster_key_files
from webha.gluster.state import get_mount_unit_name
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.render import render
from webha.machine import operations as machine
from webha.proxy.operations import proxy_service
from webha.recover import operations as recover
from webha.recover.decisions import parse_node_list
from webha.recover.preflight import check_survivor
from webha.run import context, summary
from webha.secrets import keys, rotation
from webha.vip.manifest import VIP_RESOURCE, WEB_RESOURCE
from webha_node.system.hints import TaskHint

context.exclude_unreachable_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    survivor = check_survivor()
    deployment.use_live_secrets()
    data = context.get_settings()
    lost = context.get_run().absent_nodes

    if not survivor.is_recovered:
        if data.fencing:
            devices = context.call_or_abort(read_devices, data.fencing, [node.name for node in nodes], data.sbd_nodes)
            unconfirmed = set(lost) - parse_node_list(data.off)

            switch_off_nodes(
                name="Recover: lost nodes are off", devices=[device for device in devices if device.node in unconfirmed]
            )

        if data.galera_tls or data.gluster_tls:
            (stage,) = context.call_or_abort(rotation.prepare_stages, rotation.REVOKE_CA, nodes, data)
            with rotation.use_stage_directory(stage.folder):
                node_keys = keys.get_or_issue_node_certificate(context.get_current_node(nodes), data.cluster_name)

            rotation.commit_stage(name="Recover: new certificate authority in secrets/", stage=stage.folder)

            machine.managed_files(
                name="Recover: new TLS keys",
                files=[
                    *(build_galera_key_files(node_keys) if data.galera_tls else ()),
                    *(build_gluster_key_files(node_keys, context.get_debian_release()) if data.gluster_tls else ()),
                ],
            )

        machine.managed_files(
            name="Recover: MariaDB may start alone",
            files=[
                machine.File(RECOVERY_MARKER_PATH, f"# {MANAGED_HEADER} (tasks/recover.py)\n"),
                machine.File(GALERA_OVERRIDE_PATH, render("recover/galera.cnf.j2")),
            ],
        )

        recover.start_database_alone(name="Recover: database runs")

        recover.start_volume_alone(
            name="Recover: volume is mounted",
            volume=data.gluster_volume,
            unit=get_mount_unit_name(data.volume_mount),
            root=data.volume_mount,
            is_unverified=data.accept_missing_files,
        )

        recover.take_quorum_alone(name="Recover: new Corosync key and quorum", node=host.name)

        machine.managed_files(
            name="Recover: quorum also after a reboot",
            files=[machine.File(COROSYNC_OVERRIDE_PATH, render("recover/corosync.service.conf.j2"))],
        )

    lift_bans(name="Recover: the last node may serve", is_settled=lambda ban: ban.node == host.name)

    cluster.wait_for_resources(
        name="Recover: Apache and the address run", everywhere=WEB_RESOURCE, once=VIP_RESOURCE, nodes=[host.name]
    )

    if (web := host.get_fact(WebConfiguration)) and web.has_php_proxy:
        proxy_service(name="Recover: PHP proxy has the new keys")

    cluster.site_reachable(
        name="Recover: site is reachable",
        address=data.active_address,
        resource=VIP_RESOURCE,
        site=data.cluster_name,
        empty=not data.site.install,
    )

    summary.set_summary_rows(
        at_risk=f"{host.name} runs alone, without redundancy. {' and '.join(lost)} must stay off.",
        next=f"save secrets/, set up new machines, then: {TaskHint('nodes').line}",
    )

    if data.repository and data.accept_missing_files:
        summary.add_result_note(
            "Files may be missing. The last restore point from before the recovery is kept: see docs/recovery.md."
        )

    if data.repository:
        for settings in context.iterate_sites():
            create_backup(
                name=f"{settings.site.name_step('Recover')}: new restore point",
                target=data.repository,
                nodes=[host.name],
                where=settings.site,
                further_databases=[site.database for site in data.sites[1:]],
            )
