"""Facts about a node's MariaDB server, its data directory and its Galera membership."""

from shlex import join
from typing import ClassVar

from webha.galera import datadir
from webha.galera.flow import SEARCHED
from webha.galera.state import Member, parse_grants, parse_grastate, parse_status
from webha.ground import probe
from webha.ground.fact import ABSENT, ANY, Probe
from webha.machine.state import active_states
from webha.secrets.facts import certificates_of, parse_certificates
from webha_node import sql
from webha_node.grastate import position as parse_position

CONFIGURATION = "/etc/mysql/mariadb.conf.d/99-webha-galera.cnf"
STARTED_WITH = "/run/webha/galera.sha256"
KEYS = "/etc/mysql/webha-node.pem"  # the node's key and certificate
AUTHORITIES = "/etc/mysql/webha-ca.pem"  # the CAs that other nodes' certificates must be signed by
KEYS_TAKEN = "/run/webha/galera-keys.sha256"  # digest of both files as the running mariadbd last read them
SAID = "/run/webha/galera-keeper.said"
PURGED = "/var/lib/webha/mariadb"  # a reset records here that the MariaDB it purged was managed
SQL = f"timeout 10 {join(sql.client(patience=5))} -e"  # append a quoted SQL statement
STATEMENTS = f"timeout 60 {join(sql.client())}"  # reads SQL statements from standard input
_VARIABLES = "wsrep_cluster_name wsrep_cluster_address wsrep_on wsrep_OSU_method innodb_flush_log_at_trx_commit log_bin sync_binlog wsrep_provider_options"
# If root cannot log in, query as the state transfer account. Its output follows MariaDB's error message for root.
_STATUS = f"""
systemctl is-active -q mariadb || exit 0
ask="SHOW GLOBAL STATUS LIKE 'wsrep%'; SHOW GLOBAL VARIABLES WHERE Variable_name IN ({", ".join(f"'{name}'" for name in _VARIABLES.split())}); {SEARCHED}"
said=$({SQL} "$ask" 2>&1); code=$?
printf '%s\\n' "$said"
! printf '%s\\n' "$said" | grep -qE '{sql.SHUT_OUT}' || {{ timeout 10 {join(sql.as_mysql(patience=5))} -e "$ask"; code=$?; }}
exit $code"""
# List the directories outside the standard one in which mariadbd keeps data. A running server's working directory is
# its data directory, whatever its option files say by now. (Until the unit is active, its main process may be the shell
# of ExecStart=, which runs in /.) For the next start, use mariadbd's own reading of its option files, or grep them as a
# fallback, plus the options in its unit. The directories of InnoDB, Aria and the binary log are listed too, because a
# state transfer also empties them.
_PLACES = """
here=$(readlink -m {0})
say() { while read -r place; do case $place in /*) place=$(readlink -m "$place"); [ "$place" = "$here" ] || echo "$1 $place";; esac; done; }
! systemctl is-active -q mariadb.service || readlink /proc/$(systemctl show -p MainPID --value mariadb.service)/cwd | say data
if said=$(timeout 5 mariadbd --verbose --help 2>/dev/null); then
  value() { printf '%s\\n' "$said" | sed -n "s/^$1  *//p"; }
else
  value() { grep -rhsiE "^[[:space:]]*(loose[-_])?$1[[:space:]]*=" /etc/my.cnf /etc/mysql | sed 's/^[^=]*=[[:space:]]*//; s/[[:space:]]*$//; s/"//g'; }
fi
value datadir | say data
for name in innodb[-_]data[-_]home[-_]dir innodb[-_]log[-_]group[-_]home[-_]dir innodb[-_]undo[-_]directory aria[-_]log[-_]dir[-_]path; do
  value "$name" | say other
done
value 'log[-_]bin' | sed -n 's#/[^/]*$##p' | say other
systemctl show -p ExecStart -p Environment mariadb.service | grep -oE -e '--(datadir|defaults-file|defaults-extra-file)=[^ ;]+' | sed 's/^/option /'
systemctl list-units --all --plain --no-legend 'mariadb@*' 'mysql@*' | sed 's/ .*//; s/^/instance /'
:
""".replace("{0}", datadir.PLACE)
# The trailing slash makes find follow a symlink. The "test" database counts as MariaDB's own as long as it is empty.
_LISTED = """
[ -d {0} ] || { [ ! -L {0} ] || echo "l $(readlink {0})"; exit 0; }
mountpoint -q {0} || [ -L {0} ] || echo "d ."
list() { find -L {0}/ -mindepth 1 -maxdepth 1 ! -name test -printf '%y %f\\n'; }
list 2>/dev/null || list # a file that goes away meanwhile is not there the second time
[ ! -e {0}/test ] || [ -z "$(find -L {0}/test ! -path {0}/test ! -name db.opt -print -quit)" ] || echo "d test"
""".replace("{0}", datadir.PLACE)


class Galera(Probe[Member]):
    """The state of MariaDB and Galera on a node, as a :class:`webha.galera.state.Member`.

    Requires root, for MariaDB's unix_socket login and to read the data directory.

    Example::

        host.get_fact(Galera)
        # GaleraNodeState(installed=True, unit="active", status={"wsrep_cluster_size": "3", ...}, ...)
    """

    statuses: ClassVar = {"installed": ABSENT, "status": ANY, "keeper": ANY}

    def command(self) -> str:
        return probe.script(
            {
                "installed": "command -v mariadbd",
                "unit": "systemctl show -p ActiveState --value mariadb.service",
                "status": _STATUS,
                "grastate": "[ ! -e /var/lib/mysql/grastate.dat ] || cat /var/lib/mysql/grastate.dat",
                "position": "systemctl is-active -q mariadb || { tr '\\0' '\\n' < /proc/$(systemctl show -p MainPID --value mariadb.service)/cmdline; "
                "systemctl show-environment; } 2>/dev/null | grep -im 1 wsrep_start_position || true",
                "keeper": f"[ ! -e {SAID} ] || cat {SAID}",
                "databases": _LISTED,
                "made": f"grep -ls '^comment={datadir.MARK}' {datadir.PLACE}/*/db.opt | xargs -r -n 1 dirname | xargs -r -n 1 basename",
                "places": _PLACES,
                "purged": f"[ ! -e {PURGED} ] || echo yes",
                "configured": f"[ ! -e {CONFIGURATION} ] || sha256sum < {CONFIGURATION}",
                "running": f"[ ! -e {STARTED_WITH} ] || cat {STARTED_WITH}",
                "keys": f"[ ! -e {KEYS} ] || cat {KEYS} {AUTHORITIES} | sha256sum",
                "certificates": certificates_of(KEYS),
                "authorities": certificates_of(AUTHORITIES),
                "keys taken": f"[ ! -e {KEYS_TAKEN} ] || cat {KEYS_TAKEN}",
            }
        )

    def answer(self, answers: probe.Answers) -> Member:
        """Build the node's state from the probe output; ``status`` is empty if mariadbd does not answer.

        If grastate.dat exists, it must be readable.
        """
        status = parse_status(answers["status"].text) if answers["status"].ok else {}
        grastate = answers["grastate"].text
        contents = datadir.parse(answers["databases"].text)
        locations = [line.partition(" ") for line in dict.fromkeys(answers["places"].lines)]
        keeper_message = answers["keeper"].text.strip() if "keeper" in answers and answers["keeper"].ok else ""
        return Member(
            installed=answers["installed"].ok,
            unit=active_states(answers["unit"])[0],
            status=status,
            shut_out=sql.shut_out(answers["status"].text),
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
            configured=probe.first_word(answers["configured"]),
            running=probe.first_word(answers["running"]),
            keys=probe.first_word(answers["keys"]),
            keys_taken=probe.first_word(answers["keys taken"]),
            certificates=parse_certificates(answers["certificates"]),
            authorities=parse_certificates(answers["authorities"]),
            recovered=parse_position(answers["position"].text) if "position" in answers else None,
            keeper=keeper_message or None,
        )


class Account(Probe[set[str]]):
    """The privileges of a local MariaDB account, in upper case; empty if the account does not exist.

    + account: user name of the account at localhost

    Example::

        host.get_fact(AccountGrants, account="mysql")
        # {"RELOAD", "PROCESS", "LOCK TABLES", "BINLOG MONITOR"}
    """

    statuses: ClassVar = {"grants": ANY}

    def command(self, account: str) -> str:
        return probe.script({"grants": f"{SQL} \"SHOW GRANTS FOR '{account}'@localhost\""})

    def answer(self, answers: probe.Answers) -> set[str]:
        """Parse the output of SHOW GRANTS; error 1141 means "no such account" in every server language."""
        grants = answers["grants"]
        if grants.ok:
            return set(parse_grants(grants.text))
        if any(line.startswith("ERROR 1141 ") for line in grants.lines):
            return set()
        raise probe.ProbeError(grants.text or "mariadbd does not answer")
