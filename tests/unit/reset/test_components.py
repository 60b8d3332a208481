"""The runtime files, accounts and packages that each layer's reset removes, and those that it keeps."""

import re
from fnmatch import fnmatch

import pytest
from pyinfra.api.command import StringCommand

from webha.apache.editor import Editor
from webha.galera.facts import AccountGrants, Galera
from webha.galera.manifest import TRANSFER_ACCOUNT
from webha.ground import probe
from webha.layers.lists import list_managed_paths
from webha.reset import operations
from webha.reset.decisions import IS_MANAGED_PATH_SCRIPT, find_removable_packages
from webha.reset.facts import LayerLeftovers
from webha.site.facts import SiteInstallation
from webha.site.manifest import HEALTH_ACCOUNT
from webha_node.launcher import BYTECODE_CACHE_DIR

from ..galera.test_galera import BARE, stopped, synced
from ..prepared import prepare
from ..stubs import ROOT, execute, execute_operation


def remove_account(found_grants, member=None, **kwargs):
    return execute_operation(
        operations.remove_database_account,
        **{**HEALTH_ACCOUNT, **kwargs},
        facts={Galera: member or synced(), AccountGrants: found_grants},
    )


def test_reset_drops_a_database_account_whose_grants_are_as_deployed():
    assert remove_account({"USAGE"}).text.endswith("webha www-data")
    assert remove_account({"RELOAD", "PROCESS", "LOCK TABLES", "BINLOG MONITOR"}, **TRANSFER_ACCOUNT).text.endswith(
        "webha mysql"
    )


@pytest.mark.parametrize(
    "grants",
    [set(), {"USAGE", "SELECT ON `shop`.*"}, {"USAGE", "GRANT OPTION"}, {"SELECT"}, {"ALL PRIVILEGES"}],
    ids=["none", "reads another database", "may grant", "reads all", "MariaDB's own"],
)
def test_reset_keeps_a_database_account_whose_grants_differ_from_the_deployed_ones(grants):
    assert remove_account(grants).idle


def test_reset_skips_database_accounts_if_mariadb_is_down_and_refuses_if_grants_are_unknown():
    assert remove_account({"USAGE"}, BARE).idle
    assert remove_account({"USAGE"}, stopped(unit="active")).idle
    assert remove_account(None).refused


def test_every_run_webha_path_in_the_source_is_listed_for_removal_by_reset():
    """Daemons' digest files are listed with their units, and the bytecode cache is removed with the archive."""
    listed = {*list_managed_paths(13), str(BYTECODE_CACHE_DIR), *Editor("main").part.paths}  # those get a site's label
    referenced = set()
    for path in [*(ROOT / "src").rglob("*.py"), *(ROOT / "templates").rglob("*.j2")]:
        referenced |= set(re.findall(r"/run/webha[-/][a-z][A-Za-z0-9./_-]*[a-z0-9]", path.read_text()))
    assert len(referenced) > 8
    assert referenced - listed == set()


@pytest.mark.parametrize("path", ["/run/webha/stepped-aside", "/run/webha/detached", "/run/webha-install.lock"])
def test_reset_recognises_run_webha_files_as_created_by_the_deploy_but_not_similarly_named_paths(path):
    patterns = re.search(r"case \$1 in (\S+)\)", IS_MANAGED_PATH_SCRIPT)[1].split("|")
    assert any(fnmatch(path, pattern) for pattern in patterns)
    assert not any(fnmatch("/run/webhard", pattern) for pattern in patterns)


def list_reset_operations(*names):
    plan = prepare("tasks/reset.py", confirm="hacloud", layer=",".join(names) or None)
    return plan.operations


def test_galera_recovery_service_is_removed_by_the_pacemaker_reset_step_before_mariadb_is_removed():
    assert "Reset cluster: Galera recovery service" in list_reset_operations("cluster")
    assert not [operation for operation in list_reset_operations("galera") if "recovery service" in operation]
    full_reset = list_reset_operations()
    assert full_reset.index("Reset cluster: Galera recovery service") < full_reset.index("Reset galera: MariaDB")


def test_reset_drops_database_accounts_before_it_removes_mariadb():
    full_reset = list_reset_operations()
    assert full_reset.index("Reset drupal: health page's database account") < full_reset.index("Reset galera: MariaDB")
    assert full_reset.index("Reset galera: state transfer account") < full_reset.index("Reset galera: MariaDB")


def list_packages_to_purge(installed, record, history="", manual=(), superfluous=()):
    frames = {
        "packages": [f"ii  {package}" for package in installed],
        "record": record,
        "history": history.splitlines(),
        "manual": manual or installed,
        "superfluous": superfluous,
        "paths": [],
    }
    output = [
        line
        for name, lines in frames.items()
        for line in (f"@@webha-begin {name}", *lines, "", f"@@webha-end {name} 0")
    ]
    return LayerLeftovers().process(output).packages


def test_reset_removes_curl_only_if_the_deploy_installed_it():
    assert list_packages_to_purge(["apache2", "curl"], ["apache2"]) == ("apache2",)
    assert list_packages_to_purge(["apache2", "curl"], ["apache2", "curl"]) == ("apache2", "curl")


def test_reset_keeps_a_package_that_an_administrator_reinstalled():
    history = "Start-Date: x\nCommandline: apt install curl\nInstall: curl:amd64 (8.14)\n"
    assert list_packages_to_purge(["apache2", "curl"], ["apache2", "curl"], history) == ("apache2",)


def test_reset_keeps_an_automatically_installed_package_that_another_package_needs():
    assert list_packages_to_purge(["curl"], ["curl"], manual=["htop"]) == ()
    assert list_packages_to_purge(["curl"], ["curl"], manual=["htop"], superfluous=["curl"]) == ("curl",)


def test_partial_reset_keeps_packages_that_a_remaining_component_still_needs():
    """The position of a package in its layer's list does not affect whether it is removed."""
    lists = {"cluster": ["python3", "crmsh", "corosync"], "apache": ["curl", "apache2", "python3"]}
    assert find_removable_packages(lists, "cluster", ("cluster",)) == ("crmsh", "corosync")
    assert find_removable_packages(lists, "apache", ("apache", "cluster")) == ("curl", "apache2", "python3")


@pytest.mark.parametrize("leftover", [".webha-ready.nodoha2", ".webha-new", "lost+found"])
def test_leftover_health_check_files_and_lost_and_found_are_not_mistaken_for_a_users_own_site(tmp_path, leftover):
    (tmp_path / leftover).write_text("1795600000\n")
    command = SiteInstallation().command(str(tmp_path), "drupal", "drupal")
    script = probe.find_command(command, "code")
    answer = execute_text(script)
    assert answer == "none"
    (tmp_path / "shop.php").write_text("")
    assert execute_text(script) == "foreign"


def execute_text(script):
    return execute(StringCommand(script)).stdout.strip()
