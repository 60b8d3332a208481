"""Operations that install and remove a node's firewall without locking the operator out."""

from collections.abc import Generator, Iterable

from pyinfra.api.command import FunctionCommand, PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.context import host

from webha.firewall import decisions
from webha.firewall.facts import Connections, FirewallState
from webha.firewall.state import NFT_TABLE, NFTABLES_DROP_IN, RULES_FILE, SSH_UNIT, UNIT, AllowRule
from webha.ground import render, shell
from webha.ground.manifest import MANAGED_HEADER, RUNTIME_DIR, UNIT_DIR
from webha.ground.ports import STORAGE_PORTS, Port
from webha.ground.scripts import load_script
from webha.machine.operations import Commands, File, build_write_command
from webha.run import concurrency, summary
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.system.files import is_blank
from webha_node.system.hints import TaskHint

ROLLBACK_SECONDS = 60  # the node restores the old rules by itself after this time
FIRST_EPHEMERAL_PORT = 32768  # start of Linux's range of ephemeral ports (ip_local_port_range)
CONNECT_TIMEOUT_SECONDS = 30  # for a new SSH connection through the new rules
_ROLLBACK_UNIT = "webha-firewall-undo"

_TRY_RULES_SCRIPT = load_script(
    "firewall/try_rules", WORK_DIR=RUNTIME_DIR, RULES_FILE=RULES_FILE, NFT_TABLE=NFT_TABLE, ROLLBACK_UNIT=_ROLLBACK_UNIT
)
_ROLLBACK_SCRIPT = (
    f"nft -f {RUNTIME_DIR}/firewall.before; systemctl -q stop {_ROLLBACK_UNIT}.timer 2>/dev/null || :; "
    f"rm -f {RUNTIME_DIR}/firewall.new {RUNTIME_DIR}/firewall.before"
)
# A connection made after the node has already rolled back proves nothing about the new rules.
_CONFIRM_RULES_SCRIPT = f"""
systemctl -q is-active {_ROLLBACK_UNIT}.timer || {{ echo "the node rolled back to the previous firewall rules before \
the new ones were confirmed: run this again" >&2; exit 1; }}
systemctl -q stop {_ROLLBACK_UNIT}.timer; rm -f {RUNTIME_DIR}/firewall.new {RUNTIME_DIR}/firewall.before
"""
_CLOSE_CONNECTION_SCRIPT = 'ss -K state established dst "$1" dport = :"$2" sport = :"$3" > /dev/null'
_REMOVE_FIREWALL_SCRIPT = f"""
for unit in {SSH_UNIT} {UNIT}; do systemctl -q disable --now $unit 2>/dev/null || :; rm -f {UNIT_DIR}/$unit; done
rm -f {NFTABLES_DROP_IN} {RULES_FILE}; systemctl daemon-reload
rmdir $(dirname {NFTABLES_DROP_IN}) 2>/dev/null || :
if command -v nft >/dev/null; then
  tables=$(nft list tables); ! printf '%s\\n' "$tables" | grep -qx 'table {NFT_TABLE}' || nft delete table {NFT_TABLE}
fi
"""


def _test_new_connection(state: State, host: Host, errors: list[str]) -> bool:
    """Open a new connection to the host, as this run did, and append any failure to ``errors``.

    Always return True, so that the operation continues and can roll the rules back.
    """
    try:
        with concurrency.limit_time(CONNECT_TIMEOUT_SECONDS):
            connector = type(host.connector)(state, host)
            connector.connect()
            succeeded, output = connector.run_shell_command(
                shell.build_command("true"), print_output=False, print_input=False
            )
            if not succeeded:
                errors.append(output.stderr or "no command runs there")
            client = getattr(connector, "client", None)
            if client is None:
                summary.add_final_note(
                    f"{host.name}: not connected by ssh from here, so the new rules were not tested for ssh"
                )
            else:
                client.close()
    except Exception as error:
        errors.append(str(error))
    return True


@operation()
def firewall_rules(
    openings: Iterable[AllowRule],
    vip: str,
    ssh_sources: Iterable[str],
    private_sources: Iterable[str] = (),
    *,
    site_uids: Iterable[int] = (),
    nodes: Iterable[str] = (),
    health_port: int | None = None,
) -> Generator[PyinfraCommand]:
    """Install nftables rules that block all incoming traffic except ``openings`` and SSH.

    The operation manages the table ``inet webha`` and its rules file, and touches no other table. It does nothing if
    the file is current and the kernel matches it, and fails if an unmanaged file is in its place.

    New rules are kept only if a new SSH connection succeeds through them. Otherwise the old rules are restored at once,
    or by the node itself after a minute. Established connections that the new rules forbid are closed. The run's
    summary lists local services that have become unreachable and other active firewalls. See nft(8) and the nftables
    wiki.

    + openings: the allow rules for everything except SSH
    + vip: the virtual IP address
    + ssh_sources: addresses and networks that may connect to sshd
    + private_sources: addresses that are accepted only on the interface that leads to them, so that a sender on another
      network cannot pose as one
    + site_uids: the users that may neither connect to Galera's and Gluster's ports, nor answer on them
    + nodes: the addresses at which those ports are
    + health_port: a further port on which those users may not answer
    """
    state = read_or_refuse(FirewallState)
    sources = list(ssh_sources)
    allow_rules = (*decisions.build_ssh_rules(state.ssh, sources), *openings)
    web_ports = sorted({rule.ports for rule in allow_rules if rule.at == vip})
    rules_file = File(
        RULES_FILE,
        render.render(
            "firewall/firewall.nft.j2",
            openings=allow_rules,
            vip=vip,
            web=web_ports,
            ephemeral=FIRST_EPHEMERAL_PORT,
            vip6=next((rule.at for rule in allow_rules if ":" in (rule.at or "")), None),
            private_sources=list(private_sources),
            site_uids=sorted(site_uids),
            nodes=list(nodes),
            storage_ports=STORAGE_PORTS,
            daemon_ports=sorted(filter(None, {*STORAGE_PORTS, health_port})),
        ),
    )
    if state.others:
        restricted_ports = ", ".join(f"{rule.protocol} {rule.ports}".rstrip() for rule in allow_rules if rule.sources)
        summary.add_final_note(
            f"{host.name}: {' and '.join(state.others)} filters there too, and pyinfra-webha leaves its rules alone: "
            f"make sure that it lets the nodes reach each other at {restricted_ports}"
        )
    if state.rules == rules_file.content and state.in_force:
        host.noop("the rules are active")
        return
    if state.rules is not None and not is_blank(state.rules.strip()) and MANAGED_HEADER not in state.rules:
        raise shell.RefusedError(f"{RULES_FILE} exists, but was not written by pyinfra-webha: move it away first")
    rollback_source = "file" if state.in_force else "kernel" if state.loaded else "none"
    yield shell.build_script(_TRY_RULES_SCRIPT, str(ROLLBACK_SECONDS), rollback_source, stdin=str(rules_file.content))
    errors: list[str] = []
    yield FunctionCommand(_test_new_connection, (errors,), {})
    if errors:
        yield shell.build_script(_ROLLBACK_SCRIPT)
        raise shell.RefusedError(
            f"the new firewall rules blocked new ssh connections ({errors[0]}), so the old ones were restored: "
            f"ssh_sources is {', '.join(sources)} and sshd's port there "
            f"{', '.join(map(str, state.ssh)) or 'unknown'}; ssh_sources must include this control machine's address, "
            "as the node sees it"
        )
    yield shell.build_script(_CONFIRM_RULES_SCRIPT)
    yield build_write_command(rules_file)
    connections = host.get_fact(Connections)
    if connections is None:
        summary.add_final_note(
            f"{host.name}: cannot tell which connections from before the new rules are still open: check ss -tn"
        )
    forbidden = decisions.find_forbidden_connections(connections or (), state, allow_rules)
    for connection in forbidden:
        yield shell.build_script(
            _CLOSE_CONNECTION_SCRIPT, connection.peer, str(connection.peer_port), str(connection.port)
        )
    if forbidden:
        listed = ", ".join(sorted({f"{connection.peer} at {connection.port}" for connection in forbidden}))
        summary.add_final_note(f"{host.name}: closed connections that the new rules forbid: {listed}")
    if blocked_listeners := decisions.describe_blocked_listeners(state, allow_rules):
        summary.add_final_note(
            f"{host.name}: {', '.join(blocked_listeners)} can now be reached from the machine itself only; "
            "firewall_open in group_data opens what others need"
        )


@operation()
def assert_web_ports_open(vip: str, ports: Iterable[Port]) -> Commands:
    """Fail if the node's firewall rules block a public port at the virtual IP.

    A node without a rules file passes.

    + vip: the virtual IP address
    + ports: the stack's ports; only those that are open to any source are checked
    """
    state = read_or_refuse(FirewallState)
    if problem := decisions.describe_blocked_web_ports(state, vip, ports):
        yield shell.build_refusal(f"{problem}: run {TaskHint('firewall')} with the same settings first")
    else:
        host.noop(f"visitors may reach {vip}")


@operation()
def remove_firewall() -> Commands:
    """Remove the managed nftables table, its systemd units and its rules file."""
    state = read_or_refuse(FirewallState)
    if state.rules is None and not state.loaded and not state.unit:
        host.noop("no rules of pyinfra-webha are loaded")
    else:
        yield shell.build_script(_REMOVE_FIREWALL_SCRIPT)
