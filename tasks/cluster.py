"""Install and configure Corosync and Pacemaker (§2.3.2 of the how-to).

All nodes get the same key and the same configuration, and come online.
"""

from webha.cluster import decisions, election, files, safety
from webha.cluster import operations as cluster
from webha.cluster.cib import DesiredCib
from webha.cluster.facts import COROSYNC_CONF_PATH, RECOVERY_MARKER_PATH, Cluster
from webha.cluster.manifest import COROSYNC_OVERRIDE_PATH, LOG_DIRECTORIES, SELF_ISOLATION_UNIT, TMPFILES_PATH
from webha.cluster.validation import COROSYNC
from webha.deployment import run as deployment
from webha.galera.manifest import KEEPER_UNIT
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.machine import validation
from webha.machine.logs import log_directories
from webha.machine.releases import require_same_release
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.run import context, summary, survey
from webha.run.folder import task

if context.is_cluster_node() and not context.lacks_nodes():
    nodes = deployment.start_step("cluster")
    data = context.get_settings()
    names = [member.name for member in nodes]
    require_same_release()

    timers = context.get_failover_timers()
    cluster_states = survey.query_all_nodes(Cluster())
    configuration = files.render_corosync_conf(data, timers, decisions.assign_node_ids(cluster_states, nodes))

    survey.run_preflight_check(
        lambda peers: (
            decisions.find_foreign_cluster_problems(peers, data.cluster_name)
            or ([] if context.can_change_membership() else decisions.find_inventory_mismatches(peers, nodes))
            or decisions.find_changes_needing_full_stop(peers, configuration)
        ),
        Cluster(),
    )

    # §2.3.2: install Corosync, Pacemaker and crmsh. Debian has them, so no backports are needed.
    machine.packages(name="Cluster: packages", names=get_packages_by_layer(data)["cluster"])

    log_directories(name="Cluster: log folders", path=TMPFILES_PATH, task="cluster", folders=LOG_DIRECTORIES)

    # Without logrotate, the logs of Pacemaker and Gluster grow forever. Debian's minimal images do not include it.
    machine.unit(name="Cluster: log rotation", unit="logrotate.timer", wish=True)

    # §2.3.2: stop Pacemaker and Corosync if an earlier installation has started them.
    cluster.remove_default_cluster(
        name="Cluster: Debian's default cluster removed", cluster_name=data.cluster_name, nodes=names
    )

    # §2.3.2: run corosync-keygen on one node, and copy the key to the others.
    cluster.generate_authkey(name="Cluster: Corosync key exists", nodes=names, _if=context.is_first_node)

    cluster.copy_authkey(name="Cluster: Corosync key on every node", nodes=names)

    # §2.3.2: write corosync.conf, and start the cluster.
    corosync_file = machine.File(COROSYNC_CONF_PATH, configuration, shipped=True)

    validation.validate_config(name="Cluster: Corosync accepts its configuration", file=corosync_file, trial=COROSYNC)

    machine.managed_files(name="Cluster: configuration", files=[corosync_file, *files.build_unit_drop_ins()])

    for _, is_here in context.iterate_node_turns(names):
        cluster.activate_configuration(name="Cluster: current configuration is active", _if=is_here)

    if context.can_change_membership():
        cluster.remove_departed_nodes(name="Cluster: nodes that left are forgotten", nodes=names)

    if data.manages_fencing or not data.stonith_enabled:
        cluster.initial_cib(name="Cluster: initial Pacemaker configuration")

    task("sbd")  # before Corosync's first start, which then needs no restart

    machine.unit(name="Cluster: Corosync is running", unit="corosync.service")

    machine.unit(name="Cluster: Pacemaker is running", unit="pacemaker.service")

    election.record_cluster_step()

    def must_wait_for_election() -> bool:
        return not election.can_skip_election_wait(cluster_states.values())

    cluster.wait_for_nodes_online(name="Cluster: all nodes online", nodes=names, _if=must_wait_for_election)

    if context.can_change_membership():
        machine.remove_managed_files(
            name="Cluster: a recovered node no longer starts alone",
            paths=(COROSYNC_OVERRIDE_PATH, RECOVERY_MARKER_PATH),
        )

    machine.managed_files(
        name="Cluster: self-isolation files",
        files=[
            *build_program_files(nodes),
            build_daemon_unit(
                SELF_ISOLATION_UNIT, "aside", task="cluster", description="Step aside where not all nodes hear this one"
            ),
        ],
    )

    machine.daemon(name="Cluster: self-isolation service", unit=SELF_ISOLATION_UNIT, program="aside")

    # This belongs here rather than in tasks/galera.py because the nodes share their database state through Pacemaker.
    machine.managed_files(
        name="Cluster: Galera recovery files",
        files=[
            *build_program_files(nodes),
            build_daemon_unit(
                KEEPER_UNIT,
                "galera-keeper",
                task="cluster",
                description="Galera's return after a loss of all nodes",
                after="pacemaker.service",
            ),
        ],
    )

    machine.daemon(name="Cluster: automatic recovery service", unit=KEEPER_UNIT, program="galera-keeper")

    # tasks/fencing.py first checks the devices.
    stonith_enabled = None if data.manages_fencing else data.stonith_enabled

    # §2.3.2: crm configure property stonith-enabled=false.
    cluster.cib_objects(
        name="Cluster: Pacemaker properties",
        wanted=DesiredCib(properties=safety.build_cluster_properties(stonith_enabled, data.cluster_properties)),
        _if=lambda: must_wait_for_election() and context.is_first_node(),
    )

    if not data.is_fencing_enabled:
        summary.set_deploy_rows(
            at_risk="no fencing: a network fault can give two nodes the virtual IP (docs/fencing.md)"
        )
