"""Install and configure Corosync and Pacemaker (§2.3.2 of the how-to).

All nodes get the same key and the same configuration, and come online.
"""

from webha.cluster import decisions, election, safety
from webha.cluster import operations as cluster
from webha.cluster.cib import Wanted
from webha.cluster.facts import CONFIGURATION, KEY, RUNNING_CONFIGURATION, RUNNING_KEY, Cluster
from webha.cluster.manifest import ASIDE_UNIT, COROSYNC_DROP_IN, LOGS, PACEMAKER_DROP_IN, TMPFILES
from webha.cluster.trial import COROSYNC
from webha.galera.manifest import KEEPER_UNIT
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine import packages, trial
from webha.machine.facts import UPGRADE
from webha.machine.logs import creating, logs
from webha.machine.releases import refuse_mixed
from webha.programs.daemons import daemon
from webha.programs.values import files
from webha.run import context, ending, survey
from webha_node import detach

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    names = [member.name for member in nodes]
    refuse_mixed()

    timers = context.timers()
    cluster_states = survey.of_all(Cluster())

    configuration = render(
        "cluster/corosync.conf.j2",
        nodes=decisions.numbers(cluster_states, nodes),
        cluster_name=data.cluster_name,
        token=timers.corosync_token,
        token_coefficient=timers.corosync_token_coefficient,
        crypto_cipher=data.corosync_crypto_cipher,
        crypto_hash=data.corosync_crypto_hash,
        port=data.corosync_port,
        knet_ping_timeout=timers.knet_ping_timeout,
    )

    survey.preflight(
        lambda peers: (
            decisions.foreign_data(peers, data.cluster_name)
            or ([] if context.changes_nodes() else decisions.other_nodes(peers, nodes))
            or decisions.not_alike(peers, configuration)
        ),
        Cluster(),
    )

    node.packages(name="Cluster: packages", names=packages.of_layers(data)["cluster"])

    logs(name="Cluster: log folders", path=TMPFILES, task="cluster", folders=LOGS)

    # Without logrotate, the logs of Corosync and Gluster grow forever. Debian's minimal images do not include it.
    node.unit(name="Cluster: log rotation", unit="logrotate.timer", wish=True)

    cluster.stray_removed(name="Cluster: Debian's default cluster removed", cluster_name=data.cluster_name, nodes=names)

    cluster.key_made(name="Cluster: Corosync key exists", nodes=names, _if=context.on_first)

    cluster.key_carried(name="Cluster: Corosync key on every node", nodes=names)

    corosync_file = node.File(CONFIGURATION, configuration, shipped=True)

    trial.taken(name="Cluster: Corosync accepts its configuration", file=corosync_file, trial=COROSYNC)

    node.placed(
        name="Cluster: configuration",
        files=[
            corosync_file,
            node.File(
                COROSYNC_DROP_IN,
                render(
                    "cluster/corosync.service.conf.j2",
                    key=KEY,
                    running_key=RUNNING_KEY,
                    configuration=CONFIGURATION,
                    running_configuration=RUNNING_CONFIGURATION,
                    ended=detach.NOTE,
                    logs=creating(TMPFILES),
                    upgrade=UPGRADE,
                ),
            ),
            node.File(PACEMAKER_DROP_IN, render("cluster/pacemaker.service.conf.j2", logs=creating(TMPFILES))),
        ],
    )

    for _, is_here in context.one_by_one(names):
        cluster.configuration_in_force(name="Cluster: current configuration is active", _if=is_here)

    if context.changes_nodes():
        cluster.former_forgotten(name="Cluster: nodes that left are forgotten", nodes=names)

    node.unit(name="Cluster: Corosync is running", unit="corosync.service")

    node.unit(name="Cluster: Pacemaker is running", unit="pacemaker.service")

    wait_for_election = not election.is_postponed(cluster_states.values())

    cluster.online(name="Cluster: all nodes online", nodes=names, _if=lambda: wait_for_election)

    node.placed(
        name="Cluster: self-isolation files",
        files=[
            *files(nodes),
            daemon(ASIDE_UNIT, "aside", task="cluster", description="Step aside where not all nodes hear this one"),
        ],
    )

    node.daemon(name="Cluster: self-isolation service", unit=ASIDE_UNIT, program="aside")

    # This belongs here rather than in tasks/galera.py because the nodes share their database state through Pacemaker.
    node.placed(
        name="Cluster: Galera recovery files",
        files=[
            *files(nodes),
            daemon(
                KEEPER_UNIT,
                "galera-keeper",
                task="cluster",
                description="Galera's return after a loss of all nodes",
                after="pacemaker.service",
            ),
        ],
    )

    node.daemon(name="Cluster: automatic recovery service", unit=KEEPER_UNIT, program="galera-keeper")

    cluster.configured(
        name="Cluster: Pacemaker properties",
        wanted=Wanted(properties=safety.properties(data.stonith_enabled, data.cluster_properties)),
        _if=lambda: wait_for_election and context.on_first(),
    )

    if not data.stonith_enabled:
        ending.close_with(
            at_risk="stonith-enabled=false, as in the document: a node that does not answer is not switched off before its resources "
            "start elsewhere. Two owners of the virtual IP are possible while a network is cut; see docs/failover.md, "
            '"Without fencing".'
        )
