"""Removal of the programs and units that another version of webha left on a node."""

import subprocess

from webha.machine import operations as node
from webha.machine.facts import ManagedPrograms

from ..stubs import execute_operation


def test_obsolete_units_and_programs_of_another_webha_version_are_stopped_and_removed():
    known = ("/usr/local/lib/webha/ready", "/etc/systemd/system/webha-ready.service")
    users = {known[0]: ("webha-ready.service",), known[1]: ()}
    assert execute_operation(node.remove_obsolete_programs, known, facts={ManagedPrograms: users}).idle
    assert execute_operation(node.remove_obsolete_programs, known, facts={ManagedPrograms: None}).refused
    with_obsolete = users | {
        "/usr/local/lib/webha/older": ("webha-older.service",),
        "/etc/systemd/system/webha-older.service": (),
    }
    stop, remove = execute_operation(node.remove_obsolete_programs, known, facts={ManagedPrograms: with_obsolete}).texts
    assert stop.endswith("webha webha-older.service")
    assert remove.endswith("webha /usr/local/lib/webha/older /etc/systemd/system/webha-older.service")


def test_obsolete_program_is_kept_while_a_remaining_unit_still_runs_it():
    """After only tasks/vip.py has run on an older cluster, the other steps' units still run the old programs."""
    known = ("/etc/systemd/system/webha-aside.service",)
    installed = {
        "/usr/local/lib/webha/aside": ("webha-aside.service",),
        "/usr/local/lib/webha/reap": ("webha-reaper.socket", "webha-reaper@.service"),
        "/usr/local/lib/webha/node-lost": (),
        "/etc/systemd/system/webha-reaper.socket": (),
        "/etc/systemd/system/webha-reaper@.service": (),
        known[0]: (),
    }
    stop, remove = execute_operation(node.remove_obsolete_programs, known, facts={ManagedPrograms: installed}).texts
    assert stop.endswith("webha webha-reaper.socket webha-reaper@.service")
    assert "/usr/local/lib/webha/aside" not in remove
    assert remove.endswith(
        "webha /usr/local/lib/webha/reap /usr/local/lib/webha/node-lost "
        "/etc/systemd/system/webha-reaper.socket /etc/systemd/system/webha-reaper@.service"
    )


def test_list_of_installed_helper_programs_names_the_systemd_units_that_use_each_one(tmp_path):
    library, units, etc = (tmp_path / name for name in ("lib", "units", "etc"))
    for folder in (library, units, etc):
        folder.mkdir()
    header = "# Written by pyinfra-webha\n"
    (library / "node.pyz").write_text(header)
    (library / "older").write_text(header)
    (library / "theirs").write_text("#!/bin/sh\n")
    (etc / "node.json").write_text(f'{{"": "{header.strip()}"}}')
    (units / "webha-a.service").write_text(f"{header}ExecStart=python3 {library}/node.pyz a\n")
    command = ManagedPrograms().command()
    for path, real in (("/usr/local/lib/webha", library), ("/etc/systemd/system", units), ("/etc/webha", etc)):
        command = command.replace(path, str(real))
    process = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True)
    assert ManagedPrograms().process(process.stdout.splitlines()) == {
        f"{library}/node.pyz": ("webha-a.service",),
        f"{library}/older": (),
        f"{units}/webha-a.service": (),
        f"{etc}/node.json": ("webha-a.service",),
    }
