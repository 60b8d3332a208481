"""Facts about a node's MariaDB server, its data directory and its Galera membership."""

from shlex import join
from typing import ClassVar

from webha.galera import datadir
from webha.galera.flow_control import ROW_SEARCH_QUERY, SCHEMA_CHANGE_QUERY
from webha.galera.state import GaleraNodeState, parse_grants, parse_grastate, parse_status
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, NOT_FOUND_STATUSES, Probe
from webha.ground.scripts import load_script
from webha.machine.state import parse_active_states
from webha.secrets.facts import build_read_certificates_command, parse_certificates
from webha_node.galera.grastate import parse_start_position as parse_position
from webha_node.galera.table_locks import LOCK_WAIT_QUERY
from webha_node.system import sql
from webha_node.system.files import is_blank

GALERA_CONF_PATH = "/etc/mysql/mariadb.conf.d/99-webha-galera.cnf"
SITE_CONF_PATH = "/etc/mysql/mariadb.conf.d/98-webha-site.cnf"  # settings that need no restart
RUNNING_CONF_DIGEST_PATH = "/run/webha/galera.sha256"
TLS_KEY_PAIR_PATH = "/etc/mysql/webha-node.pem"  # the node's key and certificate
TLS_CA_PATH = "/etc/mysql/webha-ca.pem"  # the CAs that other nodes' certificates must be signed by
LOADED_KEYS_DIGEST_PATH = "/run/webha/galera-keys.sha256"  # digest of both files as the running mariadbd last read them
KEEPER_MESSAGE_PATH = "/run/webha/galera-keeper.said"
PURGED_MARKER_PATH = "/var/lib/webha/mariadb"  # a reset records here that the MariaDB it purged was managed
SQL_COMMAND = f"timeout 10 {join(sql.build_client_command(connect_timeout=5))} -e"  # append a quoted SQL statement
SQL_STDIN_COMMAND = f"timeout 60 {join(sql.build_client_command())}"  # reads SQL statements from standard input
_QUERIED_VARIABLES = (
    "wsrep_cluster_name wsrep_cluster_address wsrep_on wsrep_OSU_method innodb_flush_log_at_trx_commit log_bin "
    "sync_binlog wsrep_provider_options log_bin_trust_function_creators slow_query_log"
)
_STATUS_SCRIPT = load_script(
    "galera/query_status",
    ROOT_CLIENT=SQL_COMMAND,
    FALLBACK_CLIENT=f"timeout 10 {join(sql.build_mysql_user_command(connect_timeout=5))}",
    LOGIN_DENIED_PATTERN=sql.LOGIN_DENIED_PATTERN,
    QUERY=(
        "SHOW GLOBAL STATUS LIKE 'wsrep%'; SHOW GLOBAL VARIABLES WHERE Variable_name IN "
        f"({', '.join(map(repr, _QUERIED_VARIABLES.split()))}); "
        f"{ROW_SEARCH_QUERY}; {LOCK_WAIT_QUERY}; {SCHEMA_CHANGE_QUERY}"
    ),
)
_FIND_DATA_LOCATIONS_SCRIPT = load_script("galera/find_data_locations", DATADIR=datadir.DATADIR)


class Galera(Probe[GaleraNodeState]):
    """The state of MariaDB and Galera on a node, as a :class:`webha.galera.state.GaleraNodeState`.

    Requires root, for MariaDB's unix_socket login and to read the data directory.

    Example::

        host.get_fact(Galera)
        # GaleraNodeState(installed=True, unit="active", status={"wsrep_cluster_size": "3", ...}, ...)
    """

    unreadable = "cannot read the state of the database: run 'systemctl status mariadb' there"
    statuses: ClassVar = {"installed": NOT_FOUND_STATUSES, "status": ANY_EXIT_STATUS, "keeper": ANY_EXIT_STATUS}

    def command(self) -> str:
        return probe.build_script(
            {
                "installed": "command -v mariadbd",
                "unit": "systemctl show -p ActiveState --value mariadb.service",
                "status": _STATUS_SCRIPT,
                "grastate": "[ ! -e /var/lib/mysql/grastate.dat ] || cat /var/lib/mysql/grastate.dat",
                "position": (
                    "systemctl is-active -q mariadb || { tr '\\0' '\\n' < /proc/$(systemctl show -p MainPID --value "
                    "mariadb.service)/cmdline; "
                    "systemctl show-environment; } 2>/dev/null | grep -im 1 wsrep_start_position || true"
                ),
                "keeper": f"[ ! -e {KEEPER_MESSAGE_PATH} ] || cat {KEEPER_MESSAGE_PATH}",
                "databases": load_script("galera/list_datadir", DATADIR=datadir.DATADIR),
                "made": (
                    f"grep -ls '^comment={datadir.MANAGED_DATABASE_COMMENT}' {datadir.DATADIR}/*/db.opt | xargs -r -n "
                    "1 dirname | xargs -r -n 1 basename"
                ),
                "places": _FIND_DATA_LOCATIONS_SCRIPT,
                "purged": f"[ ! -e {PURGED_MARKER_PATH} ] || echo yes",
                "configured": f"[ ! -e {GALERA_CONF_PATH} ] || sha256sum < {GALERA_CONF_PATH}",
                "running": f"[ ! -e {RUNNING_CONF_DIGEST_PATH} ] || cat {RUNNING_CONF_DIGEST_PATH}",
                "keys": f"[ ! -e {TLS_KEY_PAIR_PATH} ] || cat {TLS_KEY_PAIR_PATH} {TLS_CA_PATH} | sha256sum",
                "certificates": build_read_certificates_command(TLS_KEY_PAIR_PATH),
                "authorities": build_read_certificates_command(TLS_CA_PATH),
                "keys taken": f"[ ! -e {LOADED_KEYS_DIGEST_PATH} ] || cat {LOADED_KEYS_DIGEST_PATH}",
            }
        )

    def answer(self, answers: probe.Answers) -> GaleraNodeState:
        """Build the node's state from the probe output; ``status`` is empty if mariadbd does not answer.

        If grastate.dat exists, it must be readable or blank.
        """
        status = parse_status(answers["status"].text) if answers["status"].ok else {}
        grastate = answers["grastate"].text
        contents = datadir.parse_datadir_listing(answers["databases"].text)
        locations = [line.partition(" ") for line in dict.fromkeys(answers["places"].lines)]
        keeper_message = answers["keeper"].text.strip() if "keeper" in answers and answers["keeper"].ok else ""
        return GaleraNodeState(
            installed=answers["installed"].ok,
            unit=parse_active_states(answers["unit"])[0],
            status=status,
            shut_out=sql.find_login_error(answers["status"].text),
            grastate=None if is_blank(grastate) else parse_grastate(grastate),
            here=contents.here,
            databases=contents.databases,
            made=tuple(answers["made"].lines),
            strangers=contents.strangers,
            joining=contents.joining,
            elsewhere=tuple(location for kind, _, location in locations if kind in ("data", "option")),
            scattered=tuple(location for kind, _, location in locations if kind == "other"),
            instances=tuple(location for kind, _, location in locations if kind == "instance"),
            purged=answers["purged"].text.strip() == "yes",
            configured=probe.get_first_word(answers["configured"]),
            running=probe.get_first_word(answers["running"]),
            keys=probe.get_first_word(answers["keys"]),
            keys_taken=probe.get_first_word(answers["keys taken"]),
            certificates=parse_certificates(answers["certificates"]),
            authorities=parse_certificates(answers["authorities"]),
            recovered=parse_position(answers["position"].text) if "position" in answers else None,
            keeper=keeper_message or None,
        )


class AccountGrants(Probe[set[str]]):
    """The privileges of a local MariaDB account, in upper case; empty if the account does not exist.

    + account: user name of the account at localhost
    """

    unreadable = "cannot read an account's grants from MariaDB: run 'journalctl -u mariadb' there"
    statuses: ClassVar = {"grants": ANY_EXIT_STATUS}

    def command(self, account: str) -> str:
        return probe.build_script({"grants": f"{SQL_COMMAND} \"SHOW GRANTS FOR '{account}'@localhost\""})

    def answer(self, answers: probe.Answers) -> set[str]:
        """Parse the output of SHOW GRANTS; error 1141 means "no such account" in every server language."""
        grants = answers["grants"]
        if grants.ok:
            return set(parse_grants(grants.text))
        if any(line.startswith("ERROR 1141 ") for line in grants.lines):
            return set()
        raise probe.ProbeError(grants.text or "mariadbd does not answer")
