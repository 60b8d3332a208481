"""MariaDB's configuration files and systemd drop-in on a Galera node."""

from collections.abc import Mapping, Sequence

from webha.galera import datadir, encryption, facts, manifest
from webha.ground import render
from webha.ground.inventory import Node
from webha.machine.operations import File
from webha.machine.sizing import Sizes
from webha.settings.schema import Settings
from webha_node.backup.binlog import BINLOG_BASENAME
from webha_node.failover.role import PASSIVE_STATEMENT


def build_galera_file(
    mode: encryption.TlsMode,
    node: Node,
    nodes: Sequence[Node],
    data: Settings,
    *,
    sizes: Sizes,
    provider_options: Mapping[str, str],
) -> File:
    """Return Galera's configuration file for ``node``, with replication in the TLS mode ``mode``."""
    return File(
        facts.GALERA_CONF_PATH,
        render.render(
            "galera/galera.cnf.j2",
            node=node,
            nodes=nodes,
            cluster_name=data.galera_cluster_name,
            bind_address=data.galera_bind_address or f"127.0.0.1,{node.address}",
            sst_method=data.wsrep_sst_method,
            applier_threads=data.wsrep_slave_threads,
            binlog=BINLOG_BASENAME,
            binlog_days=data.galera_binlog_days if data.galera_binlog else 0,
            sizes=sizes,
            passive_statement=PASSIVE_STATEMENT,
            provider_options=encryption.build_provider_options(
                mode, facts.TLS_KEY_PAIR_PATH, facts.TLS_CA_PATH, provider_options
            ),
            encryption=mode,
            keys=facts.TLS_KEY_PAIR_PATH,
            authorities=facts.TLS_CA_PATH,
        ),
    )


def build_service_files() -> list[File]:
    """Return the file with the settings that need no restart, and the drop-in for mariadb.service."""
    return [
        File(facts.SITE_CONF_PATH, render.render("galera/site.cnf.j2", slow_log=manifest.SLOW_LOG_VARIABLES)),
        File(
            manifest.MARIADB_DROP_IN,
            render.render(
                "galera/mariadb.service.conf.j2",
                configuration=facts.GALERA_CONF_PATH,
                started_with=facts.RUNNING_CONF_DIGEST_PATH,
                data=datadir.DATADIR,
                keys=facts.TLS_KEY_PAIR_PATH,
                authorities=facts.TLS_CA_PATH,
                keys_taken=facts.LOADED_KEYS_DIGEST_PATH,
                start_alone=manifest.GALERA_OVERRIDE_PATH,
            ),
        ),
    ]
