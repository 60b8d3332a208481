"""Set up one MariaDB Galera cluster of all nodes (§2.1 of the how-to).

The cluster is bootstrapped once, and the other nodes join one at a time.
"""

from pyinfra.context import host

from webha.cluster.decisions import find_inventory_mismatches
from webha.cluster.facts import Cluster
from webha.deployment import run as deployment
from webha.galera import decisions, encryption, engines
from webha.galera import operations as galera
from webha.galera.configuration import build_galera_file, build_service_files
from webha.galera.facts import TLS_CA_PATH, TLS_KEY_PAIR_PATH, Galera
from webha.galera.key_files import build_galera_key_files
from webha.galera.manifest import GALERA_OVERRIDE_PATH, TMPFILES, TMPFILES_DIRS, TRANSFER_ACCOUNT
from webha.galera.validation import MARIADB
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.machine import packages, validation
from webha.machine.logs import log_directories
from webha.machine.releases import require_same_release
from webha.machine.repository import repository
from webha.machine.resources import read_sizes
from webha.run import context, survey
from webha.secrets.decisions import find_foreign_ca_problems, get_trusted_cas
from webha.upkeep.decisions import find_active_nodes, sort_nodes_for_update

if context.is_cluster_node() and not context.lacks_nodes():
    nodes = deployment.start_step("galera")
    data = context.get_settings()
    names = [member.name for member in nodes]
    addresses = {member.name: member.address for member in nodes}
    local_node = context.get_current_node(nodes)
    encrypted = data.galera_tls
    node_keys = deployment.get_node_keys() if encrypted else None

    require_same_release()

    if not context.can_change_membership():
        survey.run_preflight_check(lambda peers: find_inventory_mismatches(peers, nodes), Cluster())

    survey.run_preflight_check(
        lambda members: (
            decisions.find_deploy_blockers(
                members,
                data.site.database,
                cluster_name=data.galera_cluster_name,
                addresses=None if context.can_change_membership() else addresses,
            )
            + (find_foreign_ca_problems(get_trusted_cas(members), node_keys.accepted) if node_keys else [])
        ),
        Galera(),
    )

    # §2.1.2: MariaDB's repository and its key are optional, because Debian has the packages.
    if data.mariadb_repository:
        repository(
            name="Galera: MariaDB's apt repository",
            **packages.build_mariadb_repository_arguments(data, context.get_debian_codename()),
        )

    # §2.1.2: install MariaDB and Galera. The installation starts no server, so §2.1.3 has none to stop.
    machine.packages(name="Galera: packages", names=get_packages_by_layer(data)["galera"])

    if data.mariadb_repository:
        galera.cluster_scripts(name="Galera: cluster scripts")

    if node_keys:
        machine.managed_files(name="Galera: TLS key and trusted authorities", files=build_galera_key_files(node_keys))

        galera.reload_tls_keys(name="Galera: current TLS keys are active")

    provider_options = context.call_or_abort(
        encryption.reject_tls_options, context.get_failover_timers().wsrep_provider_options
    )

    sizes = read_sizes(data)

    transitional_configuration, configuration = (
        build_galera_file(mode, local_node, nodes, data, sizes=sizes, provider_options=provider_options)
        for mode in ("either", "on" if encrypted else "off")
    )

    validation.validate_config(name="Galera: MariaDB accepts its configuration", file=configuration, trial=MARIADB)

    log_directories(name="Galera: log folder", path=TMPFILES, task="galera", folders=TMPFILES_DIRS)

    machine.managed_files(name="Galera: systemd drop-in and site settings", files=build_service_files())

    active = find_active_nodes(survey.query_all_nodes(Cluster()))

    engines.replicated_tables(name="Galera: all tables are replicated", nodes=names, _if=lambda: host.name in active)

    # §2.1.3: write galera.cnf on every node.
    galera.configuration_file(
        name="Galera: configuration",
        between=transitional_configuration,
        wished=configuration,
        nodes=names,
        tls=encrypted,
    )

    machine.unit(name="Galera: MariaDB enabled at boot", unit="mariadb.service", running=None)

    galera.wait_for_start_or_stop(name="Galera: wait for a pending start or stop")

    # §2.1.3: start a new cluster on one node, and then start the others.
    galera.bootstrap_cluster(name="Galera: a primary component exists", nodes=names, _if=context.is_first_node)

    galera.account(name="Galera: state transfer account", **TRANSFER_ACCOUNT, _if=context.is_first_node)

    for node_name, is_here in context.iterate_node_turns(names):
        galera.join_cluster(
            name="Galera: nodes join one by one",
            node=node_name,
            nodes=names,
            vip=data.active_address,
            _if=is_here,
        )

    if context.can_change_membership():
        machine.remove_managed_files(
            name="Galera: a recovered node no longer starts alone", paths=(GALERA_OVERRIDE_PATH,)
        )

    restart_order = sort_nodes_for_update(names, (), active)

    def activate_on_each_node(name: str) -> None:
        for node, is_turn in context.iterate_node_turns(restart_order):
            galera.activate_configuration(name=name, node=node, nodes=names, is_active=node in active, _if=is_turn)

    activate_on_each_node("Galera: current configuration is active")

    machine.managed_files(name="Galera: configuration with final TLS setting", files=[configuration])

    activate_on_each_node("Galera: final TLS setting is active")

    if not encrypted:
        machine.remove_managed_files(name="Galera: unused TLS keys removed", paths=(TLS_KEY_PAIR_PATH, TLS_CA_PATH))

    galera.allow_triggers(name="Galera: the site may create triggers")

    galera.slow_query_log(name="Galera: slow queries are logged")

    # §2.1.3: check wsrep_cluster_size. This one check replaces the how-to's checks after each node.
    galera.assert_synced(name="Galera: all nodes in one cluster", nodes=names)
