"""A run without one node refuses what needs it, and bans that node for as long as necessary."""

import pytest

from webha.deployment import absent_nodes
from webha_node.system import behind, maintenance


@pytest.mark.parametrize(
    ("path", "subject"),
    [
        ("innodb_buffer_pool_size", "MariaDB"),
        ("gluster_tls", "Gluster"),
        ("failover", "Corosync or Pacemaker"),
        ("vip", "Gluster"),
        ("php_settings", None),
        ("php_workers", None),
        ("alert_mail", None),
        ("server_aliases", None),
    ],
)
def test_deploy_without_a_node_refuses_only_the_settings_of_the_clustered_daemons(path, subject):
    messages = absent_nodes.describe_refused_changes([path], ["web3"])
    expected = [f"{path} changes {subject}, which is not safe without web3"] if subject else []
    assert [message.partition(":")[0] for message in messages] == expected


@pytest.mark.parametrize(
    ("changes", "options", "kind"),
    [
        ([], {}, "release"),
        (["site_source"], {}, "release"),
        (["backup_target"], {}, "settings"),
        ([], {"is_deploy": True}, "settings"),
        (["drupal_db_password"], {"cleaned_site": "my-shop"}, "clean_my-shop"),
    ],
)
def test_ban_says_what_the_node_has_missed_and_is_read_back_from_the_cib(monkeypatch, tmp_path, changes, options, kind):
    bans = absent_nodes.choose_bans(["web3.example"], changes, **{"is_deploy": False, "cleaned_site": ""} | options)
    assert bans == [("run", "web3.example"), (kind, "web3.example")]
    constraints = "".join(ban.create_command[-1] for ban in bans) + '<rsc_location id="cli-ban-HA_VIP-on-web1"/>'
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    maintenance.CIB_PATH.write_text(
        f"<cib><configuration><constraints>{constraints}</constraints></configuration></cib>"
    )
    assert (behind.read_bans(), behind.read_bans("web1")) == (bans, [])
