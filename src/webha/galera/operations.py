"""Operations that bootstrap a Galera cluster and join nodes one by one (§2.1.3 of the how-to)."""

from collections.abc import Iterable

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.galera import encryption
from webha.galera.datadir import DATADIR
from webha.galera.decisions import (
    choose_sst_donors,
    decide_bootstrap,
    decide_join,
    decide_restart,
    describe_root_lockout,
    find_cluster_problems,
)
from webha.galera.durability import find_durability_problems
from webha.galera.facts import (
    LOADED_KEYS_DIGEST_PATH,
    SQL_COMMAND,
    SQL_STDIN_COMMAND,
    TLS_CA_PATH,
    TLS_KEY_PAIR_PATH,
    AccountGrants,
    Galera,
)
from webha.galera.manifest import SLOW_LOG_VARIABLES
from webha.ground import shell
from webha.ground.manifest import build_program_command
from webha.ground.problem import list_messages
from webha.ground.scripts import load_script
from webha.machine.facts import Files, Packages
from webha.machine.operations import Commands, File, managed_files, packages
from webha.run import summary
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import get_fact_from_hosts, needs_action
from webha.vip.facts import VipDevices
from webha_node.protocol import DrainAddress
from webha_node.system.hints import TaskHint
from webha_node.upkeep.packages import GALERA_SCRIPT, GALERA_SCRIPTS_PACKAGE

_DIAGNOSTICS_COMMAND = (
    f"{SQL_COMMAND} \"SHOW GLOBAL STATUS LIKE 'wsrep_%st%'\" 2>&1 | grep -E "
    "'cluster_status|cluster_size|local_state_comment'; systemctl --no-pager -n 0 status mariadb; "
    "journalctl -u mariadb -n 15 --no-pager -o cat"
)


def build_synced_condition(size: int) -> str:
    """Return a shell condition: this node is Synced in a primary component of at least ``size`` nodes."""
    return (
        f"s=$({SQL_COMMAND} \"SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_status', "
        "'wsrep_local_state_comment', 'wsrep_ready', 'wsrep_connected', 'wsrep_cluster_size')\" 2>/dev/null) && "
        "for want in Primary Synced; do printf '%s\\n' \"$s\" | cut -f2 | grep -qx $want || exit 1; done; "
        '[ "$(printf \'%s\\n\' "$s" | cut -f2 | grep -cx ON)" = 2 ] && '
        f'[ "$(printf \'%s\\n\' "$s" | grep wsrep_cluster_size | cut -f2)" -ge {size} ]'
    )


def build_synced_wait_command(size: int, seconds: int) -> StringCommand:
    return shell.build_wait_command(
        f"( {build_synced_condition(size)} )",
        seconds,
        f"this node to be Synced in a primary component of {size} or more",
        _DIAGNOSTICS_COMMAND,
    )


def _build_set_provider_option_command(option: str, value: str) -> str:
    """Return the shell command that sets a provider option on a running Galera node.

    From MariaDB 11 on, each option is a server variable of its own and durations are plain numbers. The command tries
    that form first.
    """
    variable, plain_value = option.replace(".", "_"), value.removeprefix("PT").removesuffix("S")
    return (
        f"{SQL_COMMAND} 'SET GLOBAL wsrep_provider_{variable}={plain_value}' 2>/dev/null || "
        f"{SQL_COMMAND} \"SET GLOBAL wsrep_provider_options='{option}={value}'\""
    )


@operation()
def cluster_scripts() -> Commands:
    """Install the package mariadb-server-galera if the installed MariaDB lacks Galera's scripts, as 12.3 does.

    The version that the repository offers does not count, because the package would upgrade a running older server.
    """
    failure = "cannot read which parts of MariaDB are installed: run 'dpkg --audit' there"
    installed = read_or_refuse(Packages, failure, names=("mariadb-server",)).installed
    script = read_or_refuse(Files, paths=(str(GALERA_SCRIPT),))[str(GALERA_SCRIPT)]
    if "mariadb-server" in installed and not script.exists:
        yield from packages._inner(names=GALERA_SCRIPTS_PACKAGE)
    else:
        host.noop(f"{GALERA_SCRIPTS_PACKAGE} is not needed, or is installed")


@operation()
def configuration_file(between: File, wished: File, nodes: Iterable[str], *, tls: bool) -> Commands:
    """Manage Galera's configuration file, using a transitional version while TLS is being switched.

    A running cluster switches to TLS, or back, in two rounds (:mod:`webha.galera.encryption`), and this operation is
    the first. Otherwise it behaves like :func:`webha.machine.operations.managed_files`.

    + between: transitional file that accepts both plain and TLS connections, written while a running member accepts
      only the opposite of ``tls``
    + wished: final configuration file
    + nodes: names of all nodes in the cluster
    + tls: whether replication should use TLS in the end

    Example::

        configuration_file(
            between=File("/etc/mysql/mariadb.conf.d/99-webha-galera.cnf", transitional_text),
            wished=File("/etc/mysql/mariadb.conf.d/99-webha-galera.cnf", final_text),
            nodes=["web1", "web2", "web3"],
            tls=True,
        )
    """
    members = get_fact_from_hosts(Galera, nodes)
    mode = encryption.choose_next_tls_mode(members, encrypted=tls)
    unresponsive = [
        name for name, state in members.items() if state is not None and state.is_running and state.tls_mode is None
    ]
    if (
        unresponsive
        and mode == ("on" if tls else "off")
        and any(state and state.tls_mode not in (None, mode) for state in members.values())
    ):
        raise shell.RefusedError(
            f"cannot tell whether MariaDB on {', '.join(unresponsive)} uses TLS between the members, and the others "
            "differ in that: run this again when it answers"
        )
    if mode == "either" and (member := members[host.name]) is not None and member.tls_mode not in (None, mode):
        yield shell.build_script(
            "; ".join(
                _build_set_provider_option_command(name, value) for name, value in encryption.RELAXED_TIMEOUTS.items()
            )
        )
    yield from managed_files._inner(files=[between if mode == "either" else wished])


@operation()
def reload_tls_keys() -> Commands:
    """Make a running mariadbd reload its TLS key and CAs from disk, without dropping connections.

    This covers both replication and client connections. The operation compares the files with the recorded digest of
    what mariadbd last read. It does nothing if mariadbd is stopped or does not use TLS, because the next start reads
    the files.
    """
    member = read_or_refuse(Galera)
    if member.keys is None or member.keys == member.keys_taken or member.tls_mode in (None, "off"):
        host.noop("mariadbd has read the keys on disk, or will when it starts")
    else:
        yield shell.build_script(
            f"{_build_set_provider_option_command('socket.ssl_reload', '1')}; {SQL_COMMAND} 'FLUSH SSL'; "
            f"cat {TLS_KEY_PAIR_PATH} {TLS_CA_PATH} | sha256sum > {LOADED_KEYS_DIGEST_PATH}"
        )


@operation()
def wait_for_start_or_stop(seconds: int = 1800) -> Commands:
    """Wait until mariadbd has finished starting or stopping, as begun by an earlier run for example.

    Does nothing if the unit is in a stable state. On a timeout it fails with the unit's last log lines.

    + seconds: how long to wait
    """
    member = read_or_refuse(Galera)
    if member.unit in ("activating", "deactivating"):
        yield shell.build_wait_command(
            "case $(systemctl show -p ActiveState --value mariadb) in activating|deactivating) false;; esac",
            seconds,
            "mariadbd to finish starting or stopping",
            _DIAGNOSTICS_COMMAND,
        )
    else:
        host.noop(f"mariadbd is {member.unit}")


@operation()
def bootstrap_cluster(nodes: Iterable[str], seconds: int = 120) -> Commands:
    """Bootstrap a new Galera cluster if no primary component exists.

    Run it on the first node only. It runs ``galera_new_cluster`` only if
    :func:`webha.galera.decisions.decide_bootstrap` finds that every node answered and none was ever a member. It does
    nothing if a node is already primary. In every other case it fails and says what to do.

    + nodes: names of all nodes in the cluster
    + seconds: how long to wait for the node to become Synced

    Example::

        bootstrap_cluster(nodes=["web1", "web2", "web3"])
    """
    verdict = decide_bootstrap(get_fact_from_hosts(Galera, nodes))
    if needs_action(verdict):
        yield shell.build_script("systemctl reset-failed mariadb.service || :; galera_new_cluster")
        yield build_synced_wait_command(1, seconds)


@operation()
def account(account_name: str, grants: str) -> Commands:
    """Manage a local MariaDB account that logs in through unix_socket, without a password.

    Does nothing if SHOW GRANTS already lists the privileges. Fails if the node is not Synced, because the statement
    would not be replicated.

    + account_name: name of the account, which is also the name of the system user
    + grants: comma-separated global privileges

    Example::

        account(account_name="mysql", grants="RELOAD, PROCESS, LOCK TABLES, BINLOG MONITOR")
    """
    member = host.get_fact(Galera)
    if message := describe_root_lockout("this node", member):
        raise shell.RefusedError(message)
    if member is None or not member.is_synced:
        raise shell.RefusedError(
            f"account {account_name}: this node is not a Synced member of Galera, so the account cannot be set up; "
            f"run {TaskHint('galera')} first"
        )
    current_grants = read_or_refuse(AccountGrants, account=account_name)
    # Every account has USAGE, but SHOW GRANTS does not always list it.
    desired_grants = {grant.strip().upper() for grant in grants.split(",")} - {"USAGE"}
    if current_grants and (desired_grants <= current_grants or "ALL PRIVILEGES" in current_grants):
        host.noop(f"account {account_name} has its grants")
        return
    statements = (
        "CREATE USER IF NOT EXISTS '$1'@localhost IDENTIFIED VIA unix_socket; GRANT $2 ON *.* TO '$1'@localhost"
    )
    yield shell.build_script(f'{SQL_COMMAND} "{statements}"', account_name, grants)


@operation()
def join_cluster(
    node: str,
    nodes: Iterable[str],
    seconds: int = 1800,
    vip: str | None = None,
) -> Commands:
    """Start a stopped node so that it joins the cluster, and wait until it is Synced.

    Run it on one node at a time. It does nothing if the node is already Synced, and fails if
    :func:`webha.galera.decisions.decide_join` refuses the join. If possible, the donor is a node without the virtual
    IP, because a donor's visitors would have to wait.

    + node: name of the node that joins, which is the current host
    + nodes: names of all nodes in the cluster
    + seconds: how long to wait for the node to become Synced
    + vip: the virtual IP, whose node is avoided as a donor

    Example::

        join_cluster(node="web2", nodes=["web1", "web2", "web3"], vip="192.0.2.10")
    """
    members = get_fact_from_hosts(Galera, nodes)
    if not needs_action(decide_join(node, members)):
        return
    vip_devices = get_fact_from_hosts(VipDevices, nodes, vip=vip) if vip else {}
    yield shell.build_script(
        load_script("galera/join", DATADIR=DATADIR),
        choose_sst_donors(node, members, [name for name, devices in vip_devices.items() if devices]),
    )
    yield build_synced_wait_command(2, seconds)


@operation()
def wait_for_join(nodes: Iterable[str]) -> Commands:
    """Wait until this node has joined the cluster, and start it again if its start has failed.

    + nodes: names of all nodes in the cluster
    """
    yield from wait_for_start_or_stop._inner()
    yield from join_cluster._inner(host.name, nodes)


@operation()
def activate_configuration(
    node: str, nodes: Iterable[str], seconds: int = 1800, *, is_active: bool = False
) -> Commands:
    """Restart mariadbd if it was started with a configuration other than the one on disk.

    Run it on one node at a time. The decision depends on what is running, not on what this run changed, so the next run
    completes an interrupted one. The operation waits until the node is Synced in the full cluster. It refuses to
    restart while another node is not Synced.

    + node: name of the node to restart, which is the current host
    + nodes: names of all nodes in the cluster
    + seconds: how long to wait for the node to become Synced
    + is_active: whether the node serves the site; the virtual IP then first moves away between two requests

    Example::

        activate_configuration(node="web2", nodes=["web1", "web2", "web3"])
    """
    members = get_fact_from_hosts(Galera, nodes)
    if needs_action(decide_restart(node, members)):
        if is_active:  # if no other node takes over, this deploy may be the one that repairs the cluster
            yield shell.build_script(f"{build_program_command('upkeep')} || :", stdin=DrainAddress().encode())
        yield shell.build_command("systemctl", "restart", "mariadb.service")
        yield build_synced_wait_command(len(members), seconds)


@operation()
def allow_triggers() -> Commands:
    """Let accounts without the SUPER privilege create triggers and functions in the running MariaDB.

    Galera's binary log otherwise causes error 1419. A file in /etc/mysql must keep the setting across restarts.
    """
    member = host.get_fact(Galera)
    if member is not None and member.status.get("log_bin_trust_function_creators") == "OFF":
        yield shell.build_script(SQL_STDIN_COMMAND, stdin="SET GLOBAL log_bin_trust_function_creators = ON;")
    else:
        host.noop("triggers are allowed, or will be when MariaDB starts")


@operation()
def slow_query_log() -> Commands:
    """Ensure that the running MariaDB logs slow queries. A file in /etc/mysql must keep that across restarts."""
    member = host.get_fact(Galera)
    status = member.status if member is not None else {}
    if status.get("slow_query_log") == "OFF":
        statements = "".join(f"SET GLOBAL {name} = {value}; " for name, value in SLOW_LOG_VARIABLES.items())
        yield shell.build_script(SQL_STDIN_COMMAND, stdin=statements)
    else:
        host.noop("slow queries are logged, or will be when MariaDB starts")


@operation()
def assert_synced(nodes: Iterable[str]) -> Commands:
    """Assert that all nodes are Synced members of one cluster, and fail with the problems if not.

    It never changes anything. Settings that can lose acknowledged writes are reported at the end of the run.

    + nodes: names of all nodes in the cluster

    Example::

        assert_synced(nodes=["web1", "web2", "web3"])
    """
    members = get_fact_from_hosts(Galera, nodes)
    for line in list_messages(find_durability_problems(members)):
        summary.add_final_note(line)
    problems = list_messages(find_cluster_problems(members))
    if problems:
        yield shell.build_refusal("; ".join(problems))
    else:
        host.noop("all nodes are Synced in one primary component")
