"""§2.1 Galera: one MariaDB cluster of all nodes, bootstrapped once, joined one by one."""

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
    names = [one.name for one in nodes]
    this = context.this(nodes)
    encrypted = data.galera_tls
    known = context.or_stop(keys.node, this, data.cluster_name) if encrypted else None

    refuse_mixed()

    if not context.changes_nodes():
        survey.preflight(lambda peers: other_nodes(peers, nodes), Cluster())

    survey.preflight(
        lambda members: (
            decisions.foreign_data(
                members,
                data.drupal_db,
                called=data.galera_cluster_name,
                addresses=None if context.changes_nodes() else {one.name: one.address for one in nodes},
            )
            + (of_another_authority(authorities(members), known.accepted) if known else [])
        ),
        Galera(),
    )

    if data.mariadb_repository:
        repository(name="Galera: MariaDB's apt repository", **packages.mariadb_repository(data, context.codename()))

    node.packages(name="Galera: packages", names=packages.of_layers(data)["galera"])

    if known:
        node.placed(
            name="Galera: TLS key and trusted authorities",
            files=[
                node.File(KEYS, f"# {HEADER} (tasks/galera.py)\n{known.pair}", mode="640", owner="root:mysql"),
                node.File(AUTHORITIES, f"# {HEADER} (tasks/galera.py)\n{known.trusted}"),
            ],
        )

        galera.keys_in_force(name="Galera: current TLS keys are active")

    wished = context.or_stop(encryption.without_own, context.timers().wsrep_provider_options)

    sizes = read_sizes(data, CONFIGURATION)

    between, configuration = (
        node.File(
            CONFIGURATION,
            render(
                "galera/galera.cnf.j2",
                node=this,
                nodes=nodes,
                cluster_name=data.galera_cluster_name,
                bind_address=data.galera_bind_address or f"127.0.0.1,{this.address}",
                sst_method=data.wsrep_sst_method,
                applier_threads=data.wsrep_slave_threads,
                binlog=BASE,
                binlog_days=data.galera_binlog_days if data.galera_binlog else 0,
                sizes=sizes,
                provider_options=encryption.options(mode, KEYS, AUTHORITIES, wished),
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

    galera.configured(name="Galera: configuration", between=between, wished=configuration, nodes=names, tls=encrypted)

    node.unit(name="Galera: MariaDB enabled at boot", unit="mariadb.service", running=None)

    galera.settled(name="Galera: wait for a pending start or stop")

    galera.bootstrapped(name="Galera: a primary component exists", nodes=names, _if=context.on_first)

    galera.account(name="Galera: state transfer account", **TRANSFER_ACCOUNT, _if=context.on_first)

    for one, is_here in context.one_by_one(names):
        galera.member(
            name="Galera: nodes join one by one",
            node=one,
            nodes=names,
            vip=data.vip,
            wait=not last_join.site_waits(),
            _if=[is_here, last_join.all_have_joined],
        )

    for one, is_here in context.one_by_one(names):
        galera.configuration_in_force(
            name="Galera: current configuration is active",
            node=one,
            nodes=names,
            _if=[is_here, last_join.all_have_joined],
        )

    node.placed(name="Galera: configuration with final TLS setting", files=[configuration])

    for one, is_here in context.one_by_one(names):
        galera.configuration_in_force(
            name="Galera: final TLS setting is active", node=one, nodes=names, _if=[is_here, last_join.all_have_joined]
        )

    if not encrypted:
        node.removed(name="Galera: unused TLS keys removed", paths=(KEYS, AUTHORITIES))

    galera.whole(name="Galera: all nodes in one cluster", nodes=names, _if=last_join.all_have_joined)
