"""Operations that install and remove a node's firewall without locking the operator out."""

from collections.abc import Generator, Iterable

import gevent
from pyinfra.api.command import FunctionCommand, PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.context import host

from webha.firewall import decisions
from webha.firewall.facts import Connections, FirewallState
from webha.firewall.state import DROP_IN, RULES, SSH_UNIT, TABLE, UNIT, Opening
from webha.ground import render, shell
from webha.ground.manifest import HEADER, NOTES, UNITS
from webha.ground.ports import Port
from webha.machine.operations import Commands, File, place
from webha.run import ending
from webha.run.looks import operation, read_or_refuse

SECONDS = 60  # the node restores the old rules by itself after this time
EPHEMERAL = 32768  # start of Linux's range of ephemeral ports (ip_local_port_range)
PATIENCE = 30  # for a new SSH connection through the new rules
_UNDO = "webha-firewall-undo"

# The rollback rules are validated and the rollback timer is started before the new rules are loaded. nft's listing does
# not always reproduce the rules it came from, so the rollback uses the rules file if that matches the kernel.
_TRY = f"""
mkdir -p {NOTES}; umask 077; new={NOTES}/firewall.new before={NOTES}/firewall.before
cat > $new
nft -c -f $new || {{ echo "nft refuses these rules, nothing was changed" >&2; exit 1; }}
case $2 in
  file) cp {RULES} $before;;
  *) printf 'table {TABLE}\\ndelete table {TABLE}\\n' > $before; [ "$2" = none ] || nft -s -t list table {TABLE} >> $before;;
esac
nft -c -f $before || {{ echo "what filters here now cannot be brought back by nft, so nothing was changed: nft list table {TABLE}" >&2; exit 1; }}
systemctl -q stop {_UNDO}.timer 2>/dev/null || :; systemctl reset-failed {_UNDO}.service 2>/dev/null || :
systemd-run -q --collect --unit={_UNDO} --on-active="$1" --timer-property=AccuracySec=100ms nft -f $before
nft -f $new
"""
_BACK = f"nft -f {NOTES}/firewall.before; systemctl -q stop {_UNDO}.timer 2>/dev/null || :; rm -f {NOTES}/firewall.new {NOTES}/firewall.before"
# A connection made after the node has already rolled back proves nothing about the new rules.
_KEEP = f"""
systemctl -q is-active {_UNDO}.timer || {{ echo "the node took the former rules back before this run came in: run it again" >&2; exit 1; }}
systemctl -q stop {_UNDO}.timer; rm -f {NOTES}/firewall.new {NOTES}/firewall.before
"""
_END = 'ss -K state established dst "$1" dport = :"$2" sport = :"$3" > /dev/null'
_OPEN = f"""
for unit in {SSH_UNIT} {UNIT}; do systemctl -q disable --now $unit 2>/dev/null || :; rm -f {UNITS}/$unit; done
rm -f {DROP_IN} {RULES}; systemctl daemon-reload
rmdir $(dirname {DROP_IN}) 2>/dev/null || :
if command -v nft >/dev/null; then
  tables=$(nft list tables); ! printf '%s\\n' "$tables" | grep -qx 'table {TABLE}' || nft delete table {TABLE}
fi
"""


def _knock(state: State, host: Host, errors: list[str]) -> bool:
    """Open a new connection to the host, as this run did, and append any failure to ``errors``.

    Always return True, so that the operation continues and can roll the rules back.
    """
    try:
        with gevent.Timeout(PATIENCE, TimeoutError(f"not within {PATIENCE} s")):
            connector = type(host.connector)(state, host)
            connector.connect()
            succeeded, output = connector.run_shell_command(shell.run("true"), print_output=False, print_input=False)
            if not succeeded:
                errors.append(output.stderr or "no command runs there")
            client = getattr(connector, "client", None)
            if client is None:
                ending.say_at_end(
                    f"{host.name}: not connected by ssh from here, so the new rules were not tested for ssh"
                )
            else:
                client.close()
    except Exception as error:
        errors.append(str(error))
    return True


@operation()
def closed(openings: Iterable[Opening], vip: str, ssh_sources: Iterable[str]) -> Generator[PyinfraCommand, None, None]:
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

    Example::

        firewall_rules(
            openings=[AllowRule("Apache", "tcp", 80, 80, at="10.0.0.250")],
            vip="10.0.0.250",
            ssh_sources=["192.0.2.0/24"],
        )
    """
    state = read_or_refuse(FirewallState, "cannot read this node's firewall rules: nft list ruleset")
    sources = list(ssh_sources)
    allow_rules = (*decisions.ssh(state.ssh, sources), *openings)
    web_ports = sorted({rule.ports for rule in allow_rules if rule.at == vip})
    rules_file = File(
        RULES, render.render("firewall/firewall.nft.j2", openings=allow_rules, vip=vip, web=web_ports, ephemeral=EPHEMERAL)
    )
    if state.others:
        restricted_ports = ", ".join(f"{rule.protocol} {rule.ports}".rstrip() for rule in allow_rules if rule.sources)
        ending.say_at_end(
            f"{host.name}: {' and '.join(state.others)} filters there too, and pyinfra-webha leaves its rules alone: "
            f"make sure that it lets the nodes reach each other at {restricted_ports}"
        )
    if state.rules == rules_file.content and state.in_force:
        host.noop("the rules are active")
        return
    if state.rules is not None and HEADER not in state.rules:
        raise shell.RefusedError(f"{RULES} exists, but was not written by pyinfra-webha: move it away first")
    rollback_source = "file" if state.in_force else "kernel" if state.loaded else "none"
    yield shell.script(_TRY, str(SECONDS), rollback_source, stdin=str(rules_file.content))
    errors: list[str] = []
    yield FunctionCommand(_knock, (errors,), {})
    if errors:
        yield shell.script(_BACK)
        raise shell.RefusedError(
            f"the new rules blocked new ssh connections ({errors[0]}), so the old ones were restored: "
            f"ssh_sources is {', '.join(sources)} and sshd's port there {', '.join(map(str, state.ssh)) or 'unknown'}; is the machine that you run "
            "this from among them, as the node sees it?"
        )
    yield shell.script(_KEEP)
    yield place(rules_file)
    connections = host.get_fact(Connections)
    if connections is None:
        ending.say_at_end(
            f"{host.name}: cannot tell which connections from before the new rules are still open: ss -tn"
        )
    forbidden = decisions.intruders(connections or (), state, allow_rules)
    for connection in forbidden:
        yield shell.script(_END, connection.peer, str(connection.peer_port), str(connection.port))
    if forbidden:
        listed = ", ".join(sorted({f"{connection.peer} at {connection.port}" for connection in forbidden}))
        ending.say_at_end(f"{host.name}: closed connections that the new rules forbid: {listed}")
    if blocked_listeners := decisions.closed_to_all(state, allow_rules):
        ending.say_at_end(
            f"{host.name}: {', '.join(blocked_listeners)} can now be reached from the machine itself only; firewall_open in group_data opens what others need"
        )


@operation()
def lets_visitors_in(vip: str, ports: Iterable[Port]) -> Commands:
    """Fail if the node's firewall rules block a public port at the virtual IP.

    A node without a rules file passes.

    + vip: the virtual IP address
    + ports: the stack's ports; only those that are open to any source are checked

    Example::

        assert_web_ports_open(vip="10.0.0.250", ports=ports.table(https="self-signed"))
    """
    state = read_or_refuse(FirewallState, "cannot read this node's firewall rules: nft list ruleset")
    if problem := decisions.shut_to_visitors(state, vip, ports):
        yield shell.refusal(f"{problem}: run tasks/firewall.py with the same data first")
    else:
        host.noop(f"visitors may reach {vip}")


@operation()
def opened() -> Commands:
    """Remove the managed nftables table, its systemd units and its rules file.

    Example::

        remove_firewall()
    """
    state = read_or_refuse(FirewallState, "cannot read this node's firewall rules: nft list ruleset")
    if state.rules is None and not state.loaded and not state.unit:
        host.noop("no rules of pyinfra-webha are loaded")
    else:
        yield shell.script(_OPEN)
