"""Facts about a node's MariaDB server, its data directory and its Galera membership."""

from shlex import join
from typing import ClassVar

from webha.galera import datadir
from webha.galera.flow_control import ROW_SEARCH_QUERY, SCHEMA_CHANGE_QUERY
from webha.galera.state import GaleraNodeState, parse_grants, parse_grastate, parse_status
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, NOT_FOUND_STATUSES, Probe
from webha.machine.state import parse_active_states
from webha.secrets.facts import build_read_certificates_command, parse_certificates
from webha_node.galera.grastate import parse_start_position as parse_position
from webha_node.galera.table_locks import LOCK_WAIT_QUERY
from webha_node.system import sql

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
    "sync_binlog wsrep_provider_options log_bin_trust_function_creators"
)
# If root cannot log in, query as the state transfer account. Its output follows MariaDB's error message for root.
_STATUS_SCRIPT = f"""
systemctl is-active -q mariadb || exit 0
ask="SHOW GLOBAL STATUS LIKE 'wsrep%'; SHOW GLOBAL VARIABLES WHERE Variable_name IN \
({", ".join(f"'{name}'" for name in _QUERIED_VARIABLES.split())}); \
{ROW_SEARCH_QUERY}; {LOCK_WAIT_QUERY}; {SCHEMA_CHANGE_QUERY}"
said=$({SQL_COMMAND} "$ask" 2>&1); code=$?
printf '%s\\n' "$said"
! printf '%s\\n' "$said" | grep -qE '{sql.LOGIN_DENIED_PATTERN}' || \
{{ timeout 10 {join(sql.build_mysql_user_command(connect_timeout=5))} -e "$ask"; code=$?; }}
exit $code"""
# List the directories outside the standard one in which mariadbd keeps data. A running server's working directory is
# its data directory, whatever its option files say by now. (Until the unit is active, its main process may be the shell
# of ExecStart=, which runs in /.) For the next start, use mariadbd's own reading of its option files, or grep them as a
# fallback, plus the options in its unit. The directories of InnoDB, Aria and the binary log are listed too, because a
# state transfer also empties them.
_FIND_DATA_LOCATIONS_SCRIPT = """
here=$(readlink -m {0})
say() { while read -r place; do case $place in /*) place=$(readlink -m "$place"); [ "$place" = "$here" ] || \
echo "$1 $place";; esac; done; }
! systemctl is-active -q mariadb.service || readlink /proc/$(systemctl show -p MainPID --value mariadb.service)/cwd \
| say data
if said=$(timeout 5 mariadbd --verbose --help 2>/dev/null); then
  value() { printf '%s\\n' "$said" | sed -n "s/^$1  *//p"; }
else
  value() { grep -rhsiE "^[[:space:]]*(loose[-_])?$1[[:space:]]*=" /etc/my.cnf /etc/mysql | sed \
's/^[^=]*=[[:space:]]*//; s/[[:space:]]*$//; s/"//g'; }
fi
value datadir | say data
for name in innodb[-_]data[-_]home[-_]dir innodb[-_]log[-_]group[-_]home[-_]dir innodb[-_]undo[-_]directory \
aria[-_]log[-_]dir[-_]path; do
  value "$name" | say other
done
value 'log[-_]bin' | sed -n 's#/[^/]*$##p' | say other
systemctl show -p ExecStart -p Environment mariadb.service | grep -oE -e \
'--(datadir|defaults-file|defaults-extra-file)=[^ ;]+' | sed 's/^/option /'
systemctl list-units --all --plain --no-legend 'mariadb@*' 'mysql@*' | sed 's/ .*//; s/^/instance /'
:
""".replace("{0}", datadir.DATADIR)
# The trailing slash makes find follow a symlink. The "test" database counts as MariaDB's own as long as it is empty.
_LIST_DATADIR_SCRIPT = """
[ -d {0} ] || { [ ! -L {0} ] || echo "l $(readlink {0})"; exit 0; }
mountpoint -q {0} || [ -L {0} ] || echo "d ."
list() { find -L {0}/ -mindepth 1 -maxdepth 1 ! -name test -printf '%y %f\\n'; }
# find fails if a file disappears while it runs, so try a second time.
list 2>/dev/null || list
[ ! -e {0}/test ] || [ -z "$(find -L {0}/test ! -path {0}/test ! -name db.opt -print -quit)" ] || echo "d test"
""".replace("{0}", datadir.DATADIR)


class Galera(Probe[GaleraNodeState]):
    """The state of MariaDB and Galera on a node, as a :class:`webha.galera.state.GaleraNodeState`.

    Requires root, for MariaDB's unix_socket login and to read the data directory.

    Example::

        host.get_fact(Galera)
        # GaleraNodeState(installed=True, unit="active", status={"wsrep_cluster_size": "3", ...}, ...)
    """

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
                "databases": _LIST_DATADIR_SCRIPT,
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

        If grastate.dat exists, it must be readable.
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
            grastate=parse_grastate(grastate) if grastate else None,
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

    Example::

        host.get_fact(AccountGrants, account="mysql")
        # {"RELOAD", "PROCESS", "LOCK TABLES", "BINLOG MONITOR"}
    """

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
