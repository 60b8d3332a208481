"""New firewall rules are kept only if a new SSH connection succeeds through them."""

from dataclasses import replace

import pytest
from pyinfra.api.command import FunctionCommand, StringCommand
from pyinfra.context import ctx_host

from webha.firewall.facts import Connections, FirewallState
from webha.firewall.operations import assert_web_ports_open, firewall_rules, remove_firewall
from webha.firewall.state import NFTABLES_DROP_IN, RULES_FILE, SSH_UNIT, UNIT, Connection, Listener
from webha.run import summary
from webha_node.system.ssh_ports import replace_ssh_rules

from ..stack_ports import list_stack_ports
from ..stubs import Host, execute_operation, get_stdin
from .test_firewall import CLOSED, VIP, build_rules

ANY_SOURCE = ["0.0.0.0/0", "::/0"]


def run_firewall_rules(state, ssh_error="", sources=ANY_SOURCE, connections=()):
    """Run the operation command by command, as pyinfra does. The test connection fails with ``ssh_error``."""
    host = Host("nodoha", {FirewallState: state, Connections: connections})
    before = ctx_host.get()
    ctx_host.set(host)
    commands = []
    try:
        for command in firewall_rules._inner(build_rules(), VIP, sources):
            commands.append(command)
            if isinstance(command, FunctionCommand) and ssh_error:
                command.args[0].append(ssh_error)
    finally:
        ctx_host.set(before)
    return commands, host.noops


def list_command_texts(commands):
    return ["knock" if isinstance(command, FunctionCommand) else command.get_raw_value() for command in commands]


@pytest.fixture(autouse=True)
def notes(monkeypatch):
    lines = []
    monkeypatch.setattr(summary, "add_final_note", lines.append)
    return lines


def render_rules(state=CLOSED):
    commands, _ = run_firewall_rules(replace(state, rules=None, loaded=False))
    return get_stdin(commands[0])


OPEN = replace(CLOSED, rules=None, loaded=False, in_force=None, unit="")


def test_new_firewall_rules_are_loaded_under_a_rollback_timer_and_saved_only_after_an_ssh_test():
    texts = list_command_texts(run_firewall_rules(OPEN)[0])
    assert texts[1] == "knock"
    trial = texts[0]
    assert trial.index("nft -c -f") < trial.index("systemd-run") < trial.rindex("nft -f $new")
    assert "systemd-run" not in "".join(texts[2:])
    assert texts[2].index("is-active webha-firewall-undo.timer") < texts[2].index("stop webha-firewall-undo.timer")
    assert [RULES_FILE in command for command in texts[1:]] == [False, False, True]


def test_firewall_rules_that_block_new_ssh_connections_are_rolled_back_and_not_saved():
    commands, _ = run_firewall_rules(OPEN, ssh_error="timed out", sources=["192.0.2.0/24"])
    texts = list_command_texts(commands)
    assert "firewall.before" in texts[2]
    assert "the new firewall rules blocked new ssh connections (timed out)" in texts[3]
    assert "ssh_sources is 192.0.2.0/24" in texts[3]
    assert len(texts) == 4


def test_up_to_date_firewall_is_not_reloaded():
    rules = render_rules()
    commands, noops = run_firewall_rules(replace(CLOSED, rules=rules))
    assert (commands, len(noops)) == ([], 1)


@pytest.mark.parametrize(
    "changes",
    [
        {"in_force": False},
        {"in_force": None},
        {"loaded": False, "in_force": None},
        {"ssh": (2222,)},
    ],
)
def test_firewall_is_reloaded_if_its_rules_are_modified_unloaded_or_the_ssh_port_changed(changes):
    assert run_firewall_rules(replace(CLOSED, rules=render_rules(), **changes))[0]


def test_firewall_setup_is_refused_if_the_current_rules_cannot_be_read():
    (refusal,), _ = run_firewall_rules(None)
    assert "cannot read" in refusal.get_raw_value()


def test_deploy_summary_names_other_active_firewalls_and_newly_blocked_services(notes):
    state = replace(OPEN, others=("ufw",), listeners=(Listener("tcp", 9100, "node_exporter"),))
    run_firewall_rules(state)
    assert "nodoha: ufw filters there too" in notes[0]
    assert "tcp 24007" in notes[0]
    assert "node_exporter (tcp 9100)" in notes[1]


def test_established_connections_that_new_firewall_rules_forbid_are_closed_and_reported(notes):
    state = replace(OPEN, listeners=(Listener("tcp", 24007, "glusterd"),))
    commands, _ = run_firewall_rules(
        state, connections=(Connection(24007, "10.0.0.66", 1001), Connection(24007, "10.0.0.134", 1001))
    )
    assert [command for command in list_command_texts(commands) if "ss -K" in command] == [
        list_command_texts(commands)[-1]
    ]
    assert list_command_texts(commands)[-1].endswith("webha 10.0.0.66 1001 24007")
    assert notes == ["nodoha: closed connections that the new rules forbid: 10.0.0.66 at 24007"]
    run_firewall_rules(state, connections=None)
    assert "cannot tell" in notes[-1]


def test_virtual_ip_setup_is_refused_if_the_firewall_blocks_its_web_ports():
    rules = replace(CLOSED, rules=render_rules())
    assert execute_operation(assert_web_ports_open, VIP, list_stack_ports(), facts={FirewallState: rules}).idle
    assert execute_operation(assert_web_ports_open, VIP, list_stack_ports(), facts={FirewallState: OPEN}).idle
    for vip, ports, blocked_port in (
        ("10.0.0.25", list_stack_ports(), "port 80"),
        (VIP, list_stack_ports(https="files"), "port 443"),
    ):
        refused = execute_operation(assert_web_ports_open, vip, ports, facts={FirewallState: rules}).refused
        assert (
            f"blocks visitors at {vip}, {blocked_port}: run tasks/firewall.py with the same settings first" in refused
        )
    assert (
        "cannot read"
        in execute_operation(assert_web_ports_open, VIP, list_stack_ports(), facts={FirewallState: None}).refused
    )


def test_firewall_rules_file_not_written_by_the_deploy_is_not_overwritten():
    (refusal,), _ = run_firewall_rules(replace(CLOSED, rules="table inet theirs {}\n", in_force=False))
    assert "was not written by pyinfra-webha" in refusal.get_raw_value()


def test_rendered_firewall_rules_restrict_http_to_the_virtual_ip_and_gluster_to_the_nodes():
    rules = render_rules()
    assert rules.startswith("# Written by pyinfra-webha")
    assert f"ip daddr {VIP} tcp dport 80 accept" in rules
    assert "ip saddr { 10.0.0.133/32, 10.0.0.134/31, 10.0.0.250/32 } tcp dport 24007 accept" in rules
    assert "3306" not in rules


def test_node_that_adapts_its_firewall_to_a_new_ssh_port_writes_the_same_rules_as_a_deploy():
    """Otherwise the next deploy would report a change after sshd has moved to another port."""
    for sources in (ANY_SOURCE, ["10.0.0.1", "fe80::/10"]):
        rules_by_ports = {
            ports: get_stdin(run_firewall_rules(replace(OPEN, ssh=ports), sources=sources)[0][0])
            for ports in ((22,), (22, 2222), (2222,))
        }
        for before in rules_by_ports.values():
            for ports, after in rules_by_ports.items():
                assert replace_ssh_rules(before, ports) == after
            assert replace_ssh_rules(before, ()) == before


def test_firewall_removal_deletes_its_units_and_files_and_does_nothing_if_they_are_absent():
    assert execute_operation(remove_firewall, facts={FirewallState: OPEN}).idle
    result = execute_operation(remove_firewall, facts={FirewallState: CLOSED})
    assert isinstance(result.commands[0], StringCommand)
    assert f"for unit in {SSH_UNIT} {UNIT}; do systemctl -q disable --now $unit" in result.text
    assert f"rm -f {NFTABLES_DROP_IN} {RULES_FILE}" in result.text
    assert execute_operation(remove_firewall, facts={FirewallState: None}).refused
