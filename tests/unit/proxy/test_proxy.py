"""The PHP proxy's settings, sizes and counters. tests/lab/test_php_proxy.py runs the real HAProxy."""

import os
from pathlib import Path

import pytest

from tests.unit.prepared import get_cached_plan
from tests.unit.stubs import run_probe
from webha.layers.lists import list_deploy_packages, list_ports
from webha.machine.sizing import Resources, choose_sizes
from webha.proxy.files import describe_site, list_unnamed_balancers
from webha.proxy.rendering import OwnConnection
from webha.settings.conflicts import find_setting_conflicts
from webha.settings.schema import Settings
from webha_node.monitor.watch import queue_timeouts
from webha_node.web import proxy

# Some rows and columns of HAProxy 3.0's "show stat".
STATISTICS = """\
# pxname,svname,qcur,scur,econ,status,
php:shop,FRONTEND,,18,,OPEN,
direct:shop,BACKEND,0,6,4,UP,
shared:shop,local,0,2,0,no check,
shared:shop,node:nodoha2,0,4,3,UP,
shared:shop,BACKEND,0,6,{errors},UP,
held:shop,BACKEND,0,2,0,UP,
peer:database:shop,local,0,5,0,no check,
peer:database:shop,BACKEND,0,5,0,UP,
shared:main,BACKEND,0,0,0,UP,

"""


def test_a_cluster_without_either_setting_gets_no_proxy_package_port_or_operation():
    assert "haproxy" not in list_deploy_packages(Settings({"client_limits": False}))
    plan = get_cached_plan("deploy.py", client_limits=False)
    assert [name for name in plan.operations if "proxy" in name.lower()] == []
    limited, shared = Settings({"client_limits": True}), Settings({"render_on_all_nodes": True})
    assert "haproxy" in list_deploy_packages(limited)
    assert list_ports(limited) == list_ports(Settings({}))
    assert [(port.first, port.source) for port in set(list_ports(shared)) - set(list_ports(limited))] == [
        (8083, "nodes")
    ]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"app": "php"}, "is for Drupal and WordPress"),
        ({"galera_tls": False}, "needs galera_tls = True"),
        ({"render_port": 8081}, "choose a free port"),
    ],
)
def test_rendering_on_all_nodes_is_refused_where_it_cannot_work(settings, message):
    (problem,) = find_setting_conflicts(Settings({"render_on_all_nodes": True, **settings}))
    assert message in problem


@pytest.mark.parametrize("cores", [1, 2, 8])
@pytest.mark.parametrize("workers", [3, 4, 15, 64, 200])
def test_neither_one_client_nor_anonymous_pages_can_take_all_workers(cores, workers):
    data = Settings({"render_on_all_nodes": True, "php_workers": workers})
    site = describe_site(data, choose_sizes(Resources(16000, cores), data), peer_count=2)
    assert 0 < 2 * site.client_workers < workers
    assert 0 < site.local_workers <= site.alone_workers < workers


@pytest.mark.parametrize(("connections", "peer_workers"), [(151, 10), (230, 50), (135, 8)])
def test_other_nodes_get_only_as_many_pages_as_the_active_node_has_spare_connections(connections, peer_workers):
    data = Settings({"render_on_all_nodes": True, "php_workers": 100, "galera_max_connections": connections})
    sizes = choose_sizes(Resources(16000, 8), data)
    assert describe_site(data, sizes, peer_count=2).peer_workers == peer_workers


def test_a_load_balancer_that_hides_its_visitors_does_not_count_as_one_client():
    balanced = {"vip": None, "web_sources": ["10.0.0.2"]}
    assert list(list_unnamed_balancers(Settings(balanced))) == ["10.0.0.2"]
    assert not list_unnamed_balancers(Settings(balanced | {"trusted_proxies": ["10.0.0.2"]}))


@pytest.mark.parametrize(
    ("settings", "local_name", "local", "culprit"),
    [
        ("WEBHA_DATABASE_SOCKET", "settings.local.php", "$config['a'] = 1;\n// $databases['default']['default']", None),
        ("WEBHA_DATABASE_SOCKET", "settings.local.php", '$databases["default"]["default"] = [];', "settings.local.php"),
        ("WEBHA_DATABASE_SOCKET", "wp-config.local.php", "define('DB_HOST', 'localhost');", "wp-config.local.php"),
        ("include 'settings.webha.php';", "settings.local.php", "$databases['default']['default'] = [];", None),
        ("$databases = [];", "settings.local.php", "", "settings.php"),
    ],
)
def test_settings_that_would_write_to_a_passive_nodes_database_are_found(
    tmp_path, settings, local_name, local, culprit
):
    (tmp_path / "settings.php").write_text(settings)
    (tmp_path / local_name).write_text(local)
    found = run_probe(OwnConnection(), settings=str(tmp_path / "settings.php"))
    assert [Path(path).name for path in found] == ([culprit] if culprit else [])


def test_a_drain_waits_for_earlier_pages_and_other_nodes_connections_but_not_for_held_pages(monkeypatch):
    monkeypatch.setattr(proxy, "send_command", lambda _: STATISTICS.format(errors=3))
    monkeypatch.setattr(proxy, "DRAIN_TIMEOUT_SECONDS", 0)
    assert proxy.count_open_pages(proxy.read_statistics(), "shop") == 6 + 5
    assert not proxy.drain_pages("shop")
    assert proxy.drain_pages("main")


def test_a_node_without_the_proxy_has_nothing_to_drain(monkeypatch, tmp_path):
    monkeypatch.setattr(proxy, "ADMIN_SOCKET", str(tmp_path / "missing"))
    assert proxy.drain_pages("main")


def test_only_new_queue_timeouts_mark_a_site_as_overloaded(monkeypatch, tmp_path):
    marker, watcher = tmp_path / "overloaded", queue_timeouts.QueueTimeoutWatcher()
    monkeypatch.setattr(queue_timeouts, "get_overload_marker", lambda _: marker)
    for errors, is_marked in ((9, False), (9, False), (3, False), (4, True)):  # a reload resets the counters
        monkeypatch.setattr(proxy, "send_command", lambda _, errors=errors: STATISTICS.format(errors=errors))
        watcher.mark_overloaded_sites()
        assert marker.exists() == is_marked


def test_a_link_in_place_of_the_overload_marker_is_not_followed(monkeypatch, tmp_path):
    marker, target = tmp_path / "overloaded", tmp_path / "target"
    target.touch(0o600)
    os.utime(target, (0, 0))
    marker.symlink_to(target)
    monkeypatch.setattr(queue_timeouts, "get_overload_marker", lambda _: marker)
    queue_timeouts._touch_marker("")
    assert (target.stat().st_mtime, target.stat().st_mode & 0o777) == (0, 0o600)
