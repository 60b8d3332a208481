"""Settings that are valid on their own but do not fit together."""

import pytest

from webha.settings.conflicts import find_setting_conflicts
from webha.settings.schema import Settings

BALANCED = {"vip": None, "web_sources": ["10.0.0.2"]}
PUBLIC = {"vip": "192.0.2.10", "vip_interface": "eth1"}


@pytest.mark.parametrize(
    "data",
    [
        {},
        BALANCED,
        {**PUBLIC, "vip_gateway": "192.0.2.1", "vip6": "2001:db8::10", "vip6_gateway": "fe80::1"},
        {"https": "acme", "server_name": "www.example.org"},
        {"active_port": 80},
        {"app": "wordpress", "writable_folders": {"wp-content/plugins/a/tmp": "cache", "wp-content/cache": None}},
    ],
)
def test_consistent_settings_are_accepted(data):
    assert find_setting_conflicts(Settings(data)) == []


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ({**BALANCED, "vip_interface": "eth1"}, "vip_interface is set, but vip is None"),
        ({**BALANCED, "openstack_cloud": "lab"}, "openstack_cloud is set, but vip is None"),
        ({"vip6": "2001:db8::10"}, "vip6 is set, but vip_interface is None"),
        ({**BALANCED, "web_sources": []}, "nobody could reach the site"),
        ({**BALANCED, "active_port": 443}, "which Apache already uses"),
        ({**PUBLIC, "vip_gateway": "192.0.2.10"}, "vip_gateway is the same address as vip"),
        ({**PUBLIC, "vip6": "fe80::10"}, "visitors cannot reach"),
        ({"proxy_protocol": True}, "trusted_proxies is empty"),
        ({"trusted_proxies": ["0.0.0.0/0"]}, "any visitor could forge"),
        ({"proxy_protocol_checks": True}, "set both or neither"),
        ({"https": "acme"}, "set it to a DNS name that you own"),
        ({"https": "acme", "server_name": "192.0.2.10"}, "set it to a DNS name that you own"),
        ({"writable_folders": {"modules": "public"}}, "modules is read-only code"),
        ({"writable_folders": {"sites/default/tmp": "private"}}, "write below sites/default/files"),
        ({"app": "wordpress", "writable_folders": {"wp-content": "public"}}, "wp-content/plugins is read-only code"),
        ({"app": "wordpress", "writable_folders": {"wp-content/cache/a": "public"}}, "write below wp-content/cache"),
        ({"app": "php", "writable_folders": {"files": "private"}}, "which covers files"),
    ],
)
def test_conflicting_settings_are_rejected_with_an_explanation(data, message):
    (problem,) = find_setting_conflicts(Settings(data))
    assert message in problem
