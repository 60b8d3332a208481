import pytest

from webha.ground.inventory import Node
from webha.hosts.decisions import (
    BEGIN_MARKER,
    CLOUD_INIT_PLACEHOLDERS,
    DISABLED_LINE_PREFIX,
    END_MARKER,
    add_node_entries,
    find_conflicting_entries,
    remove_node_entries,
)
from webha.settings.schema import Settings

NODES = (
    Node("nodoha", "10.0.0.133", "nodoha.gonzalonazareno.com"),
    Node("nodoha2", "10.0.0.134", "nodoha2.gonzalonazareno.com"),
    Node("nodoha3", "10.0.0.135", "nodoha3.gonzalonazareno.com"),
)
BLOCK = [
    BEGIN_MARKER,
    "10.0.0.133 nodoha.gonzalonazareno.com nodoha",
    "10.0.0.134 nodoha2.gonzalonazareno.com nodoha2",
    "10.0.0.135 nodoha3.gonzalonazareno.com nodoha3",
    END_MARKER,
]
DEBIAN = """127.0.0.1\tlocalhost
127.0.1.1\tnodoha.gonzalonazareno.com nodoha

# The following lines are desirable for IPv6 capable hosts
::1     localhost ip6-localhost ip6-loopback
ff02::1 ip6-allnodes
"""
TEMPLATE = """## template:jinja
{#
This file (/etc/cloud/templates/hosts.debian.tmpl) is only utilized
#}
127.0.1.1 {{fqdn}} {{hostname}}
127.0.0.1 localhost

::1 localhost ip6-localhost ip6-loopback
"""
TEXTS = {
    "Debian's": DEBIAN,
    "cloud-init's": TEMPLATE,
    "empty": "",
    "with the administrator's lines": "127.0.0.1 localhost\n10.9.9.9 printer # nodoha is not here\n\n\n# end\n",
    "with an indented loopback line": " 127.0.1.1   nodoha2 # mine\n\t\n",
}
for_every_hosts_file = pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS.keys())


def test_node_entries_are_added_as_one_block_at_the_end_of_the_hosts_file():
    assert add_node_entries(DEBIAN, NODES).splitlines()[-5:] == BLOCK


def test_loopback_line_with_the_nodes_own_name_is_commented_out_in_the_hosts_file():
    assert (
        DISABLED_LINE_PREFIX + "127.0.1.1\tnodoha.gonzalonazareno.com nodoha"
        in add_node_entries(DEBIAN, NODES).splitlines()
    )


@for_every_hosts_file
def test_removing_the_node_entries_restores_the_original_hosts_file(text):
    assert remove_node_entries(add_node_entries(text, NODES, CLOUD_INIT_PLACEHOLDERS)) == text


@for_every_hosts_file
def test_adding_node_entries_to_the_hosts_file_is_idempotent(text):
    once = add_node_entries(text, NODES, CLOUD_INIT_PLACEHOLDERS)
    assert add_node_entries(once, NODES, CLOUD_INIT_PLACEHOLDERS) == once


@for_every_hosts_file
def test_removing_node_entries_leaves_a_hosts_file_without_them_unchanged(text):
    assert remove_node_entries(text) == text


def test_adding_node_entries_leaves_the_other_lines_of_the_hosts_file_unchanged():
    before, after = DEBIAN.splitlines(), add_node_entries(DEBIAN, NODES).splitlines()
    assert [line for line in after[:-5] if not line.startswith(DISABLED_LINE_PREFIX)] == [before[0], *before[2:]]


@pytest.mark.parametrize(
    "line",
    [
        "127.0.0.1 localhost nodoha",
        "127.0.1.1 somebody",
        "127.0.1.1 nodoha22",
        "# 127.0.1.1 nodoha",
        "127.0.1.1 printer # nodoha",
        "10.0.0.99 nodoha",
        "::1 nodoha",
    ],
)
def test_hosts_line_is_kept_unless_it_maps_a_node_name_to_an_extra_loopback_address(line):
    assert line in add_node_entries(line + "\n", NODES).splitlines()


@pytest.mark.parametrize("name", ["nodoha", "nodoha3", "nodoha2.gonzalonazareno.com"])
def test_hosts_line_that_maps_a_node_name_to_an_extra_loopback_address_is_commented_out(name):
    assert (
        add_node_entries(f"127.0.1.1 {name} other\n", NODES).splitlines()[0]
        == f"{DISABLED_LINE_PREFIX}127.0.1.1 {name} other"
    )


@pytest.mark.parametrize(
    ("line", "node"),
    [
        (
            "10.9.9.9 nodoha2",
            "nodoha's /etc/hosts says that nodoha2 is 10.9.9.9 (10.9.9.9 nodoha2), but it must be 10.0.0.134",
        ),
        ("10.9.9.9 printer NODOHA3 # old", "nodoha3 is 10.9.9.9"),
        ("127.0.0.1 localhost nodoha2", "nodoha2 is 127.0.0.1"),
        ("10.9.9.9 nodoha", "nodoha is 10.9.9.9"),
    ],
)
@pytest.mark.parametrize("after", [False, True])
def test_hosts_line_that_maps_a_node_to_a_wrong_address_is_reported_as_a_conflict(line, node, after):
    text = add_node_entries(DEBIAN, NODES) + f"{line}\n" if after else add_node_entries(f"{line}\n{DEBIAN}", NODES)
    (conflict,) = find_conflicting_entries(text, NODES, "nodoha")
    assert node in conflict
    assert conflict.endswith("remove that line")


@pytest.mark.parametrize(
    "line",
    [
        "127.0.0.1 localhost nodoha",
        "127.0.1.1 nodoha",
        "10.0.0.134 nodoha2 db",
        "10.9.9.9 nodoha22 printer",
        "# 10.9.9.9 nodoha2",
        "# was\x0c10.9.9.9 nodoha2",
        "::1 nodoha2",
        "127.0.1.1 nodoha2",
        "203.0.113.5 nodoha2.gonzalonazareno.com",
        "",
    ],
)
def test_harmless_hosts_lines_are_not_reported_as_conflicts(line):
    assert find_conflicting_entries(add_node_entries(f"{line}\n{DEBIAN}", NODES), NODES, "nodoha") == []


def test_loopback_line_with_cloud_init_placeholders_is_commented_out_only_in_the_hosts_template():
    line = "127.0.1.1 {{fqdn}} {{hostname}}"
    assert DISABLED_LINE_PREFIX + line in add_node_entries(TEMPLATE, NODES, CLOUD_INIT_PLACEHOLDERS).splitlines()
    assert line in add_node_entries(TEMPLATE, NODES).splitlines()


def test_changed_node_address_replaces_the_old_entry_in_the_hosts_file():
    old = add_node_entries(DEBIAN, (Node("nodoha", "10.0.0.9", "nodoha.gonzalonazareno.com"), *NODES[1:]))
    assert add_node_entries(old, NODES) == add_node_entries(DEBIAN, NODES)


def test_hosts_file_lines_added_by_hand_after_the_node_entries_are_kept():
    text = add_node_entries(DEBIAN, NODES) + "10.9.9.9 printer\n"
    assert "10.9.9.9 printer" in add_node_entries(text, NODES).splitlines()
    assert remove_node_entries(text) == DEBIAN + "10.9.9.9 printer\n"


def test_hosts_file_lines_after_the_node_entries_are_kept_even_if_the_blocks_end_comment_is_missing():
    text = add_node_entries(DEBIAN, NODES).replace(END_MARKER + "\n", "") + "10.9.9.9 printer\n"
    assert "10.9.9.9 printer" in add_node_entries(text, NODES).splitlines()


def test_hosts_file_maps_site_names_to_loopback_unless_another_line_already_lists_them():
    names = ["www.example.org", "own.example.org", NODES[0].fqdn]
    text = add_node_entries(f"192.0.2.1 Own.example.org\n{DEBIAN}", NODES, site_names=names)
    assert [line for line in text.splitlines() if line.startswith("127.0.80.1")] == ["127.0.80.1 www.example.org"]
    assert remove_node_entries(text) == f"192.0.2.1 Own.example.org\n{DEBIAN}"


@pytest.mark.parametrize(
    ("settings", "names"),
    [
        ({}, ["www.example.org", "example.org"]),
        ({"site_mail_relay": "Example.org:587"}, ["www.example.org"]),
        ({"backup_target": "sftp://backup@example.org//srv"}, ["www.example.org"]),
        ({"trusted_proxies": ["10.0.0.2"]}, []),
        ({"trusted_proxies": ["10.0.0.2"], "resolve_site_locally": True}, ["www.example.org", "example.org"]),
        ({"resolve_site_locally": False}, []),
    ],
)
def test_site_hostname_is_not_mapped_to_loopback_if_it_also_names_a_proxy_mail_relay_or_backup_host(settings, names):
    site = {"server_name": "WWW.example.org", "server_aliases": ["example.org"]}
    assert Settings(site | settings).local_site_names == names
