"""Run diskless SBD on the nodes in the setting sbd_nodes, and stop it on the others. Part of tasks/cluster.py.

SBD starts and stops only together with Corosync. On a running cluster, fencing is therefore suspended and the nodes
restart Corosync one at a time. tasks/fencing.py enables fencing again. See docs/fencing.md.
"""

from functools import partial

from pyinfra.context import host

from webha.cluster import operations as cluster
from webha.cluster.cib import DesiredCib
from webha.cluster.facts import Cluster
from webha.deployment import run as deployment
from webha.fencing import operations as fencing
from webha.fencing.devices import list_agent_packages, list_level_ids, list_resource_ids, read_devices
from webha.fencing.manifest import SBD_PART, WATCHDOG_RESOURCE
from webha.fencing.sbd import (
    Sbd,
    build_sbd_files,
    find_sbd_problems,
    has_sbd_leftovers,
    list_nodes_to_restart,
    render_sbd_config,
)
from webha.machine import operations as machine
from webha.reset.operations import remove_part
from webha.run import context, survey

if context.is_cluster_node():
    names = [node.name for node in deployment.start_command()]
    data = context.get_settings()
    existing_ids = list_resource_ids(survey.query_all_nodes(Cluster()))
    has_resource = WATCHDOG_RESOURCE in existing_ids
    states = survey.query_all_nodes(Sbd()) if data.manages_fencing or has_resource else {}

    if data.sbd_nodes or has_sbd_leftovers(states, has_resource):
        configuration = render_sbd_config(data.sbd_timeout)
        to_restart = list_nodes_to_restart(states, data.sbd_nodes, configuration)

        survey.run_preflight_check(
            partial(find_sbd_problems, sbd_nodes=data.sbd_nodes, configuration=configuration), Sbd()
        )

        if to_restart and data.fencing:
            # A device that tasks/fencing.py refuses would leave fencing suspended.
            devices = context.call_or_abort(read_devices, data.fencing, names, data.sbd_nodes)

            machine.packages(name="SBD: fence agents", names=list_agent_packages(devices, context.get_debian_release()))

            fencing.check_devices(name="SBD: every node reaches the others' devices", devices=devices)

        if to_restart:
            # Pacemaker exits on a node where stonith-watchdog-timeout does not match SBD.
            cluster.cib_objects(
                name="SBD: fencing suspended",
                wanted=DesiredCib(properties={"stonith-enabled": "false", "stonith-watchdog-timeout": "0"}),
                _if=context.is_first_node,
            )

        def is_sbd_node() -> bool:
            return host.name in data.sbd_nodes

        machine.managed_files(
            name="SBD: configuration", files=build_sbd_files(configuration, states.get(host.name)), _if=is_sbd_node
        )

        machine.packages(name="SBD: package", names=["sbd"], _if=is_sbd_node)

        fencing.enable_sbd(name="SBD: starts with Corosync", _if=is_sbd_node)

        for name, is_here in context.iterate_node_turns(to_restart):
            fencing.restart_for_sbd(
                name=f"SBD: Corosync restarted on {name}", enabled=name in data.sbd_nodes, nodes=names, _if=is_here
            )

        if not data.sbd_nodes:
            cluster.cib_objects(
                name="SBD: removed from Pacemaker",
                wanted=DesiredCib(
                    properties={"stonith-watchdog-timeout": "0"},
                    gone=(WATCHDOG_RESOURCE, *list_level_ids(existing_ids)),
                ),
                _if=context.is_first_node,
            )

        remove_part(name="SBD: removed where unused", part=SBD_PART, packages=["sbd"], _if=lambda: not is_sbd_node())
