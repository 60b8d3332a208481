"""Set up one MariaDB Galera cluster of all nodes (§2.1 of the how-to).

The cluster is bootstrapped once, and the other nodes join one at a time.
"""

from webha.cluster.decisions import other_nodes
from webha.cluster.facts import Cluster
from webha.galera import decisions, encryption, last_join
from webha.galera import operations as galera
from webha.galera.datadir import PLACE
from webha.galera.facts import AUTHORITIES, CONFIGURATION, KEYS, KEYS_TAKEN, STARTED_WITH, Galera
from webha.galera.manifest import MARIADB_DROP_IN, TRANSFER_ACCOUNT
from webha.galera.trial import MARIADB
from webha.ground.manifest import HEADER
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine import packages, trial
from webha.machine.releases import refuse_mixed
from webha.machine.repository import repository
from webha.machine.resources import read_sizes
from webha.run import context, survey
from webha.secrets import keys
from webha.secrets.decisions import authorities, of_another_authority
from webha_node.backup.binlog import BASE

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    names = [member.name for member in nodes]
    local_node = context.this(nodes)
    encrypted = data.galera_tls
    node_keys = context.or_stop(keys.node, local_node, data.cluster_name) if encrypted else None

    refuse_mixed()

    if not context.changes_nodes():
        survey.preflight(lambda peers: other_nodes(peers, nodes), Cluster())

    survey.preflight(
        lambda members: (
            decisions.foreign_data(
                members,
                data.drupal_db,
                called=data.galera_cluster_name,
                addresses=None if context.changes_nodes() else {member.name: member.address for member in nodes},
            )
            + (of_another_authority(authorities(members), node_keys.accepted) if node_keys else [])
        ),
        Galera(),
    )

    if data.mariadb_repository:
        repository(name="Galera: MariaDB's apt repository", **packages.mariadb_repository(data, context.codename()))

    node.packages(name="Galera: packages", names=packages.of_layers(data)["galera"])

    if node_keys:
        node.placed(
            name="Galera: TLS key and trusted authorities",
            files=[
                node.File(KEYS, f"# {HEADER} (tasks/galera.py)\n{node_keys.pair}", mode="640", owner="root:mysql"),
                node.File(AUTHORITIES, f"# {HEADER} (tasks/galera.py)\n{node_keys.trusted}"),
            ],
        )

        galera.keys_in_force(name="Galera: current TLS keys are active")

    provider_options = context.or_stop(encryption.without_own, context.timers().wsrep_provider_options)

    sizes = read_sizes(data, CONFIGURATION)

    transitional_configuration, configuration = (
        node.File(
            CONFIGURATION,
            render(
                "galera/galera.cnf.j2",
                node=local_node,
                nodes=nodes,
                cluster_name=data.galera_cluster_name,
                bind_address=data.galera_bind_address or f"127.0.0.1,{local_node.address}",
                sst_method=data.wsrep_sst_method,
                applier_threads=data.wsrep_slave_threads,
                binlog=BASE,
                binlog_days=data.galera_binlog_days if data.galera_binlog else 0,
                sizes=sizes,
                provider_options=encryption.options(mode, KEYS, AUTHORITIES, provider_options),
                encryption=mode,
                keys=KEYS,
                authorities=AUTHORITIES,
            ),
        )
        for mode in ("either", "on" if encrypted else "off")
    )

    trial.taken(name="Galera: MariaDB accepts its configuration", file=configuration, trial=MARIADB)

    node.placed(
        name="Galera: systemd drop-in for MariaDB",
        files=[
            node.File(
                MARIADB_DROP_IN,
                render(
                    "galera/mariadb.service.conf.j2",
                    configuration=CONFIGURATION,
                    started_with=STARTED_WITH,
                    data=PLACE,
                    keys=KEYS,
                    authorities=AUTHORITIES,
                    keys_taken=KEYS_TAKEN,
                ),
            )
        ],
    )

    galera.configured(name="Galera: configuration", between=transitional_configuration, wished=configuration, nodes=names, tls=encrypted)

    node.unit(name="Galera: MariaDB enabled at boot", unit="mariadb.service", running=None)

    galera.settled(name="Galera: wait for a pending start or stop")

    galera.bootstrapped(name="Galera: a primary component exists", nodes=names, _if=context.on_first)

    galera.account(name="Galera: state transfer account", **TRANSFER_ACCOUNT, _if=context.on_first)

    for node_name, is_here in context.one_by_one(names):
        galera.member(
            name="Galera: nodes join one by one",
            node=node_name,
            nodes=names,
            vip=data.vip,
            wait=not last_join.site_waits(),
            _if=[is_here, last_join.all_have_joined],
        )

    for node_name, is_here in context.one_by_one(names):
        galera.configuration_in_force(
            name="Galera: current configuration is active",
            node=node_name,
            nodes=names,
            _if=[is_here, last_join.all_have_joined],
        )

    node.placed(name="Galera: configuration with final TLS setting", files=[configuration])

    for node_name, is_here in context.one_by_one(names):
        galera.configuration_in_force(
            name="Galera: final TLS setting is active", node=node_name, nodes=names, _if=[is_here, last_join.all_have_joined]
        )

    if not encrypted:
        node.removed(name="Galera: unused TLS keys removed", paths=(KEYS, AUTHORITIES))

    galera.whole(name="Galera: all nodes in one cluster", nodes=names, _if=last_join.all_have_joined)
