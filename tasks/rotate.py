"""Replace keys, certificates or the database password while the site stays online.

The parts are the certificates of the nodes and the site, the cluster's CA with all those certificates, Corosync's key,
the site's database password, and the certificate that the nodes order with ``https = "acme"``.

The part ca also repairs a cluster whose certificates have expired. That interrupts the site for some seconds.

Options:
    --data part=certificates|ca|corosync|database|acme    the part to replace (required)

See docs/secrets.md.
"""

from pyinfra import local

from webha.apache.acme import renew_certificate
from webha.cluster import operations as cluster
from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.recover.expired_certificates import reconnect_nodes
from webha.replace.operations import wait_for_readiness
from webha.run import context, summary
from webha.secrets import rotation
from webha_node.system.hints import TaskHint

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()
    passwords = [site.get_secret_name("drupal_db_password") for site in data.sites]
    part = context.call_or_abort(rotation.validate_rotation_part, data.part, data.https, passwords)

    if part == "corosync":
        cluster.rotate_authkey(
            name="Rotate: new Corosync key on all nodes", nodes=[node.name for node in nodes], _if=context.is_first_node
        )
    elif part == "acme":
        install_programs("Rotate", nodes)

        renew_certificate(
            name="Rotate: new certificate from the CA", nodes=[node.name for node in nodes], _if=context.is_first_node
        )
    elif part != "database" and deployment.has_expired_certificates():
        (stage,) = context.call_or_abort(
            rotation.prepare_stages, rotation.REVOKE_CA if part == "ca" else part, nodes, data
        )

        rotation.commit_stage(name="Rotate: new keys in secrets/", stage=stage.folder, _if=context.is_first_node)

        with rotation.use_stage_directory(stage.folder):
            reconnect_nodes([node.name for node in nodes])

            if "apache" in stage.steps:
                local.include("tasks/apache.py")

        wait_for_readiness(name="Rotate: all nodes are ready to serve", health_port=data.health_port)
    else:
        deployment.require_current_secrets()

        if part != "database" and data.https == "acme":
            summary.add_result_note(
                "The certificate that visitors get is not part of this rotation. To replace it, run "
                f"{TaskHint('rotate', part='acme').line}"
            )

        for stage in context.call_or_abort(rotation.prepare_stages, part, nodes, data):
            with rotation.use_stage_directory(stage.folder):
                for step in stage.steps:
                    local.include(f"tasks/{step}.py")

            rotation.commit_stage(
                name=f"Rotate: stage {stage.folder.name} is complete", stage=stage.folder, _if=context.is_first_node
            )
