"""Confine the node programs to a temporary folder, and replace what needs a cluster."""

import os
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from webha_node import entry, values
from webha_node.backup import consistency, coordinator, locks, scratch_database, staging
from webha_node.bricks import comparison, site_check
from webha_node.gluster import healing
from webha_node.site import program as site_program
from webha_node.site.transfer import exporter
from webha_node.site_copy import program as copy_program
from webha_node.system import sql, vip
from webha_node.trees import copying
from webha_node.web import apache, fpm, object_cache, proxy
from webha_node.web.account import Account

from ..node.mariadb import LARGEST, MEMORY
from . import shortcuts

SYSTEM_FOLDERS = ("/etc/", "/run/", "/var/", "/usr/local/")


@contextmanager
def open_workspace() -> Iterator[Path]:
    """Yield a temporary folder in memory, in which a MariaDB with binary logs runs in place of the node's own."""
    os.environ["TZ"] = "UTC"  # as on the lab's nodes
    time.tzset()
    with (
        tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as directory,
        pytest.MonkeyPatch.context() as monkeypatch,
    ):
        workspace = Path(directory)
        monkeypatch.setattr(sql, "SOCKET_PATH", f"{workspace}/server/mysql.sock")
        shortcuts.reuse_empty_data_directory(monkeypatch, workspace / "empty-database")
        shortcuts.skip_restic_locks(monkeypatch)
        shortcuts.reuse_snapshot_listings(monkeypatch)
        shortcuts.reuse_database_client(monkeypatch)
        run_server = scratch_database.run_scratch_server
        scratch = workspace / "scratch"  # a socket's path may have only 107 characters
        scratch.mkdir()
        monkeypatch.setattr(scratch_database, "run_scratch_server", lambda _, *options: run_server(scratch, *options))
        with run_server(workspace, "unused", "utf8mb4", "utf8mb4_general_ci", LARGEST) as server:
            server.run_query("SET GLOBAL binlog_expire_logs_seconds=0")
            yield workspace


def redirect_paths(monkeypatch: pytest.MonkeyPatch, folder: Path) -> None:
    """Move all system paths of the imported node modules below ``folder``."""
    modules = [module for name, module in sys.modules.items() if name.startswith("webha_node.")]
    for module in modules:
        for name, value in list(vars(module).items()):
            is_system_path = isinstance(value, str | Path) and str(value).startswith(SYSTEM_FOLDERS)
            if name.isupper() and is_system_path:
                monkeypatch.setattr(module, name, type(value)(f"{folder}{value}"))
    for name in ("etc/webha", "run/webha", "var/lib/webha", "var/tmp"):
        (folder / name).mkdir(parents=True)

    def make_export_folder(prefix: str, **_options: str) -> str:
        return tempfile.mkdtemp(prefix=prefix, dir=folder / "var/tmp")

    # These paths are a literal and a default argument.
    monkeypatch.setattr(exporter, "tempfile", SimpleNamespace(**vars(tempfile) | {"mkdtemp": make_export_folder}))
    for module in (entry, copy_program, site_program):
        monkeypatch.setattr(module, "load_values", partial(values.load_values, path=values.NODE_CONFIG_PATH))


def stub_cluster(monkeypatch: pytest.MonkeyPatch, volume: Path) -> None:
    """Replace Gluster, the virtual IP, the web server and the sites' Unix accounts."""
    monkeypatch.setattr(Path, "is_mount", lambda path: path == volume)
    monkeypatch.setattr(vip, "is_vip_local", lambda _address: True)
    monkeypatch.setattr(site_check, "compare_bricks", lambda *_arguments: comparison.Comparison())
    monkeypatch.setattr(locks, "MOUNT_CACHE_SECONDS", 0)
    monkeypatch.setattr(coordinator, "ACTIVE_NODE_DELAY_SECONDS", 0)
    monkeypatch.setattr(consistency, "_snapshot_with_local_pause", lambda take_snapshot, _label: take_snapshot())
    monkeypatch.setattr(copying, "PARALLEL_WRITERS", 2)
    monkeypatch.setattr(staging, "_MACHINE_INFO_COMMANDS", {})
    monkeypatch.setattr(staging, "_MACHINE_CONFIG_FILES", ())
    monkeypatch.setattr(Account, "user", "root")
    monkeypatch.setattr(Account, "_build_launcher", lambda *_: ())
    for module, name in (
        (healing, "wait_until_healed"),
        (apache, "reload_apache"),
        (apache, "empty_page_cache"),
        (fpm, "clear_code_caches"),
        (object_cache, "empty_cache"),
        (proxy, "drain_pages"),
        (proxy, "hold_pages"),
        (os, "sync"),
    ):
        monkeypatch.setattr(module, name, lambda *_arguments, **_options: None)
