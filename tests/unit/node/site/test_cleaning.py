"""The parts of ``webha clean`` and of the sites' sandbox that need no node. tests/lab kills real processes."""

import os
import subprocess
import sys
from types import SimpleNamespace

import pytest

from webha_node.gluster import healing
from webha_node.monitor import site_limits
from webha_node.site import closure, code_runner, layout, webroot
from webha_node.site.apps import WORDPRESS
from webha_node.site.cleaning import findings, processes
from webha_node.system import sites
from webha_node.system.refusal import ChangeError
from webha_node.web.account import Account

from ..backup.test_staging import read_files, write_files

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@needs_root
def test_scripts_links_and_pipes_are_listed_with_escaped_names(tmp_path, monkeypatch):
    monkeypatch.setattr(findings, "load_values", lambda *_: None)
    monkeypatch.setattr(healing, "find_readable_copy", lambda _, root: root)
    uploads = write_files(tmp_path / WORDPRESS.uploads, {"a.jpg": "photo", "b.ico": "GIF <?PHP", "\x1b.php.txt": ""})
    write_files(uploads.parent, {"wp-config.local.php": "<?php define('AUTH_KEY', 'x');"})
    os.chown(uploads, 33, 33)
    os.mkfifo(uploads / "pipe")
    (uploads / "link").symlink_to("/")
    lines = findings.format_findings(findings.search_files(tmp_path, WORDPRESS)).replace(f"{WORDPRESS.uploads}/", "")
    assert lines.splitlines()[1:] == [
        *(r"  '\x1b.php.txt'", "  b.ico", "  link -> /", "  pipe (a pipe or socket)"),
        *("Your files with old salts: 1", "  .webha-site/wp-config.local.php"),
    ]


def test_emptying_the_sessions_follows_no_link(tmp_path):
    write_files(tmp_path, {"sessions/a/b": "", "outside/file": "kept"})
    (tmp_path / "sessions/link").symlink_to(tmp_path / "outside")
    processes.empty_folder(tmp_path / "sessions")
    assert (list((tmp_path / "sessions").iterdir()), read_files(tmp_path)) == ([], {"outside/file": "kept"})


def test_closed_site_stays_closed_while_the_volume_is_not_mounted(tmp_path):
    marker, states = write_files(tmp_path, {closure.MARKER: ""}) / closure.MARKER, []
    for change in (marker.touch, lambda: marker.parent.rename(tmp_path / "gone"), marker.parent.mkdir):
        change()
        closure.follow_marker(tmp_path)
        states.append(closure.get_local_marker(tmp_path).exists())
    assert states == [True, True, False]


def test_process_that_the_sites_code_leaves_behind_does_not_hold_the_command():
    assert code_runner.run_site_code(("sh", "-c", "sleep 600 & cat"), 300, "answer").stdout == "answer"


def test_sites_code_is_stopped_if_it_prints_too_much(monkeypatch):
    monkeypatch.setattr(code_runner, "MAX_OUTPUT_BYTES", 10**6)
    with pytest.raises(ChangeError, match="1 MB of output"):
        code_runner.run_site_code(("sh", "-c", "head -c 2000000 /dev/zero; sleep 600"), 300)


@needs_root
def test_sandbox_allows_files_but_no_links_and_no_pipes(tmp_path):
    script = "deny_system_calls(DENIED_CALLS + LINK_CALLS); os.system('mkfifo pipe; ln -s / link; touch file')"
    subprocess.run((sys.executable, "-c", f"from webha_node.web.sandbox import *; {script}"), cwd=tmp_path, check=True)
    assert [path.name for path in tmp_path.iterdir()] == ["file"]


def test_reached_limit_is_reported_for_a_while_and_again_when_it_recurs(tmp_path, monkeypatch):
    monkeypatch.setattr(sites, "CONFIG_DIR", write_files(tmp_path / "sites", {"my-blog/a": "", "other/a": ""}))
    monkeypatch.setattr(site_limits, "CGROUP_DIR", tmp_path)
    monkeypatch.setattr(site_limits, "EVENTS_PATH", tmp_path / "events.json")
    monkeypatch.setattr(site_limits, "_list_sites_without_connections", list)
    reports = []
    for now, kills in ((1, 0), (2, 1), (500, 1), (700, 1), (800, 2)):
        monkeypatch.setattr(site_limits, "time", SimpleNamespace(monotonic=lambda now=now: now))
        write_files(tmp_path / Account("my-blog").slice, {"memory.events": f"max 9\noom_kill {kills}\n"})
        reports.append("".join(problem.about for problem in site_limits.find_problems(str(tmp_path), "", "ha")))
    assert reports == ["", "my-blog/memory", "my-blog/memory", "", "my-blog/memory"]


def test_root_makes_no_readable_copy_of_a_linked_top_level_htaccess(tmp_path, disk):
    release = write_files(disk / "1-local", {"index.php": ""})
    (release / ".htaccess").symlink_to(write_files(tmp_path / "outside", {"file": "Redirect /marker /"}) / "file")
    (tmp_path / layout.CURRENT_LINK).symlink_to(release)
    webroot.update_document_root(tmp_path)
    assert (webroot.get_document_root(tmp_path) / ".htaccess").readlink() == release / ".htaccess"
    assert not (disk / webroot.HTACCESS_COPIES_NAME).exists()
