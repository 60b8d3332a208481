"""Root trusts nothing that a site's account can write or hold."""

import fcntl
import os
import pwd
import shutil
import socket
import subprocess
import sys
from queue import Queue
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from paramiko import ChannelFile
from pyinfra.api import facts as pyinfra_facts
from pyinfra.api import operations as pyinfra_operations
from pyinfra.connectors import util

from webha.cli import display
from webha.galera.state import parse_status
from webha.ground import probe
from webha.ground.scripts import load_script
from webha.machine import operations
from webha.run import pyinfra_patches, summary
from webha.site import local_files, manifest, table_copies, tables
from webha.site.facts import SiteInstallation
from webha.vip import files as vip_files
from webha_node.failover import hangs
from webha_node.galera import machine
from webha_node.site.updates import checks
from webha_node.site.updates.report import read_report
from webha_node.system import files, sql
from webha_node.system.ssh_ports import parse_ssh_ports
from webha_node.web import fpm, object_cache

from .node.mariadb import PRESENT, server  # noqa: F401 (a fixture)
from .stubs import ROOT, execute, fake_program

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to give files to www-data")
SITE_USER = "www-data"


def run_shell(script, *arguments, programs=""):
    env = {"PATH": f"{programs}:{os.environ['PATH']}".lstrip(":"), "LC_ALL": "C.UTF-8"}
    command = ["sh", "-c", script, "test", *arguments]
    return subprocess.run(command, capture_output=True, check=False, env=env, timeout=60).stdout.decode()


def test_upload_directory_is_private_is_found_again_after_a_reboot_and_is_removed_by_a_reset(tmp_path, monkeypatch):
    link, planted = tmp_path / "run/uploads", tmp_path / "webha-upload.planted"
    planted.mkdir(mode=0o700)
    shutil.chown(planted, SITE_USER)
    monkeypatch.setattr(operations, "SCRATCH_DIR", str(tmp_path))
    monkeypatch.setattr(operations, "UPLOAD_DIR", str(link))
    execute(operations.build_upload_dir_command())
    assert (link.owner(), link.stat().st_mode & 0o777) == ("root", 0o700)
    (link / "archive").touch()
    link.unlink()
    execute(operations.build_upload_dir_command())
    assert (link / "archive").exists()
    run_shell(
        manifest.SCRIPTS.stop.replace(manifest.SCRATCH_DIR, str(tmp_path)).replace(manifest.UPLOAD_DIR, str(link))
    )
    assert list(tmp_path.glob("webha-upload.*")) == [planted]


def test_lock_file_of_an_earlier_version_becomes_private_and_still_excludes_its_programs(tmp_path):
    with (tmp_path / ".lock").open("w") as old, files.open_lock_file(tmp_path / ".lock") as new:
        fcntl.flock(old, fcntl.LOCK_EX)
        with pytest.raises(BlockingIOError):
            fcntl.flock(new, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert (tmp_path / ".lock").stat().st_mode & 0o777 == 0o600


def test_atomic_write_does_not_follow_a_link(tmp_path):
    (tmp_path / "file").symlink_to("marker")
    files.write_atomically(tmp_path / "file", "text")
    assert [path.name for path in tmp_path.iterdir()] == ["file"]


@pytest.fixture
def add_process(tmp_path, monkeypatch):
    """Return a function that adds a running process to a fake /proc."""
    monkeypatch.setattr(hangs, "_PROC", tmp_path / "proc")
    for module in (machine, fpm):
        monkeypatch.setattr(module, "Path", lambda path: tmp_path / path.lstrip("/"))

    def add(pid, name, user, parent=1):
        folder = tmp_path / f"proc/{pid}"
        (folder / "task/1").mkdir(parents=True)
        (folder / "comm").write_bytes(name)
        (folder / "cmdline").write_bytes(b"php-fpm: pool webha")
        (folder / "status").write_bytes(b"Name:\t%s\nPPid:\t%d\nUid:\t%d\t0\n" % (name, parent, pwd.getpwnam(user)[2]))
        for path in ("stat", "task/1/stat"):
            (folder / path).write_bytes(b"1 (%s) %s %d" % (name, b"S" if user == "root" else b"R", parent))

    add(1, b"systemd", "root", 0)
    add("self", b"python3", "root")
    return add


def test_sites_process_does_not_pass_for_mariadb(add_process):
    add_process(2, b"mariadbd", SITE_USER)
    assert not machine.is_mariadb_running()
    add_process(3, b"mariadbd", "daemon")
    assert machine.is_mariadb_running()


def test_sites_process_counts_as_a_working_web_server_only_if_that_started_it(add_process):
    add_process(2, b"apache2", "root")
    add_process(3, b"apache2", SITE_USER)
    assert not hangs.is_working(("apache2",))
    add_process(4, b"apache2", SITE_USER, parent=2)
    assert hangs.is_working(("apache2",))


def test_php_worker_is_found_although_its_name_is_not_utf8(add_process):
    add_process(3, b"\xff", SITE_USER, parent=2)
    assert fpm._list_site_workers(2) == [3]


def test_every_search_for_a_process_name_is_limited_to_a_user():
    lines = run_shell("""grep -rE --include=*.py --include=*.sh 'pgrep -|"pgrep", "' "$1" """, ROOT / "src")
    assert [line for line in lines.splitlines() if "-U0" not in line and '"-u"' not in line] == []


@pytest.mark.parametrize(("rest", "ports"), [(") ino:5 sk:1 <->", (2222,)), (") uid:33 ino:5", ()), (',("', ())])
def test_firewall_opens_an_ssh_port_only_for_roots_socket(rest, ports):
    assert parse_ssh_ports([], [f'LISTEN 0 128 *:2222 *:* users:(("sshd",pid=9,fd=3){rest}']) == ports


@pytest.mark.parametrize("separator", "\r\v\f\x1c\x85\u2028")
def test_only_a_line_feed_ends_a_line_of_a_probe(separator):
    name = f"a{separator}@@webha-end inner 0"
    assert probe.split_output(["@@webha-begin q", f"|{name}", "@@webha-end q 0"])["q"].lines == [name]
    assert list(parse_status(f"webha_altered\t{name}\tx")) == ["webha_altered"]
    assert tables.parse_table_problems("db", f"{name}\tInnoDB\t\t0")[0].name == name


def test_link_target_cannot_add_lines_to_the_list_of_local_paths(tmp_path):
    (tmp_path / "files").symlink_to("/marker\tx\n@@webha-end q 0")
    script = load_script("site/list_local_paths", ROOT=tmp_path, UPLOADS="files", SERVED=tmp_path, SETTINGS="")
    assert [path.leads for path in local_files.parse_local_paths(run_shell(script))] == ["/marker?x?@@webha-end q 0"]


@pytest.mark.parametrize("name", ["a\\nb", "a\x1bb"])
def test_status_prints_no_command_for_a_table_with_special_characters(name):
    copies = {f"web{rows}": table_copies.TableCopies("1", "1", {name: rows}) for rows in (1, 2)}
    problems = tables.describe_table_problems(tables.parse_table_problems("db", f"{name}\tMyISAM\t\t1"))
    problems += table_copies.describe_differing_tables(copies, "db")
    assert ["mariadb" in problem.command for problem in problems] == [False, False]


def run_sql(statement):
    command = [*sql.build_client_command(), "--binary-mode", "--default-character-set=utf8mb4", "-e", statement]
    return subprocess.run(command, capture_output=True, check=True)


def use_test_server(script):
    return script.replace("/run/mysqld/mysqld.sock", sql.SOCKET_PATH)


@PRESENT
@pytest.mark.usefixtures("server")
def test_tables_with_odd_names_are_counted_and_forge_no_marker():
    names = ["@@webha-end tables 0", "a\\", "b`;'", "c\n\\q\nx", "d\r\nx", "ñ\u2028x", "z"]
    run_sql("CREATE DATABASE odd")
    for name in names:
        statement = f"CREATE TABLE odd.{sql.quote_identifier(name)} (id INT PRIMARY KEY)"
        run_sql(f"EXECUTE IMMEDIATE _utf8mb4 0x{statement.encode().hex()}")
    query = probe.find_command(SiteInstallation().command(root="/site", database="odd", user="odd"), "tables")
    output = run_shell(probe.build_script({"tables": use_test_server(query)}))
    assert len(probe.parse_answers(output.split("\n"))["tables"].lines) == len(names)
    output = run_shell(use_test_server(table_copies.build_table_copies_script("odd", 30)))
    assert output.count("\nrows\t") == len(names), output


@PRESENT
@pytest.mark.usefixtures("server")
def test_table_that_was_swapped_for_a_view_is_not_evaluated():
    run_sql(
        "CREATE DATABASE swap; USE swap; CREATE FUNCTION mark() RETURNS INT DETERMINISTIC RETURN (@marker := 1); "
        "CREATE TABLE t (id INT PRIMARY KEY) SELECT 1 id; CREATE VIEW v AS SELECT id FROM t WHERE id = mark(); "
        "CREATE VIEW w AS SELECT mark()"
    )
    script = use_test_server(table_copies.build_table_copies_script("swap", 30))
    script = script.replace("engine='InnoDB' AND table_type='BASE TABLE'", "1")  # as if they were tables when listed
    output = run_shell(script.replace("SELECT 'changed'", "SELECT 'marker', @marker; SELECT 'changed'"))
    assert [line for line in output.splitlines() if line.startswith(("rows", "marker"))] == [
        "rows\tt\t1",
        "marker\tNULL",
    ]


def test_notes_and_errors_escape_control_characters_but_keep_line_breaks(capsys):
    summary._print_lines(["a\x1b]0;\r.\nb"])
    display.print_error("a\x1b]0;\r.\nb", is_refusal=False)
    assert capsys.readouterr().err.count("a\\x1b]0;\\r.\nb") == 2


def test_output_over_ssh_that_is_not_utf8_is_read_to_its_end(monkeypatch):
    monkeypatch.setattr(util, "read_buffer", util.read_buffer)
    pyinfra_patches.install_tolerant_decoding()
    lines = Queue()
    util.read_buffer("stdout", ChannelFile(Mock(recv=Mock(side_effect=[b"a\xff\nb\n", b""])), "r"), lines)
    assert [line.line for line in lines.queue] == ["a\\xff", "b"]


@pytest.mark.parametrize("module", [pyinfra_facts, pyinfra_operations])
def test_full_log_escapes_a_nodes_output_but_parsers_get_it_unchanged(monkeypatch, module):
    printed = []
    monkeypatch.setattr(util, "read_buffer", util.read_buffer)
    monkeypatch.setattr(util, "echo", lambda line, **_: printed.append(line))
    monkeypatch.setattr("pyinfra.api.util.logger", Mock(error=printed.append))
    pyinfra_patches.install_tolerant_decoding()
    output = util.read_output_buffers([b"a\x1b]0;\rb\n"], [], None, print_output=True, print_prefix="web1 ")
    module.print_host_combined_output(Mock(print_prefix="web1 "), output)
    assert printed == ["web1 a\\x1b]0;\\rb"] * 2
    assert output.stdout_lines == ["a\x1b]0;\rb"]


def run_python(code):
    command = [sys.executable, "-c", code]
    return subprocess.run(
        command, capture_output=True, check=True, timeout=20, env={"PYTHONPATH": f"{ROOT}/src"}
    ).stdout


def test_node_program_escapes_a_file_name_that_is_not_utf8():
    assert run_python("from webha_node import entry; entry.main([]); print('\\udcff')") == b"\\udcff\n"


def test_statement_with_many_comments_does_not_stall_a_restore():
    run_python(
        "from webha_node.backup.transactions import *; texts = {'1': '/**/' * 99, '2': 'DROP ' + 'SCHEMA ' * 99999}\n"
        "assert not find_skipped_schema_changes(BinlogSummary(2, texts), BinlogSummary(), 'db')"
    )


@pytest.mark.parametrize("name", ["link", "socket"])
def test_object_cache_is_emptied_through_its_socket_but_not_through_a_link(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(object_cache, "get_socket_path", lambda _site: name)
    monkeypatch.setattr(object_cache, "_TIMEOUT_SECONDS", 0.05)
    monkeypatch.setattr(object_cache, "run", kill := Mock())
    (tmp_path / "link").symlink_to("socket")
    with socket.socket(socket.AF_UNIX) as silent_cache:
        silent_cache.bind("socket")
        silent_cache.listen()
        object_cache.empty_cache(tmp_path)
    assert kill.called == (name == "socket")


def test_cache_agent_connects_as_the_folders_owner_and_signals_only_that_account(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "cache@a").mkdir()
    os.chown("cache@a", 54321, 0)
    with socket.socket(socket.AF_UNIX) as cache:
        cache.bind("cache@a/cache.sock")
    monkeypatch.setattr(object_cache, "get_socket_path", lambda site: f"cache@{site}/cache.sock")
    monkeypatch.setattr(vip_files.manifest, "CACHE_MARKER", "marker")
    for name in ("pkill", "setpriv", "mariadb", "systemctl", "valkey-cli"):
        fake_program(tmp_path / "bin", name, f'echo {name} "$@" >> calls; exit 1')
    (agent,) = vip_files.build_cache_agent_files(SimpleNamespace(cached_sites=["a"]))
    for action in ("start", "stop"):
        run_shell(agent.content, action, programs=tmp_path / "bin")
    assert "setpriv --reuid=54321 " in (tmp_path / "calls").read_text()
    assert "pkill -TERM -u 54321 " in (tmp_path / "calls").read_text()


def test_sites_processes_are_killed_before_its_account_is_removed(tmp_path):
    for name in ("pkill", "userdel", "getent"):
        fake_program(tmp_path, name, f"echo {name}; exit 1")
    assert run_shell(load_script("apache/remove_account"), "webha-test", programs=tmp_path) == "pkill\nuserdel\n"


@pytest.mark.parametrize("result", [{}, {"updates": [1]}, {"updates": [{}]}, {"projects": 1}, {"projects": {}}])
def test_invalid_version_list_of_a_site_is_reported_as_unknown(tmp_path, monkeypatch, result):
    monkeypatch.setattr(checks, "run_script", Mock(return_value=result))
    checks.check_for_updates(SimpleNamespace(root=tmp_path))
    assert "invalid list" in read_report(tmp_path).unknown


def test_stale_private_lock_does_not_stop_a_run_that_is_not_root_yet(tmp_path):
    tmp_path.chmod(0o755)
    (tmp_path / "lock").touch(0o600)
    script = load_script("lock/read", LOCK_DIR=".", LOCK_FILE="lock", MAX_LOCK_BYTES=100, NO_LOCK=3)
    assert subprocess.run(["sh", "-c", script], cwd=tmp_path, user="nobody", check=False).returncode == 3
