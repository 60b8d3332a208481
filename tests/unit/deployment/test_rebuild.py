"""A rebuilt folder has the recorded values, and a record is only ever data."""

from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from webha.cli.commands import cli
from webha.console.cluster import load_cluster
from webha.deployment import rebuild, record
from webha.deployment.values import collect_values
from webha.settings.folder import InventoryEntry
from webha.settings.schema import Settings

from .folders import LAPTOP, SHOP, build_record

CODE = "'\"); open('ran', 'w'); (\"\\ ñ"
FENCING = {"nodoha": {"agent": "fence_ipmilan", "ip": "10.0.1.1"}}


@pytest.fixture(autouse=True)
def _work_in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def read_folder():
    data = {login.name: login.data for login in load_cluster("inventory.py", ()).logins}
    return collect_values({name: Settings(values) for name, values in data.items()}, data)


def test_rebuilt_folder_has_exactly_the_recorded_values_and_runs_none_of_them():
    Path("rules").write_bytes("Redirect /año /b\r\n".encode())
    settings = {
        "site_title": CODE,
        "site_build": CODE,
        "alert_url": "https://a.org/s3cret",
        "php_settings": {"memory_limit": None},
        "apache_rules": "rules",
        "further_sites": {"shop": SHOP["shop"] | {"apache_rules": "rules", "site_title": CODE}},
    }
    deployed = build_record((LAPTOP, settings))
    on_one_node = {"nodes/nodoha/ssh_hostname": "a.org", "nodes/nodoha/ssh_port": 2222, "nodes/nodoha2/metrics": True}
    deployed = replace(deployed, values=deployed.values | on_one_node)
    plan = rebuild.plan_folder(deployed, {})
    rebuild.write_folder(plan, "debian")
    assert read_folder() == deployed.values
    assert not Path("ran").exists()
    shown = "\n".join(rebuild.describe_plan(plan))
    assert f"site_build = {CODE!r}" in shown.partition("Commands that will run")[2]
    assert "s3cret" not in shown
    assert rebuild.list_remaining_tasks(plan)[0].startswith("further_sites/shop/site_source names 'shop.tar'")


def test_folder_for_new_machines_lists_the_secrets_and_fence_devices_that_it_leaves_out():
    texts = record.format_files(build_record((LAPTOP, {"fencing": FENCING, "alert_url": "https://a.org/s3cret"})))
    del texts[record.PRIVATE_FILE_NAME]
    nodes = [InventoryEntry(f"web{number}", f"10.9.0.{number}") for number in (1, 2, 3)]
    plan = rebuild.plan_folder(record.parse_files(texts), {}, nodes)
    rebuild.write_folder(plan, None)
    assert read_folder() == {f"nodes/{node.name}/address": node.address for node in nodes}
    tasks = "\n".join(rebuild.list_remaining_tasks(plan))
    assert all(
        phrase in tasks for phrase in ("Set alert_url again", "fencing is left out", "vip 10.0.0.250 is outside")
    )


@pytest.mark.parametrize(
    "values",
    [
        {"import os; x": 1},
        {"ssh_config_file": "config"},
        {"further_sites/../apache_rules": "text"},
        {"nodes/nodoha/ssh_hostname": "-oProxyCommand=x"},
        {"nodes/nodoha/ssh_port": "22"},
        {"nodes/nodoha/address": 167772293},
        {"nodes/@local/address": "10.0.0.9"},
        {"vip": ["10.0.0.1"]},
    ],
)
def test_record_with_an_unknown_name_or_an_invalid_value_is_refused(values):
    deployed = build_record((LAPTOP, {}))
    with pytest.raises(ValueError, match="the record"):
        rebuild.plan_folder(replace(deployed, values=deployed.values | values), {})


@pytest.mark.parametrize(
    ("arguments", "exit_code", "phrase"),
    [
        ("new", 3, "add --from or --backup-target"),
        ("new --from=-x", 2, "is not [USER@]HOST[:PORT]"),
        ("new --backup-target /srv/a", 2, "--node for each new machine"),
        (
            "new --backup-target /srv/a --node a=127.0.0.2 --node b=127.0.0.3 --node c=127.0.0.4",
            3,
            "new/secrets/backup_password",
        ),
    ],
)
def test_pull_with_incomplete_options_names_what_is_missing_and_leaves_nothing(arguments, exit_code, phrase):
    result = CliRunner().invoke(cli, ["pull", *arguments.split()])
    assert (result.exit_code, phrase in result.output, list(Path().iterdir())) == (exit_code, True, []), result.output


def test_folder_can_be_rebuilt_in_a_new_repository_that_has_a_gitignore():
    Path(".gitignore").write_text("*.swp")
    rebuild.write_folder(rebuild.plan_folder(build_record((LAPTOP, {})), {}), None)
    assert Path(".gitignore").read_text().splitlines()[:2] == ["*.swp", "/secrets/"]
