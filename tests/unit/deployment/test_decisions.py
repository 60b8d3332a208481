"""Which changes need their own confirmation, and which of the folder's values a command takes."""

from dataclasses import replace

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.deployment import review
from webha.deployment.decisions import Comparison, describe_outdated_cluster, describe_outdated_package, describe_risks
from webha.deployment.record import format_files, parse_files
from webha.deployment.scopes import MAIN_STEPS, list_requested_steps
from webha.deployment.values import compute_digest
from webha.settings.commands import SCOPES
from webha_node.system.task_commands import DRUSH_TASK, SECTIONS

from .folders import CI, LAPTOP, SHOP, build_record, build_values


def compare(folder, *deploys):
    return Comparison(build_record(*deploys), build_values(**folder), LAPTOP)


@pytest.mark.parametrize(
    ("old", "new", "names"),
    [
        ({}, {"backup_target": "/srv/a"}, ["backup_target"]),
        ({"backup_target": "/srv/a"}, {"backup_target": "/srv/b"}, ["backup_target"]),
        ({"alert_url": "https://a.org/1"}, {"alert_url": "https://a.org/2"}, ["alert_url"]),
        ({}, {"sbd_nodes": ["nodoha"]}, ["sbd_nodes"]),
        ({}, {"further_sites": SHOP}, ["further_sites/shop"]),
        ({}, {"server_aliases": ["a.org"]}, ["server_aliases"]),
        ({}, {"vip": None}, ["vip"]),
        ({"backup_target": "/srv/a", "further_sites": SHOP, "server_aliases": ["a.org"]}, {}, []),
        ({}, {"php_workers": 5, "backup_at": "01:00"}, []),
    ],
)
def test_only_undoing_another_folders_protection_or_site_needs_a_confirmation(old, new, names):
    assert list(compare(old, (LAPTOP, old), (CI, new)).find_risks()) == names
    assert compare(old, (LAPTOP, old), (LAPTOP, new)).find_risks() == {}


def test_changes_are_shown_with_the_names_in_the_manual_and_confirmed_with_them(monkeypatch):
    shop = {"shop": SHOP["shop"] | {"site_cron_minutes": 5}}
    deployed = {"site_trusted_hosts": ["^a$"], "further_sites": shop}
    comparison = compare({"further_sites": SHOP}, (LAPTOP, {"further_sites": SHOP}), (CI, deployed))
    shown = {comparison.describe_change(path).partition(":")[0] for path in comparison.list_deploy_changes()}
    assert shown == {"site_trusted_hosts", "further_sites/shop/site_cron_minutes"}
    assert describe_risks(comparison.find_risks())[-1].endswith("site_trusted_hosts")
    monkeypatch.setattr(review.context, "get_command_line_data", {"revert": "site_trusted_hosts"}.copy)
    assert review.list_confirmed_names() == list(comparison.find_risks())


def test_status_names_a_setting_until_all_of_its_steps_have_applied_it(caplog):
    comparison = compare({"floating_ip": "172.22.206.9"}, (LAPTOP, {}))
    for step, remaining in (("vip", ["apache, drupal"]), ("apache", ["drupal"]), ("drupal", [])):
        comparison = replace(comparison, record=comparison.finish_changes(["floating_ip"], {step: True}))
        caplog.clear()
        review.report_partly_applied(comparison)
        assert [message.partition("): run")[0] for message in caplog.messages] == [
            f"floating_ip is only partly applied (remaining steps: {steps}" for steps in remaining
        ]


def test_deploy_refuses_another_mount_point_but_not_another_spelling_of_it():
    with pytest.raises(PyinfraError, match='set site_mount_point = "/var/www/html/drupal"'):
        review.review_deploy(compare({"site_mount_point": "/srv/www"}, (LAPTOP, {})))
    assert compare({"site_mount_point": "/var/www/html/drupal/"}, (LAPTOP, {})).describe_moved_mount_point() == ""


def test_colleague_who_has_removed_a_node_of_the_first_deploy_is_told_the_command_for_that():
    comparison = compare({}, (CI, {}))
    folder = {path: value for path, value in comparison.folder.items() if "/nodoha2/" not in path}
    assert "run tasks/nodes.py." in describe_risks(replace(comparison, folder=folder).find_risks())[-1]
    assert "nodes.py" not in describe_risks(compare({}, (CI, {"backup_target": "/srv/a"})).find_risks())[-1]


def test_folder_that_is_older_than_the_record_or_than_a_long_history_is_still_outdated():
    deploys = [(CI, {"backup_target": f"/srv/{number}"}) for number in range(60)]
    assert list(compare({}, *deploys).find_risks()) == ["backup_target"]


def test_deploy_does_not_record_a_source_that_another_folders_update_has_replaced():
    source = {"site_source": "site.git"}
    assert compare(source, (LAPTOP, source), (CI, source | {"site_ref": "v2"})).list_deploy_changes() == []


@pytest.mark.parametrize(
    ("task", "folder", "ignored"),
    [
        ("backup.py", {"backup_target": "/srv/new"}, []),
        ("backup.py", {"backup_target": "/srv/old"}, ["backup_target"]),
        ("backup.py", {"backup_target": None, "backup_at": "01:00"}, ["backup_target", "backup_at"]),
        ("drill.py", {"backup_target": "/srv/new"}, ["backup_target"]),
        ("site.py", {"site_source": "new.tar", "site_keep": 9, "metrics": True}, ["metrics"]),
        ("alert.py", {"alert_url": "https://a.org/"}, []),
        ("restore.py", {"site_build": None, "https_key": None, "cluster_name": "other"}, []),
    ],
)
def test_command_applies_new_values_of_its_own_job_and_takes_no_local_command_or_path_from_a_node(
    task, folder, ignored
):
    deployed = {"backup_target": "/srv/current", "site_build": "make", "https_key": "key.pem"}
    comparison = compare(deployed | folder, (LAPTOP, {"backup_target": "/srv/old"}), (CI, deployed))
    assert comparison.list_ignored(SCOPES[task].inputs, (), ()) == ignored
    assert comparison.list_ignored(SCOPES[task].inputs, folder, ()) == []


def test_setting_is_recorded_only_by_a_run_that_has_finished_its_steps():
    comparison = compare({"backup_target": "/srv/a", "further_sites": SHOP}, (LAPTOP, {}))
    for steps, expected in (
        ({"firewall": True}, []),
        ({"apache": True, "drupal": False, "backups": False}, []),
        ({"backups": True}, []),
        ({"backups": True, "watch": True, "vip": False}, ["backup_target"]),
    ):
        assert [path for path in comparison.list_differences() if comparison.is_applied(path, steps)] == expected


@pytest.mark.parametrize(("own", "is_outdated"), [("0.9.0", True), ("0.10.0.dev0", True), ("0.10.0", False)])
def test_versions_are_compared_as_numbers(own, is_outdated):
    assert ("install 0.10.0 or later" in describe_outdated_package(own, ["", "0.10.0", "0.6.0"])) == is_outdated


def test_every_command_but_the_deploy_declares_what_it_takes_from_its_folder():
    files = {command.file for commands in (*SECTIONS.values(), [DRUSH_TASK]) for command in commands}
    assert files - {"deploy.py"} == {f"tasks/{name}" for name in SCOPES}


def test_command_does_not_take_back_what_an_unfinished_deploy_of_the_same_values_has_begun():
    comparison = compare({"galera_tls": False, "metrics": True}, (LAPTOP, {}))
    begun = replace(comparison.record, pending={"galera_tls": compute_digest(comparison.folder, "galera_tls")})
    assert replace(comparison, record=begun).list_ignored((), (), ()) == ["metrics"]


def test_alert_with_a_new_relay_does_not_send_the_former_relays_login():
    comparison = compare(
        {"site_mail_relay": "new.org"}, (LAPTOP, {"site_mail_relay": "old.org", "site_mail_user": "a"})
    )
    assert comparison.list_ignored(SCOPES["alert.py"].inputs, (), ()) == []


def run_steps(record, steps, author=LAPTOP, scope=None, **folder):
    """Return the record as the nodes store it after a run of these steps."""
    comparison = Comparison(record, build_values(**folder), author)
    paths = comparison.list_deploy_changes()
    comparison = replace(comparison, record=comparison.begin_changes(paths, steps))
    return parse_files(format_files(comparison.finish_changes(paths, dict.fromkeys(steps, True), scope)))


@pytest.mark.parametrize(
    ("step", "key", "missing"),
    [
        ("galera", "failover", ["cluster", "gluster", "vip"]),
        ("firewall", "corosync_port", ["cluster", "vip"]),
        ("firewall", "backup_limit", ["backups"]),  # the step writes the programs' values
    ],
)
def test_single_step_lists_a_setting_that_it_applies_in_part(step, key, missing):
    comparison, steps = compare({}, (LAPTOP, {})), dict.fromkeys(list_requested_steps([f"{step}.py"]), True)
    assert comparison.is_affected(key, steps)
    assert comparison.list_missing_steps(key, steps) == missing


def test_single_steps_record_a_setting_when_the_last_of_them_has_applied_it():
    record = build_record((LAPTOP, {}))
    for step in ("vip", "galera", "hosts", "galera", "cluster", "gluster"):
        assert "failover" not in record.values
        record = run_steps(record, [step], failover="fast")
    assert (record.values["failover"], record.pending, record.progress) == ("fast", {}, {})


@pytest.mark.parametrize("other", ["document", "balanced"])
def test_step_that_has_since_run_with_another_value_must_run_again(other):
    record = run_steps(build_record((LAPTOP, {})), ["galera"], failover="fast")
    record = run_steps(record, ["galera"], CI, failover=other)
    record = run_steps(record, ["cluster", "gluster", "vip"], failover="fast")
    assert "failover" not in record.values
    assert run_steps(record, ["galera"], failover="fast").values["failover"] == "fast"


def test_command_records_its_own_inputs_and_a_deploy_without_some_layers_records_all():
    record, folder = build_record((LAPTOP, {})), {"backup_target": "/srv/a", "galera_binlog": True}
    after_backup = run_steps(record, ["backups"], scope=SCOPES["backup.py"], **folder)
    assert after_backup.values == build_values(backup_target="/srv/a")
    assert run_steps(after_backup, MAIN_STEPS, **folder).values == build_values(**folder)


def test_deploy_that_would_undo_another_folders_partly_applied_backups_is_refused(monkeypatch):
    monkeypatch.setattr(review, "list_confirmed_names", list)
    record = run_steps(build_record((LAPTOP, {})), ["backups"], CI, backup_target="/srv/a")
    assert review.review_deploy(Comparison(record, build_values(), CI)) == []
    with pytest.raises(PyinfraError, match="backup_target would turn off"):
        review.review_deploy(Comparison(record, build_values(), LAPTOP))


@pytest.mark.parametrize(("step", "deployed"), [("packages", {}), ("hosts", {}), ("apache", {"https": "off"})])
def test_commands_use_a_partly_applied_value_once_its_main_step_has_run(step, deployed):
    record = run_steps(build_record((LAPTOP, {})), [step], https="off")
    assert (record.include_progress().values, record.pending) == (build_values(**deployed), {})
    assert run_steps(record, MAIN_STEPS, CI, SCOPES["nodes.py"]).include_progress().values == build_values(**deployed)
    assert run_steps(record, ["hosts", "packages", *MAIN_STEPS]).progress == {}


@pytest.mark.parametrize(
    ("recorded", "programs", "is_refused"),
    [
        ("", ["", "", ""], False),  # bare machines
        ("", ["0.8.0.dev0", "", "0"], False),  # an interrupted first deploy, and a damaged file
        ("0.7.0", ["0.7.0", "0.6.0", ""], False),
        ("0.10.0", ["0.10.0"], False),
        ("", ["0", "0", ""], True),  # 0.5.0 or earlier
        ("0.6.0", ["0.6.0"], True),
        ("0.6.0", ["0.7.0"], True),  # the deploy of 0.7.0 has not finished
    ],
)
def test_cluster_older_than_0_7_0_is_refused_with_the_commit_to_install(recorded, programs, is_refused):
    assert ("git checkout 52516109" in describe_outdated_cluster(recorded, programs)) == is_refused
