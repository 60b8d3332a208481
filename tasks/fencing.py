"""Let Pacemaker switch off a node that does not answer, if the setting fencing or sbd_nodes is set.

The how-to has no fencing. Every device is checked before fencing is enabled. See docs/fencing.md.
"""

from dataclasses import replace

from webha.cluster import operations as cluster
from webha.cluster.facts import Cluster
from webha.deployment import run as deployment
from webha.fencing import operations as fencing
from webha.fencing.devices import (
    build_fencing_cib,
    list_agent_packages,
    list_resource_ids,
    read_devices,
    select_managed_ids,
)
from webha.fencing.fallback import TIMEOUT_PROPERTY, FallbackLimits
from webha.fencing.manifest import FENCING_PART, JOIN_CHECK_DROP_IN, WATCHDOG_RESOURCE
from webha.ground.manifest import build_program_command
from webha.ground.render import render
from webha.machine import operations as machine
from webha.programs.values import build_program_files
from webha.reset.operations import remove_part
from webha.run import context, survey
from webha_node.failover.join_check import EXIT_TRY_AGAIN

if context.is_cluster_node() and not context.lacks_nodes():
    nodes = deployment.start_step("fencing")
    names = [node.name for node in nodes]
    data = context.get_settings()
    existing_ids = list_resource_ids(survey.query_all_nodes(Cluster()))

    if data.sbd_nodes or WATCHDOG_RESOURCE in existing_ids:
        fencing.require_sbd(name="Fencing: SBD runs", nodes=data.sbd_nodes, timeout=data.sbd_timeout)

    if data.manages_fencing:
        devices = context.call_or_abort(read_devices, data.fencing, names, data.sbd_nodes)
        limits = FallbackLimits(context.get_debian_release(), data.cluster_properties.get(TIMEOUT_PROPERTY))
        desired_cib = context.call_or_abort(
            build_fencing_cib, devices, existing_ids, data.sbd_nodes, data.sbd_timeout, limits
        )

        if devices:
            machine.packages(name="Fencing: agents", names=list_agent_packages(devices, context.get_debian_release()))

        fencing.check_devices(name="Fencing: every node reaches the others' devices", devices=devices)

        # Nothing may wait or refuse between the passwords and the parameters that belong to them.
        cluster.wait_for_nodes_online(name="Fencing: all nodes online", nodes=names)

        passwords = [fencing.render_password_script(device) for device in devices if device.password]
        join_check = render(
            "fencing/corosync.service.conf.j2", program=build_program_command("join-check"), try_again=EXIT_TRY_AGAIN
        )

        machine.managed_files(
            name="Fencing: passwords and loop protection",
            files=[*passwords, *build_program_files(nodes), machine.File(JOIN_CHECK_DROP_IN, join_check)],
        )

        cluster.cib_objects(
            name="Fencing: devices configured and enabled",
            wanted=replace(desired_cib, first_properties=data.cluster_properties),
            _if=context.is_first_node,
        )

        fencing.wait_for_devices(
            name="Fencing: devices run", ids=[device.id for device in desired_cib.primitives], _if=context.is_first_node
        )
    else:
        if select_managed_ids(existing_ids):
            cluster.cib_objects(
                name="Fencing: unused devices removed",
                wanted=replace(
                    build_fencing_cib([], existing_ids, (), data.sbd_timeout),
                    properties={"stonith-enabled": str(data.stonith_enabled).lower()},
                ),
                _if=context.is_first_node,
            )

        remove_part(name="Fencing: unused files removed", part=FENCING_PART)
