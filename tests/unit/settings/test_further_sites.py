"""The setting further_sites: what an entry inherits, and which entries are refused."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pyinfra.api.exceptions import PyinfraError

from webha.apache.site_services import SiteServiceState, find_account_problems
from webha.apache.state import WebNode
from webha.apache.tier import find_removals
from webha.ground.problem import (
    STATUS_HINT,
    build_problem,
)
from webha.machine.sizing import Resources, choose_sizes
from webha.settings.conflicts import find_setting_conflicts
from webha.settings.further_sites import SITE_KEYS, route_overrides
from webha.settings.schema import Settings, find_invalid_value_problems
from webha.site import copy_decisions
from webha.status.site import check_each_site
from webha.status.state import ExpectedStack, LayerStatus
from webha.vip.summary_rows import build_site_rows
from webha_node.system import sites
from webha_node.system.hints import TaskHint

from ..prepared import FURTHER_SITES, prepare

SHOP = {"app": "wordpress", "server_name": "shop.example.org", "site_source": "~/shop", "php_workers": 3}
STAGING = {"staging_of": "shop", "server_name": "test.example.org"}


def find_problems(entries, **more):
    data = {"further_sites": entries, **more}
    return "\n".join(find_invalid_value_problems(data) or find_setting_conflicts(Settings(data)))


def build_entries(count):
    return {f"s{number}": {"server_name": f"s{number}.example.org"} for number in range(count)}


def test_a_further_site_gets_defaults_rather_than_the_first_sites_values_and_staging_gets_its_origins():
    first = {"site_source": "~/main", "php_settings": {"memory_limit": "1G"}, "server_aliases": ["example.org"]}
    main, shop, test = Settings({**first, "further_sites": {"shop": SHOP, "test-1": STAGING}}).by_site.values()
    assert (main.site.root, main.site.database, main.site.account.user) == (
        "/var/www/html/drupal",
        "drupal",
        "webha-main",
    )
    assert (shop.site.root, shop.site.hosts) == ("/var/www/html/drupal/.webha-further/shop", "shop.example.org")
    assert shop.php_settings == Settings.php_settings
    assert (test.site.source, test.site.app.name, test.php_workers) == ("~/shop", "wordpress", None)
    assert (test.site.database, test.site.install, test.site.is_installer_closed) == ("site_test_1", False, True)
    assert main.all_dns_names[1:] == ["example.org", "shop.example.org", "test.example.org"]


def test_user_ids_follow_from_the_names_and_never_change():
    """Restore points and the files on the volume have them."""
    assert [site.uid for site in Settings({"further_sites": {"staging": SHOP}}).sites] == [52276, 52885]


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        (["shop"], "further_sites is not shown here"),
        ({"Shop": SHOP}, "cannot be a site's name"),
        ({"../x": SHOP}, "cannot be a site's name"),
        ({"main": SHOP}, "means the first site"),
        ({"all": SHOP}, "means all sites"),
        ({"shop": {}}, "server_name is missing"),
        ({"shop": SHOP | {"server_alias": []}}, "did you mean server_aliases"),
        ({"shop": SHOP | {"vip": "10.0.0.9"}}, "vip cannot be set for a further site"),
        ({"shop": SHOP | {"app": "joomla"}}, "'shop': app is 'joomla'"),
        ({"shop": SHOP | {"site_source": "https://a:secret@example.org/x.git"}}, "'shop': site_source contains a pass"),
        ({"shop": SHOP, "two": {"server_name": "SHOP.example.org"}}, "both have the name shop.example.org"),
        ({"shop": SHOP | {"server_aliases": ["10.0.0.250"]}}, "has an IP address as a name"),
        ({"shop": SHOP | {"site_uid": 52276}}, "both have the user ID 52276"),
        ({"a-b": SHOP, "axb": {"server_name": "x.example.org"}}, "could reach each other's database"),
        ({"test": STAGING}, "name a site that is not staging (main)"),
        ({"shop": SHOP, "test": STAGING | {"app": "php"}}, "app differs"),
        ({"shop": SHOP | {"staging_allow": ["example.org"]}}, "staging_of is not"),
        ({"shop": SHOP, "test": STAGING | {"staging_allow": ["$(id)"]}}, "a host name, an address or a network"),
    ],
)
def test_an_invalid_further_site_is_refused_by_name(entries, expected):
    assert expected in find_problems(entries)
    assert "secret" not in find_problems(entries)


VALUES = (
    st.none() | st.integers() | st.sampled_from(["main", "shop", "a.example.org", ""]) | st.lists(st.text(max_size=3))
)


@given(st.dictionaries(st.sampled_from(SITE_KEYS), VALUES, max_size=3))
def test_no_entry_causes_a_traceback(entry):
    assert isinstance(find_problems({"shop": {"server_name": "shop.example.org", **entry}}), str)


def test_further_sites_need_encryption_between_the_nodes():
    assert "needs gluster_tls = True" in find_problems({"shop": SHOP}, gluster_tls=False)


def test_sites_with_accounts_cannot_return_to_apaches_user_and_removed_ones_are_named():
    nodes = {"a": WebNode(is_deployed=True, sites=("main", "shop"))}
    with pytest.raises(ValueError, match=r"further_sites = \{\}"):
        find_removals(nodes, Settings({}))
    assert find_removals(nodes, Settings({"further_sites": {}})).sites == ("shop",)


@pytest.mark.parametrize(("holders", "unsaved"), [(3, ("shop",)), (2, ("shop",)), (1, ())])
def test_removed_site_is_not_saved_again_for_a_node_that_has_missed_its_removal(holders, unsaved):
    sites = [("main", "shop")] * holders + [("main",)] * (3 - holders)
    nodes = {str(index): WebNode(is_deployed=True, sites=sites[index]) for index in range(3)}
    removals = find_removals(nodes, Settings({"further_sites": {}}))
    assert (removals.sites, removals.unsaved_sites) == (("shop",), unsaved)


def test_command_line_settings_apply_to_the_named_site_only():
    stored = {"site_source": "~/main", "further_sites": {"shop": SHOP}}
    overrides = {"site": "shop", "site_source": "~/new"}
    settings = Settings(route_overrides(stored | overrides, overrides, stored))
    assert [site.source for site in settings.sites] == ["~/main", "~/new"]


@pytest.mark.parametrize(
    ("task", "options", "expected"),
    [
        ("tasks/rollback.py", {}, "has several sites"),
        ("tasks/rollback.py", {"site": "all"}, "works on one site at a time"),
        ("deploy.py", {"site": "blgo", "server_name": "x.example.org"}, "there is no site 'blgo'"),
        ("deploy.py", {"further_sites": {"a": {"server_name": "nodoha2"}}}, "leads to a node"),
        ("tasks/copy_site.py", {"origin": "main", "to": "blog"}, "same application"),
        (
            "tasks/copy_site.py",
            {"origin": "test", "to": "main", "confirm": "hacloud", "backups": False},
            "needs a restore point",
        ),
        ("tasks/erase_site.py", {"site": "blog", "confirm": "hacloud"}, "still in use"),
        ("tasks/restore.py", {"site": "blog", "backup_target": "/srv/points"}, "restore all sites"),
    ],
)
def test_a_task_refuses_rather_than_guess_the_site(task, options, expected):
    with pytest.raises(PyinfraError, match=expected):
        prepare(task, **{"further_sites": FURTHER_SITES, **options})


def test_a_site_cannot_be_copied_to_itself():
    with pytest.raises(ValueError, match="to itself"):
        copy_decisions.select_origin_and_target(Settings({"origin": "main", "to": "main"}))


@pytest.mark.parametrize(("ram_mb", "most_sites"), [(1967, 3), (3914, 8)])
def test_more_sites_than_fit_into_memory_are_refused(ram_mb, most_sites):
    sizes = choose_sizes(Resources(ram_mb, 2), Settings({"further_sites": build_entries(most_sites - 1)}))
    assert min(sizes.site_workers.values()) >= 2
    with pytest.raises(ValueError, match="add memory"):
        choose_sizes(Resources(ram_mb, 2), Settings({"further_sites": build_entries(most_sites)}))


def test_the_sites_workers_fit_the_configured_limit_on_connections():
    settings = {"further_sites": {"shop": SHOP, "test": STAGING}, "galera_max_connections": 151}
    sizes = choose_sizes(Resources(24000, 8), Settings(settings))
    assert (sizes.site_workers, sizes.max_connections) == ({"main": 59, "shop": 3, "test": 4}, 151)


def test_a_taken_user_id_or_an_old_apache_is_refused():
    state = SiteServiceState({"ana": 50001}, {}, (), False, {}, (2, 4, 65))
    apache, taken = find_account_problems(state, {"main": 50000, "shop": 50001})
    assert ("Apache 2.4.65" in apache, "which ana has" in taken) == (True, True)
    assert find_account_problems(state, {"main": 50000}) == []  # no other site could read the only one's files


def test_only_a_further_sites_paths_are_labelled():
    root = sites.get_site_root("/srv", "shop")
    assert [sites.get_site_path("/run/a.b/c.tar.gz", folder) for folder in ("/srv", root)] == [
        "/run/a.b/c.tar.gz",
        "/run/a.b/c@shop.tar.gz",
    ]
    assert (sites.get_volume_mount(root), sites.get_site_name(root), sites.get_site_name("/srv")) == (
        "/srv",
        "shop",
        "main",
    )


def test_status_hints_name_the_site_for_tasks_that_need_it():
    expected = ExpectedStack(("web1",), Settings({"further_sites": {"shop": SHOP}}))
    layer = check_each_site(
        {},
        expected,
        lambda *_: LayerStatus("", (build_problem("unknown", f"run {TaskHint('site')}, then {STATUS_HINT}", ""),)),
    )
    assert layer.problems == (
        "site main: run tasks/site.py --data site=main, then tasks/status.py",
        "site shop: run tasks/site.py --data site=shop, then tasks/status.py",
    )


@pytest.mark.parametrize("is_installed", [True, False])
def test_deploy_summary_names_the_admin_password_only_for_sites_that_it_installs(is_installed, monkeypatch):
    for name in ("WEBHA_DRUPAL_ADMIN_PASSWORD", "WEBHA_DRUPAL_ADMIN_PASSWORD_SHOP"):
        monkeypatch.setenv(name, "secret")
    setting = {"site_install": is_installed}
    rows = build_site_rows(Settings({**setting, "further_sites": {"shop": SHOP | setting}}))
    for site, row in (("main", rows["log_in"]), ("shop", rows["page"])):
        assert ("drupal_admin_password" in row.lower()) == is_installed
        assert (f"tasks/import_site.py --data site={site}" in row) != is_installed


@pytest.mark.parametrize(("https", "scheme"), [("self-signed", "https"), ("off", "http")])
def test_deploy_summary_sends_logins_of_further_sites_to_https_if_it_is_on(https, scheme):
    rows = build_site_rows(Settings({"https": https, "further_sites": {"shop": SHOP}}))
    assert f"shop: {scheme}://shop.example.org/ as admin" in rows["page"]


def test_messages_name_the_first_site_only_if_there_are_several():
    sites_of_two_clusters = (Settings({}).site, *Settings({"further_sites": {"shop": SHOP}}).sites)
    assert [site.message_prefix for site in sites_of_two_clusters] == ["", "site main: ", "site shop: "]
