"""deploy.py and every task, prepared by pyinfra for three nodes over the @fake connector."""

from itertools import groupby
from pathlib import Path

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.reset import decisions as reset

from .captured_facts import BARE, read_capture
from .lock.runs import encoded, run
from .prepared import FURTHER_SITES, RUNS, get_cached_plan, prepare
from .stubs import NAMES, ROOT

LAYERS = [
    "Hosts",
    "Firewall",
    "Packages",
    "Galera",
    "Apache",
    "Cluster",
    "Gluster",
    "Drupal",
    "Backup",
    "Watch",
    "Metrics",
    "Fencing",
    "VIP",
]
# reset needs a confirmation, and guards and status only check. The last three need deployed nodes: see
# tests/unit/replace and tests/unit/recover.
EXCLUDED_TASKS = ("reset", "guards", "status", "replace", "nodes", "recover", "patch")
TASKS = sorted(path.stem for path in (ROOT / "tasks").glob("*.py") if path.stem not in EXCLUDED_TASKS)


@pytest.fixture(scope="module")
def plan():
    return get_cached_plan("deploy.py")


def test_deploy_sets_up_the_cluster_components_in_the_expected_order(plan):
    subjects = [name.split(":")[0] for name in plan.operations]
    assert [layer for layer, _ in groupby(subject for subject in subjects if subject in LAYERS)] == LAYERS


def test_a_full_restore_runs_every_operation_of_a_deploy():
    plan, restore = prepare("deploy.py", **BACKUPS), prepare("tasks/restore.py", **BACKUPS).operations
    expected = sorted(name for name in plan.operations if name != "Backup: first restore point")
    assert sorted(name for name in restore if not name.startswith("Restore: ")) == expected


@pytest.mark.parametrize(("part", "changes_site"), [("database", True), ("settings", False)])
def test_a_restore_clears_the_caches_only_if_it_changes_the_site(part, changes_site):
    operations = prepare("tasks/restore.py", part=part, **BACKUPS).operations
    assert ("Restore: clear the site's caches" in operations) == changes_site


@pytest.mark.parametrize(("app", "title"), [("wordpress", "WordPress"), ("php", "PHP")])
def test_site_operations_are_named_after_the_configured_application(tmp_path, app, title):
    (tmp_path / "index.php").write_text("<?php")
    source = {"site_source": str(tmp_path)} if app == "php" else {}
    assert {name.split(":")[0] for name in prepare("tasks/drupal.py", app=app, **source).operations} == {title}


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("Firewall: enabled at boot", "Packages: all steps' packages"),
        ("Packages: all steps' packages", "Galera: packages"),
        ("Galera: MariaDB accepts its configuration", "Galera: configuration"),
        ("Apache: PHP accepts its settings", "Apache: each site's PHP-FPM and mail"),
        ("Cluster: Corosync accepts its configuration", "Cluster: configuration"),
        ("Galera: configuration", "Galera: a primary component exists"),
        ("Galera: a primary component exists", "Galera: state transfer account"),
        ("Galera: state transfer account", "Galera: nodes join one by one"),
        ("Galera: nodes join one by one", "Galera: current configuration is active"),
        ("Galera: all nodes in one cluster", "Drupal: health page's database account"),
        ("Cluster: all nodes online", "Cluster: automatic recovery service"),
        ("Apache: virtual hosts and modules", "Apache: managed by Pacemaker, not systemd"),
        ("Cluster: Debian's default cluster removed", "Cluster: Corosync key exists"),
        ("Cluster: Corosync key exists", "Cluster: Corosync key on every node"),
        ("Cluster: Corosync key on every node", "Cluster: Corosync is running"),
        ("Cluster: configuration", "Cluster: current configuration is active"),
        ("Cluster: Corosync is running", "Cluster: Pacemaker is running"),
        ("Cluster: self-isolation files", "Cluster: self-isolation service"),
        ("Cluster: self-isolation service", "Cluster: Pacemaker properties"),
        ("Cluster: Galera recovery files", "Cluster: automatic recovery service"),
        ("Gluster: pool, seen from the first node", "Gluster: pool, seen from the second node"),
        ("Gluster: pool, seen from the second node", "Gluster: replicated volume"),
        ("Gluster: replicated volume", "Gluster: mounted at the docroot"),
        ("Gluster: mounted at the docroot", "Drupal: release active on the first node"),
        ("Drupal: release active on the first node", "Drupal: site settings and installation"),
        ("Drupal: site settings and installation", "Drupal: release active on all nodes"),
        ("Drupal: release active on all nodes", "VIP: resources and constraints"),
        ("Drupal: site settings and installation", "VIP: resources and constraints"),
        ("VIP: readiness, guard and handover files", "VIP: readiness service"),
        ("VIP: readiness, guard and handover files", "VIP: address guard service"),
        ("VIP: readiness, guard and handover files", "VIP: handover before a shutdown"),
        ("VIP: readiness service", "VIP: resources and constraints"),
        ("VIP: address guard service", "VIP: resources and constraints"),
        ("VIP: handover before a shutdown", "VIP: resources and constraints"),
        ("VIP: resources and constraints", "VIP: Apache everywhere, address on one node"),
        ("VIP: Apache everywhere, address on one node", "VIP: site is reachable"),
    ],
)
def test_deploy_runs_each_operation_after_its_prerequisite(plan, first, second):
    last = len(plan.operations) - 1 - plan.operations[::-1].index(first)
    assert last < plan.operations.index(second)


def test_every_deploy_operation_includes_all_nodes_so_they_stay_in_step(plan):
    assert {name: hosts for name, hosts in plan.hosts.items() if hosts != set(NAMES)} == {}


@pytest.mark.parametrize("name", ["Galera: nodes join one by one", "Galera: current configuration is active"])
def test_galera_join_and_config_activation_are_planned_as_a_separate_step_for_each_node(plan, name):
    assert plan.operations.count(name) == len(NAMES)


DUMP = str(Path(__file__).parent / "site" / "mysql8.sql")
BACKUPS = {"backup_target": "/srv/share/points"}
TASK_OPTIONS = {
    "tasks/backup.py": BACKUPS,
    "tasks/restore.py": BACKUPS | {"part": "database"},
    "tasks/rotate.py": {"part": "ca"},
    "tasks/copy_site.py": {"further_sites": FURTHER_SITES, "origin": "main", "to": "test"},
    "tasks/promote.py": {"further_sites": FURTHER_SITES, "origin": "main", "to": "test"},
    "tasks/erase_site.py": {"site": "gone", "confirm": "hacloud"},
}


# These two ask a site while they are planned. See site/test_cleaning.py and tests/lab/test_editable_staging.py.
@pytest.mark.parametrize("task", [task for task in TASKS if task not in ("clean", "undelete")])
def test_every_task_can_be_planned_without_the_rest_of_the_deploy(task):
    data = {"openstack_cloud": "lab", "database": DUMP, "node": NAMES[0]}
    assert prepare(
        f"tasks/{task}.py",
        **data,
        **TASK_OPTIONS.get(f"tasks/{task}.py", {}),
        sbd_nodes=list(NAMES) if task == "sbd" else [],
    ).operations


def test_openstack_operations_surround_the_nodes_steps_and_are_the_only_ones_on_the_control_machine():
    """pyinfra orders operations by the hosts that they share, so operations of a single host would run first."""
    plan = prepare("deploy.py", openstack_cloud="lab", openstack_security_group="webha")
    cloud = [name for name in plan.operations if name.startswith("Cloud: ")]
    assert [name for name, hosts in plan.hosts.items() if "@local" in hosts] == cloud
    assert {frozenset(plan.hosts[name]) for name in cloud} == {frozenset({*NAMES, "@local"})}
    *ports, floating_ip, removal = map(plan.operations.index, cloud)
    assert max(ports) < plan.operations.index("Network: TCP adapts to a smaller MTU")
    assert plan.operations.index("VIP: site is reachable") < floating_ip < removal
    assert plan.operations[-1] == "VIP: site is reachable from outside"


def test_openstack_task_fails_if_the_inventory_has_no_control_machine():
    with pytest.raises(PyinfraError, match="@local"):
        prepare("tasks/cloud.py", control=False, openstack_cloud="lab")
    assert prepare("deploy.py", control=False).operations


def test_deploy_refuses_ubuntu_nodes_by_name_before_any_change():
    machine = read_capture(BARE[0], "machine").replace("debian 13", "ubuntu 24.04")
    with pytest.raises(PyinfraError, match="nothing was changed") as error:
        prepare("deploy.py", machine=machine)
    assert all(f"{name}: the machine runs ubuntu" in str(error.value) for name in NAMES)


@pytest.mark.parametrize(
    ("overrides", "message"), [({"vip": "10.0.1.250"}, "outside"), ({"vip": "10.0.0.133"}, "is the vip")]
)
@pytest.mark.parametrize("file", ["deploy.py", "tasks/vip.py"])
def test_invalid_vip_stops_the_deploy_and_the_vip_task(file, overrides, message):
    with pytest.raises(PyinfraError, match=message):
        prepare(file, **overrides)


@pytest.mark.parametrize("overrides", [{}, {"confirm": "yes"}, {"confirm": "hacloud", "layer": "nonsense"}])
def test_reset_is_refused_without_confirmation_or_for_an_unknown_component(overrides):
    with pytest.raises(PyinfraError):
        prepare("tasks/reset.py", **overrides)


def test_reset_removes_the_cluster_components_from_the_top_of_the_stack_down():
    names = prepare("tasks/reset.py", confirm="hacloud", openstack_cloud="lab").operations
    packages_index = next(number for number, name in enumerate(names) if name.endswith(": packages"))
    layers = [
        layer
        for layer, _ in groupby(
            name.split()[1].rstrip(":") for name in names[:packages_index] + names[packages_index + 2 :]
        )
    ]
    assert layers == [*reset.LAYERS[1:], "cloud"]  # the nodes need their security group to the end
    assert names[packages_index + 1] == "Reset galera: databases", "whose MariaDB stays, keeps his data"


def test_reset_of_apache_alone_touches_no_other_component():
    names = prepare("tasks/reset.py", confirm="hacloud", layer="apache").operations
    assert names
    assert all(name.startswith("Reset apache") for name in names)


LOCKED = RUNS.replace("\n\n@@webha-end lock 3", f"\n{encoded(run().file_content)}\n@@webha-end lock 0")


@pytest.mark.parametrize(
    "task",
    ["deploy.py", "tasks/guards.py", "tasks/reset.py", *(f"tasks/{task}.py" for task in TASKS if task != "cloud")],
)
def test_cluster_lock_of_another_run_blocks_the_deploy_and_every_node_task(task):
    """The OpenStack task is exempt, because it changes nothing on a node."""
    with pytest.raises(PyinfraError, match=r"nothing was changed on any node:\n    a run of ana@control from /srv/ha"):
        prepare(
            task,
            runs=LOCKED,
            database=DUMP,
            node=NAMES[0],
            **{"confirm": "hacloud", **TASK_OPTIONS.get(task, {})},
        )


def test_openstack_and_status_tasks_ignore_the_cluster_lock():
    assert prepare("tasks/cloud.py", runs=LOCKED, openstack_cloud="lab").operations
    with pytest.raises(PyinfraError, match=r"^the cluster is not healthy: hosts"):
        prepare("tasks/status.py", runs=LOCKED)
