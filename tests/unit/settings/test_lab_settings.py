"""The lab and the simulated nodes have the settings that ``webha init`` writes. A plain clone has the defaults."""

import os
import shutil
from unittest.mock import patch

import pytest
from pyinfra.api.state import State
from pyinfra.context import ctx_state
from pyinfra_cli.inventory import make_inventory

from lab import access
from tests.faults.comparison import prepare_checkout
from webha.console.cluster import load_cluster
from webha.settings.folder import NEW_CLUSTER_SETTINGS, create_project_folder
from webha.settings.schema import VALIDATORS, Settings

from ..prepared import PACKAGE_DEFAULTS, RUNS, _inventory
from ..stubs import NAMES, ROOT

NAMES_AND_ADDRESSES = {"domain", "server_name", "floating_ip"}
RELEASE_SOURCES = {"drupal_archive", "drupal_feed", "drupal_releases"}  # the simulated nodes download nothing


@pytest.fixture(autouse=True)
def _lab_environment(isolated_lab_state):  # noqa: ARG001 (must be set up first)
    with patch.dict(os.environ, access.build_environment()):
        os.environ.pop("WEBHA_LAB_SETTINGS", None)
        yield


def find_changed_settings(inventory):
    settings, defaults = Settings(inventory.get_host(NAMES[0]).data.dict()), Settings({})
    keys = set(VALIDATORS) - NAMES_AND_ADDRESSES - RELEASE_SOURCES
    return {key: getattr(settings, key) for key in keys if getattr(settings, key) != getattr(defaults, key)}


def load_inventory(folder, file="inventory.py", **overrides):
    with ctx_state.use(State()):
        return make_inventory(str(folder / file), override_data=overrides, cwd=str(folder))


def test_lab_and_simulated_nodes_have_the_settings_that_webha_init_writes(tmp_path):
    create_project_folder(tmp_path)
    written = find_changed_settings(load_inventory(tmp_path))
    assert written.pop("update_checks")  # the lab must not contact the publishers
    assert written == NEW_CLUSTER_SETTINGS
    assert find_changed_settings(load_inventory(ROOT)) == written
    assert find_changed_settings(_inventory(ROOT, {}, "", RUNS, control=True)) == written


def test_inventory_with_spare_machines_gets_the_lab_settings_and_no_other_group_data():
    os.environ["WEBHA_LAB_NODES"] = "nodoha=10.0.0.133"
    assert load_inventory(ROOT, "tests/lab/more.py").get_group_data("nodes") == NEW_CLUSTER_SETTINGS


def test_webha_console_commands_get_the_lab_settings():
    settings = load_cluster(str(ROOT / "inventory.py"), ()).settings
    assert {key: getattr(settings, key) for key in NEW_CLUSTER_SETTINGS} == NEW_CLUSTER_SETTINGS


def test_clone_has_the_package_defaults_outside_the_lab():
    del os.environ["WEBHA_LAB"]
    inventory = load_inventory(ROOT)
    assert inventory.get_group_data("nodes") == {}
    assert find_changed_settings(inventory) == {}


def test_data_option_overrides_the_lab_settings():
    assert find_changed_settings(load_inventory(ROOT, **PACKAGE_DEFAULTS)) == {}


def test_setting_changed_in_a_clone_overrides_the_lab_settings(tmp_path):
    shutil.copytree(ROOT / "group_data", tmp_path / "group_data")
    shutil.copy(ROOT / "inventory.py", tmp_path)
    with (tmp_path / "group_data/all.py").open("a") as file:
        file.write('failover = "fast"\n')
    assert find_changed_settings(load_inventory(tmp_path)) == {**NEW_CLUSTER_SETTINGS, "failover": "fast"}


@pytest.mark.parametrize(
    ("data_file", "expected"), [("group_data/all.py", {}), ("group_data/nodes.py", NEW_CLUSTER_SETTINGS)]
)
def test_benchmark_uses_the_package_defaults_if_the_other_checkout_does(tmp_path, data_file, expected):
    for name in ("deploy.py", "inventory.py", "script/setup", ".venv/bin/pyinfra", data_file):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    prepare_checkout(tmp_path)
    assert find_changed_settings(load_inventory(ROOT)) == expected
