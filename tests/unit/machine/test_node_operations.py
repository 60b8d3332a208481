import getpass
import grp
import os
from base64 import b64encode
from dataclasses import replace
from hashlib import sha256

import pytest

from webha.ground.inventory import Node
from webha.ground.manifest import Component
from webha.hosts import operations as hosts
from webha.hosts.decisions import add_node_entries
from webha.hosts.facts import HostsFiles, HostsState
from webha.machine import operations as node
from webha.machine.facts import Files, FileState, Packages, PackageState, Units, UnitState
from webha.machine.operations import File
from webha.reset import decisions as reset_state
from webha.reset import operations as reset
from webha.reset.facts import LayerLeftovers

from ..stubs import execute, execute_operation, fake_program

ABSENT = FileState(None, None, None)
PLAIN = File("/etc/plain", "text")
SECRET = File("/etc/secret", "s3cr3t", mode="440", owner="root:www-data")


def build_file_state(file, **changes):
    values = {"mode": file.mode, "owner": file.owner, "sha256": sha256(file.raw).hexdigest()}
    return FileState(**values | changes)


def build_file_facts(plain=None, secret=None):
    return {Files: {PLAIN.path: plain or build_file_state(PLAIN), SECRET.path: secret or build_file_state(SECRET)}}


def test_deploy_does_not_rewrite_files_that_are_up_to_date():
    assert execute_operation(node.managed_files, [PLAIN, SECRET], facts=build_file_facts()).idle


@pytest.mark.parametrize(
    "state",
    [
        ABSENT,
        build_file_state(SECRET, mode="644"),
        build_file_state(SECRET, owner="root:root"),
        build_file_state(SECRET, sha256="0" * 64),
    ],
)
def test_only_the_outdated_file_is_written_and_its_content_is_not_on_the_command_line(state):
    result = execute_operation(node.managed_files, [PLAIN, SECRET], facts=build_file_facts(secret=state))
    assert len(result.commands) == 1
    assert SECRET.path in result.text
    assert "440 root:www-data" in result.text
    assert "s3cr3t" not in result.text
    assert b64encode(b"s3cr3t").decode() not in result.text
    assert result.stdin == b64encode(b"s3cr3t").decode()


def test_deploy_refuses_to_write_a_file_whose_current_state_is_unreadable():
    assert PLAIN.path in execute_operation(node.managed_files, [PLAIN], facts={Files: None}).refused


def test_deploy_refuses_to_overwrite_a_file_that_it_did_not_create():
    foreign = build_file_state(SECRET, sha256="0" * 64, ours=False)
    result = execute_operation(node.managed_files, [PLAIN, SECRET], facts=build_file_facts(secret=foreign))
    assert result.refused.startswith("/etc/secret exists, but was not written by pyinfra-webha")
    assert execute_operation(
        node.managed_files, [PLAIN, replace(SECRET, shipped=True)], facts=build_file_facts(secret=foreign)
    ).commands
    assert execute_operation(
        node.managed_files, [PLAIN, SECRET], facts=build_file_facts(secret=build_file_state(SECRET, ours=False))
    ).idle


@pytest.mark.parametrize("content", ["text\nwith 'quotes' and $HOME\n", "", b"\x00\xff\n", "no newline", "ñ\n"])
def test_file_written_to_a_node_has_the_requested_content_and_mode(tmp_path, content):
    owner = f"{getpass.getuser()}:{grp.getgrgid(os.getgid()).gr_name}"
    file = File(str(tmp_path / "new folder" / "it's a file"), content, mode="640", owner=owner)
    result = execute(node.build_write_command(file))
    assert (result.returncode, result.stderr) == (0, "")
    path = tmp_path / "new folder" / "it's a file"
    assert path.read_bytes() == file.raw
    assert path.stat().st_mode & 0o777 == 0o640
    assert list(path.parent.iterdir()) == [path]


def test_failed_file_write_keeps_the_old_file_and_leaves_no_temporary_file(tmp_path):
    path = tmp_path / "file"
    path.write_text("old")
    result = execute(node.build_write_command(File(str(path), "new", owner="nobody-of-that-name:root")))
    assert result.returncode != 0
    assert path.read_text() == "old"
    assert list(tmp_path.iterdir()) == [path]


def test_systemd_is_reloaded_only_after_a_unit_file_was_written():
    drop_in = File("/etc/systemd/system/x.service.d/webha.conf", "[Service]\n")
    result = execute_operation(
        node.managed_files, [PLAIN, drop_in], facts={Files: {PLAIN.path: ABSENT, drop_in.path: ABSENT}}
    )
    assert result.texts[-1] == "systemctl daemon-reload"
    result = execute_operation(
        node.managed_files,
        [PLAIN, drop_in],
        facts={Files: {PLAIN.path: ABSENT, drop_in.path: build_file_state(drop_in)}},
    )
    assert "daemon-reload" not in result.text


def test_new_unit_file_is_enabled_when_first_written_with_a_single_systemd_reload():
    new, old = (File(f"/etc/systemd/system/{name}.timer", "[Timer]\n", at_boot=True) for name in ("new", "old"))
    plain = File("/etc/systemd/system/new.service", "[Service]\n")
    file_states = {new.path: ABSENT, old.path: build_file_state(old, sha256="0" * 64), plain.path: ABSENT}
    result = execute_operation(node.managed_files, [new, old, plain], facts={Files: file_states})
    assert result.texts[3:] == ["systemctl --no-reload -q enable -- new.timer", "systemctl daemon-reload"]


@pytest.mark.parametrize(
    ("state", "missing"),
    [
        (PackageState(frozenset({"apache2"}), False, False), "php"),
        (PackageState(frozenset(), False, False), "apache2 php"),
        (PackageState(frozenset({"apache2", "php"}), True, False), ""),
        (PackageState(frozenset({"apache2", "php"}), False, True), ""),
    ],
    ids=["one", "both", "dpkg interrupted", "block left behind"],
)
def test_missing_packages_are_installed_with_service_starts_blocked(state, missing):
    (command,) = execute_operation(node.packages, ["apache2", "php"], facts={Packages: state}).texts
    assert command.endswith(f" webha {missing}".rstrip())
    assert "policy-rc.d" in command
    assert "--no-install-recommends" in command


def test_package_installation_skips_installed_packages_and_refuses_if_dpkg_is_unreadable():
    state = PackageState(frozenset({"apache2", "php", "more"}), False, False)
    assert execute_operation(node.packages, ["apache2", "php"], facts={Packages: state}).idle
    assert execute_operation(node.packages, ["apache2"], facts={Packages: None}).refused


RUNNING = UnitState(True, "active", "enabled", False)
STOPPED = UnitState(True, "inactive", "disabled", False)


def apply_unit(state, **arguments):
    return execute_operation(node.unit, "x.service", facts={Units: {"x.service": state}}, **arguments)


@pytest.mark.parametrize(
    ("state", "arguments"),
    [
        (RUNNING, {}),
        (UnitState(True, "active", "static", False), {}),
        (STOPPED, {"running": False, "enabled": False}),
        (UnitState(True, "failed", "disabled", False), {"running": False, "enabled": False}),
        (UnitState(False, "inactive", "", False), {"running": False, "enabled": False}),
        (UnitState(True, "inactive", "enabled", False), {"running": None}),
        (UnitState(True, "active", "disabled", False), {"enabled": None}),
    ],
)
def test_systemd_unit_already_in_the_desired_state_is_not_changed(state, arguments):
    assert apply_unit(state, **arguments).idle


@pytest.mark.parametrize(
    ("state", "arguments", "fragments"),
    [
        (STOPPED, {}, ["enable x.service", "daemon-reload", "systemctl start"]),
        (RUNNING, {"running": False, "enabled": False}, ["disable x.service", "daemon-reload", "systemctl stop"]),
        (UnitState(True, "active", "enabled", True), {}, ["daemon-reload"]),
        (UnitState(True, "failed", "enabled", True), {}, ["daemon-reload", "systemctl start"]),
        (UnitState(True, "activating", "enabled", False), {}, ["systemctl start"]),
    ],
)
def test_systemd_unit_is_enabled_or_disabled_before_it_is_started_or_stopped_and_is_never_restarted(
    state, arguments, fragments
):
    result = apply_unit(state, **arguments)
    assert len(result.texts) == len(fragments)
    assert all(fragment in text for fragment, text in zip(fragments, result.texts, strict=True))
    assert "restart" not in result.text


@pytest.mark.parametrize("build_file_facts", [None, {}])
def test_systemd_unit_whose_state_is_unreadable_is_refused(build_file_facts):
    assert "x.service" in execute_operation(node.unit, "x.service", facts={Units: build_file_facts}).refused


@pytest.mark.parametrize("arguments", [{}, {"running": None}, {"enabled": None}])
@pytest.mark.parametrize("enabled", ["masked", "masked-runtime"])
def test_deploy_refuses_to_start_a_masked_unit_and_suggests_systemctl_unmask(enabled, arguments):
    state = UnitState(False, "inactive", enabled, False)
    assert (
        "is masked, so nothing starts it: run systemctl unmask x.service there"
        in apply_unit(state, **arguments).refused
    )
    assert apply_unit(state, running=False, enabled=False).refused is None


def test_systemd_unit_that_fails_to_start_shows_its_last_log_lines(tmp_path):
    fake_program(tmp_path, "systemctl", "exit 1")
    fake_program(tmp_path, "journalctl", "echo its last words")
    (command,) = apply_unit(UnitState(True, "failed", "enabled", False)).commands
    result = execute(command, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert (result.returncode, result.stderr) == (1, "its last words\n")


def test_file_removal_deletes_only_files_that_the_deploy_created():
    managed, foreign = FileState("600", "root:root", "0"), FileState("600", "root:root", "0", ours=False)
    assert execute_operation(node.remove_managed_files, ("/a",), facts={Files: {"/a": ABSENT}}).idle
    assert execute_operation(node.remove_managed_files, ("/a",), facts={Files: {"/a": foreign}}).idle
    assert execute_operation(
        node.remove_managed_files, ("/a", "/b"), facts={Files: {"/a": managed, "/b": foreign}}
    ).texts == ["rm -f -- /a"]
    assert (
        "cannot read the state of /a"
        in execute_operation(node.remove_managed_files, ("/a",), facts={Files: None}).refused
    )


NODES = (Node("nodoha", "10.0.0.133", "nodoha.example.org"), Node("nodoha2", "10.0.0.134", "nodoha2.example.org"))
ORIGINAL_HOSTS = "127.0.0.1 localhost\n127.0.1.1 nodoha\n"


def test_etc_hosts_is_not_rewritten_if_up_to_date_and_is_refused_if_unreadable():
    assert execute_operation(
        hosts.node_entries, NODES, facts={HostsFiles: HostsState(add_node_entries(ORIGINAL_HOSTS, NODES), None)}
    ).idle
    assert execute_operation(
        hosts.node_entries, NODES, present=False, facts={HostsFiles: HostsState(ORIGINAL_HOSTS, None)}
    ).idle
    assert execute_operation(hosts.node_entries, NODES, facts={HostsFiles: None}).refused


def test_conflicting_etc_hosts_entry_blocks_adding_node_entries_but_not_removing_them():
    foreign = HostsState(add_node_entries(f"10.9.9.9 nodoha2\n{ORIGINAL_HOSTS}", NODES), None)
    assert "nodoha2 is 10.9.9.9" in execute_operation(hosts.node_entries, NODES, facts={HostsFiles: foreign}).refused
    assert (
        "nodoha2 is 10.9.9.9"
        in execute_operation(hosts.assert_node_entries, NODES, facts={HostsFiles: foreign}).refused
    )
    assert execute_operation(hosts.node_entries, NODES, present=False, facts={HostsFiles: foreign}).refused is None
    assert execute_operation(
        hosts.assert_node_entries, NODES, facts={HostsFiles: HostsState(add_node_entries(ORIGINAL_HOSTS, NODES), None)}
    ).idle


def test_missing_etc_hosts_entries_are_added_and_cloud_init_is_configured_only_if_present():
    result = execute_operation(hosts.node_entries, NODES, facts={HostsFiles: HostsState(ORIGINAL_HOSTS, None)})
    assert len(result.commands) == 1
    assert result.stdin == b64encode(add_node_entries(ORIGINAL_HOSTS, NODES).encode()).decode()
    result = execute_operation(
        hosts.node_entries,
        NODES,
        facts={HostsFiles: HostsState(add_node_entries(ORIGINAL_HOSTS, NODES), ORIGINAL_HOSTS)},
    )
    first, second = result.texts
    assert "/etc/cloud/cloud.cfg.d/99-webha-hosts.cfg" in first  # first, or an interrupted run would never write it
    assert "/etc/cloud/templates/hosts.debian.tmpl" in second


def test_node_entries_are_removed_from_etc_hosts_along_with_the_cloud_init_file():
    facts = {HostsFiles: HostsState(add_node_entries(ORIGINAL_HOSTS, NODES), add_node_entries(ORIGINAL_HOSTS, NODES))}
    result = execute_operation(hosts.node_entries, NODES, present=False, facts=facts)
    assert b64encode(ORIGINAL_HOSTS.encode()).decode() in result.stdin
    assert "rm -f /etc/cloud/cloud.cfg.d/99-webha-hosts.cfg" in result.texts


def test_uninstall_removes_a_component_only_if_some_of_its_files_or_packages_remain():
    part = Component(
        "php",
        files=("/etc/php",),
        units=("x.timer",),
        companions=("x.service",),
        stop="stop it",
        folders=("/var/a", "/b"),
    )
    nothing, leftovers = reset_state.Leftovers((), ()), reset_state.Leftovers(("php",), ("/etc/php",))
    assert execute_operation(reset.remove_part, part, ["php"], facts={LayerLeftovers: nothing}).idle
    assert execute_operation(reset.remove_part, part, ["php"], facts={LayerLeftovers: None}).refused
    result = execute_operation(reset.remove_part, part, ["php", "apache2"], facts={LayerLeftovers: leftovers})
    stop_command, paths = result.text.rsplit(" webha ", 1)[1].split(" php '/var/a /b' ")
    assert stop_command == "'systemctl -q disable --now x.timer || :; stop it'"
    assert paths.split() == [
        *("/etc/systemd/system/x.timer", "/etc/systemd/system/x.service", "/etc/php", "/run/webha/x.timer.sha256")
    ]
