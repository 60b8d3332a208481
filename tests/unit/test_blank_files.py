"""Files that a power cut has left empty or full of NUL bytes."""

import re
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from webha.cluster.facts import AUTHKEY_PATH, CIB_PATH, COROSYNC_CONF_PATH, Cluster
from webha.galera.facts import Galera
from webha.ground import probe
from webha.ground.manifest import NODE_ARCHIVE, PROGRAM_DIR
from webha.ground.render import render
from webha.machine.facts import Files, Machine
from webha.machine.operations import File, managed_files
from webha.programs.archive import build_zipapp
from webha.programs.rights import get_program_rights
from webha.run import remote
from webha_node.protocol import DrainAddress

from .captured_facts import CONVERGED, FACTS, read_capture
from .status.healthy_stack import A, build_healthy_nodes, build_nodes_with, find_problems_by_layer
from .stubs import execute, execute_operation, run_probe


@pytest.fixture(params=[0, 4096], ids=["empty", "NUL bytes"])
def blank(request, tmp_path):
    path = tmp_path / "webha-file"
    path.write_bytes(bytes(request.param))
    return path


def read_fact(fact: Any, query: str, path: str, substitute: Path, **arguments: object) -> Any:
    """Return a healthy node's captured fact, with one query run here on ``substitute`` instead of ``path``."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(probe, "build_script", dict)
        script = fact().command(**arguments)[query].replace(path, str(substitute))
    output = subprocess.check_output(["sh", "-c", probe.build_script({query: script})], text=True)
    capture = read_capture(CONVERGED[0], next(name for name in FACTS if FACTS[name][0] is fact))
    return fact().answer({**probe.parse_answers(capture.splitlines()), **probe.parse_answers(output.splitlines())})


@pytest.mark.parametrize("ending", [b"", b"\xff"])
def test_deploy_replaces_a_blank_file_but_none_with_foreign_content(blank, ending):
    blank.write_bytes(blank.read_bytes() + ending)
    facts = {Files: run_probe(Files(), paths=str(blank))}
    outcome = execute_operation(managed_files, [File(str(blank), "new", owner=blank.owner())], facts=facts)
    execute(outcome.commands[0])
    assert bool(outcome.refused) == bool(ending) == (blank.read_bytes() != b"new")


def test_status_names_a_blank_managed_file_and_the_deploy(blank):
    blank.with_name("webha-intact").write_text("a")
    found = read_fact(Machine, "blank files", PROGRAM_DIR, blank.parent, vip="192.0.2.1", blank_files=True).blank_files
    machine = replace(build_healthy_nodes()[A].machine, blank_files=found)
    (problem,) = find_problems_by_layer(build_nodes_with(A, machine=machine))["hosts"]
    assert re.search(f"{blank}.*deploy", problem)
    assert "webha-intact" not in problem


def test_unit_does_not_start_with_a_blank_program_archive(blank):
    unit = render("firewall/webha-ssh.service.j2", rules="a", program="b", rights=get_program_rights("ssh-ports"))
    (check,) = re.findall(r"^ExecStartPre=(.*)", unit.replace(NODE_ARCHIVE, str(blank)), re.MULTILINE)
    assert subprocess.call(["sh", "-c", check]) == 78
    blank.write_bytes(build_zipapp())
    assert subprocess.call(["sh", "-c", check]) == 0


def test_request_to_a_blank_program_archive_fails_and_names_the_deploy(blank, monkeypatch):
    monkeypatch.setattr(remote, "NODE_ARCHIVE", blank)
    process = execute(remote.build_program_call(DrainAddress()))
    assert process.returncode
    assert "deploy again" in process.stderr


def test_blank_files_of_corosync_pacemaker_and_galera_count_as_absent(blank):
    assert read_fact(Cluster, "key", AUTHKEY_PATH, blank).key is None
    assert read_fact(Cluster, "key", AUTHKEY_PATH, Path(__file__)).key
    assert read_fact(Cluster, "configuration", COROSYNC_CONF_PATH, blank).configuration is None
    assert not read_fact(Cluster, "cib", CIB_PATH, blank).has_cib
    assert read_fact(Galera, "grastate", "/var/lib/mysql/grastate.dat", blank).grastate is None
