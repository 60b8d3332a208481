"""corosync.conf, and the systemd drop-ins for Corosync and Pacemaker."""

from webha.cluster import facts, manifest
from webha.ground import render
from webha.ground.inventory import Node
from webha.machine.facts import UPGRADE_RECORD_FILE
from webha.machine.logs import build_tmpfiles_command
from webha.machine.operations import File
from webha.settings.failover import Timers
from webha.settings.schema import Settings
from webha_node.failover import detach


def render_corosync_conf(settings: Settings, timers: Timers, nodes_by_id: dict[int, Node]) -> str:
    return render.render(
        "cluster/corosync.conf.j2",
        nodes=nodes_by_id,
        cluster_name=settings.cluster_name,
        token=timers.corosync_token,
        token_coefficient=timers.corosync_token_coefficient,
        crypto_cipher=settings.corosync_crypto_cipher,
        crypto_hash=settings.corosync_crypto_hash,
        port=settings.corosync_port,
        knet_ping_timeout=timers.knet_ping_timeout,
    )


def build_unit_drop_ins() -> list[File]:
    """Return the drop-ins for corosync.service and pacemaker.service."""
    return [
        File(
            manifest.COROSYNC_DROP_IN,
            render.render(
                "cluster/corosync.service.conf.j2",
                key=facts.AUTHKEY_PATH,
                running_key=facts.RUNNING_KEY_DIGEST_PATH,
                configuration=facts.COROSYNC_CONF_PATH,
                running_configuration=facts.RUNNING_CONF_PATH,
                ended=detach.COROSYNC_RESULT_PATH,
                logs=build_tmpfiles_command(manifest.TMPFILES_PATH),
                upgrade=UPGRADE_RECORD_FILE,
            ),
        ),
        File(
            manifest.PACEMAKER_DROP_IN,
            render.render("cluster/pacemaker.service.conf.j2", logs=build_tmpfiles_command(manifest.TMPFILES_PATH)),
        ),
    ]
