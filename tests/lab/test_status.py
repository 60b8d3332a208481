"""tasks/status.py on real nodes: its exit code, its JSON report, and a bounded run time whatever is broken."""

import json
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    ROOT,
    everywhere,
    expect_refusal,
    find_active_node,
    find_health_problem,
    lab,
    on,
    wait_for_healthy_cluster,
    wait_until,
)
from webha.firewall.state import NFT_TABLE, SSH_UNIT, UNIT
from webha.galera.facts import TLS_KEY_PAIR_PATH
from webha.ground.manifest import NODE_ARCHIVE
from webha.status.facts import FIRST_RETRY_SECONDS, STATUS_TIMEOUT_SECONDS
from webha_node.monitor.inspection import FINDINGS_PATH, INSPECTION_UNIT, parse_findings
from webha_node.monitor.state import STATE_PATH
from webha_node.monitor.watch.front_pages import HEALTHY_INTERVAL_SECONDS
from webha_node.site.transfer.importer import IMPORT_MARKER_TABLE

pytestmark = pytest.mark.needs("deployed")

StatusResult = tuple[int, dict[str, Any], str]  # exit code, JSON report and printed text
StatusRunner = Callable[[], StatusResult]
SETTINGS_FILE, INDEX = f"{DOCROOT}/sites/default/settings.php", "/var/lib/webha/site/www/index.php"
RELOAD_PHP = "systemctl reload webha-php@main; sleep 7"  # and let the page cache expire
MAX_SLOWDOWN = 6  # relative to the status of a healthy cluster; about 15 s in total


def time_status(file: Path, *options: str) -> tuple[float, StatusResult]:
    """Run the status with its report in ``file``, and return the duration and the result."""
    file.unlink(missing_ok=True)
    start_time = time.monotonic()
    result = subprocess.run(
        ["script/lab", "run", "pyinfra", "inventory.py", "tasks/status.py", "--data", f"report={file}", *options],
        cwd=ROOT, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL, timeout=scale_timeout(60),
    )  # fmt: skip
    seconds = time.monotonic() - start_time
    assert file.exists(), result.stdout + result.stderr
    assert "Traceback" not in result.stderr
    return seconds, (result.returncode, json.loads(file.read_text()), result.stdout)


@pytest.fixture(scope="module")
def healthy_status(tmp_path_factory: pytest.TempPathFactory) -> tuple[float, StatusResult]:
    """The duration and result of the status on a healthy cluster."""
    wait_for_healthy_cluster()
    return time_status(tmp_path_factory.mktemp("well") / "report.json")


@pytest.fixture
def baseline_seconds(healthy_status: tuple[float, StatusResult]) -> float:
    """The duration of the status on a healthy cluster."""
    seconds, (code, _, screen) = healthy_status
    assert code == 0, screen
    return seconds


@pytest.fixture
def run_status(tmp_path: Path, baseline_seconds: float) -> StatusRunner:
    """A function that runs the status and asserts that it finishes in time."""

    def run_and_check_duration() -> StatusResult:
        seconds, result = time_status(tmp_path / "report.json")
        # The status's timeouts are no shorter on a fast machine. A slow node gets one more attempt, twice as long.
        slow = "slowly" in result[1]["layers"]["hosts"]["state"]
        waits = STATUS_TIMEOUT_SECONDS + FIRST_RETRY_SECONDS + (2 * FIRST_RETRY_SECONDS if slow else 0)
        assert seconds < max(MAX_SLOWDOWN * baseline_seconds, 2 * baseline_seconds + waits), (
            f"{seconds:.1f} s: {result}"
        )
        return result

    return run_and_check_duration


@contextmanager
def temporary_fault(node: str, break_command: str, repair_command: str) -> Iterator[None]:
    on(node, break_command)
    try:
        yield
    finally:
        on(node, repair_command)
        wait_for_healthy_cluster()


def get_problems(report: dict[str, Any], layer: str) -> str:
    assert report["healthy"] is False
    assert report["layers"][layer]["healthy"] is False
    return "\n".join(report["layers"][layer]["problems"])


@pytest.mark.core
def test_status_of_a_healthy_cluster_reports_every_component_as_healthy(
    healthy_status: tuple[float, StatusResult],
) -> None:
    _, (code, report, screen) = healthy_status
    assert code == 0, screen
    assert report["healthy"] is True
    assert list(report["layers"]) == [
        "hosts",
        "firewall",
        "galera",
        "apache",
        "cluster",
        "gluster",
        "drupal",
        "vip",
        "backup",
    ]
    assert all(layer["healthy"] and not layer["problems"] for layer in report["layers"].values())
    # The lab has no internet, and a saved cluster can be old enough for the reminder of its first drill.
    notes = ("whether there are updates", "note: no restore point was ever tested")
    lines = [line for line in screen.splitlines() if not any(note in line for note in notes)]
    layers, rest = lines[: len(report["layers"])], lines[len(report["layers"]) :]
    assert [line.split()[1] for line in layers] == ["healthy"] * len(layers)
    if report["slow_checks_age"]:
        assert rest.pop(0).startswith("checked")
    assert rest[0] == "lock     free"
    assert report["lock"] == {"held": [], "unknown": []}
    assert [line.split()[0] for line in rest[1:]] == ["journal"]
    assert 1 <= len(report["journal"]) <= 3


@pytest.mark.any_release
def test_status_names_the_node_whose_mariadb_is_stopped(run_status: StatusRunner) -> None:
    with temporary_fault("nodoha2", "systemctl stop mariadb", "systemctl start mariadb"):
        code, report, screen = run_status()
        assert code == 1
        assert "nodoha2: MariaDB is not Synced" in get_problems(report, "galera")
        assert report["layers"]["gluster"]["healthy"], screen


@pytest.mark.any_release
def test_status_reports_a_hung_mariadb_without_hanging_itself(run_status: StatusRunner) -> None:
    with temporary_fault("nodoha3", "pkill -STOP -x mariadbd", "pkill -CONT -x mariadbd"):
        code, report, _ = run_status()
        assert code == 1
        assert "nodoha3" in get_problems(report, "galera")
        assert report["layers"]["cluster"]["healthy"]


@pytest.mark.any_release
def test_status_names_a_gluster_brick_that_is_down(run_status: StatusRunner) -> None:
    # The node restarts a dead brick within 10 to 20 s, which can be before the status has finished.
    kill = "systemctl stop webha-docroot.timer webha-docroot.service; pkill -KILL -x glusterfsd; sleep 1"
    with temporary_fault("nodoha2", kill, "gluster volume start fs_ha force; systemctl start webha-docroot.timer"):
        _, report, _ = run_status()
        assert "nodoha2:/gluster: the brick is down" in get_problems(report, "gluster")


@pytest.mark.any_release
def test_status_reports_a_virtual_ip_that_is_held_by_two_nodes(run_status: StatusRunner) -> None:
    passive = next(
        name for name in ("nodoha2", "nodoha3") if on(name, "ip -4 -o a | grep -c ' 10.0.0.250/' || true") == "0"
    )
    add, drop = (f"ip address {verb} 10.0.0.250/32 dev lo" for verb in ("add", "del"))
    with temporary_fault(passive, add, drop):
        _, report, _ = run_status()
        assert "both have 10.0.0.250" in get_problems(report, "vip")


@pytest.mark.any_release
@pytest.mark.long
def test_status_reports_a_powered_off_node_as_unreachable_for_every_component(run_status: StatusRunner) -> None:
    lab("cut", "nodoha3")
    try:
        for _ in range(2):
            code, report, screen = run_status()
            assert code == 1
            for layer in report["layers"].values():
                assert "nodoha3: unknown, the node was not reached" in layer["problems"]
        assert "nodoha3 does not answer" in screen  # the first check may run before the other nodes notice
    finally:
        lab("boot", "nodoha3")
        wait_for_healthy_cluster(180)
    assert find_health_problem() == ""


@pytest.mark.any_release
def test_running_deploy_and_status_in_one_pyinfra_command_is_refused_and_changes_nothing() -> None:
    count_entries = "wc -l < /var/lib/webha/journal"
    before = everywhere(count_entries)
    output = expect_refusal("deploy.py", "tasks/status.py", "--data", "site_cron_minutes=17")
    assert "so it cannot come before deploy.py" in output
    assert everywhere(count_entries) == before


@pytest.mark.any_release
def test_status_does_not_hang_and_reports_a_node_as_unreachable_if_its_sshd_hangs(run_status: StatusRunner) -> None:
    """Only the listening sshd is stopped. The open connection can resume it, and a timer does so otherwise."""
    passive = next(node for node in ADDRESSES if node != find_active_node())
    on(passive, "systemd-run -q --on-active=60 systemctl kill -s CONT ssh; systemctl kill --kill-whom=main -s STOP ssh")
    try:
        code, report, _ = run_status()
    finally:
        on(passive, "systemctl kill -s CONT ssh")
    assert code == 1
    assert f"{passive}: unknown, the node was not reached" in get_problems(report, "hosts")


def inspect_node(node: str) -> set[str]:
    """Return the codes that a new inspection finds. The first start may only wait for one that is running."""
    start = f"systemctl start {INSPECTION_UNIT}"
    return {problem.code for problem in parse_findings(on(node, f"{start}; {start} && cat {FINDINGS_PATH}"))}


# The commands that cause and repair a fault, by its code. The site keeps working with all of them.
LATENT_FAULTS = {
    "unit-stopped": ("systemctl stop webha-galera-keeper", "systemctl start webha-galera-keeper"),
    "unit-disabled": ("systemctl disable webha-watch", "systemctl enable webha-watch"),
    "firewall-open": (f"nft delete table {NFT_TABLE}", f"systemctl restart {UNIT} {SSH_UNIT}"),
    "web-configuration": ("echo Unknown > /etc/apache2/conf-enabled/x.conf", "rm /etc/apache2/conf-enabled/x.conf"),
    "database-unsafe": tuple(f"mariadb -e 'SET GLOBAL innodb_flush_log_at_trx_commit={value}'" for value in (2, 1)),
    "table-unsuitable": ("mariadb drupal -e 'CREATE TABLE keyless (a INT)'", "mariadb drupal -e 'DROP TABLE keyless'"),
    "node-certificate": (
        f"mv {TLS_KEY_PAIR_PATH} /root/kept.pem && faked=$(openssl x509 -in /root/kept.pem -signkey /root/kept.pem "
        f'-days 0) && echo "$faked" > {TLS_KEY_PAIR_PATH}',
        f"mv /root/kept.pem {TLS_KEY_PAIR_PATH}",
    ),
}


@pytest.mark.any_release
def test_nodes_find_by_themselves_the_latent_faults_that_the_status_reports(tmp_path: Path) -> None:
    wait_for_healthy_cluster()
    node = find_active_node()
    assert inspect_node(node) == set()
    causes, repairs = zip(*LATENT_FAULTS.values(), strict=True)
    with temporary_fault(node, "; ".join(causes), "; ".join(repairs)):
        assert inspect_node(node) == LATENT_FAULTS.keys()
        _, (_, report, screen) = time_status(tmp_path / "report.json")
        codes = {finding["code"] for layer in report["layers"].values() for finding in layer["findings"]}
        # The status has separate codes for an expiring and an expired certificate. The nodes have one alert for both.
        assert codes >= (LATENT_FAULTS.keys() - {"node-certificate"}) | {"node-certificate-expired"}, screen
    assert inspect_node(node) == set()


@pytest.mark.any_release
def test_recheck_finds_rows_that_differ_and_a_plain_status_sees_their_repair(tmp_path: Path) -> None:
    diverge = "CREATE TABLE copies (id INT PRIMARY KEY); SET wsrep_on=OFF, sql_log_bin=0; INSERT INTO copies VALUES (1)"
    with temporary_fault("nodoha2", f"mariadb drupal -e '{diverge}'", "mariadb drupal -e 'DROP TABLE copies'"):
        _, (_, report, screen) = time_status(tmp_path / "report.json", "--data", "recheck=True")
        assert report["diagnosis"]["code"] == "table-differs", screen
    _, (code, _, screen) = time_status(tmp_path / "report.json")
    assert code == 0, screen


@pytest.mark.any_release
def test_status_works_on_a_node_whose_programs_are_damaged(tmp_path: Path) -> None:
    node = max(set(ADDRESSES) - {find_active_node()})
    cause = f"systemctl stop webha-docroot.timer; cp -p {NODE_ARCHIVE} /root; truncate -s 5000 {NODE_ARCHIVE}"
    with temporary_fault(node, cause, f"cp -p /root/node.pyz {NODE_ARCHIVE}; systemctl start webha-docroot.timer"):
        _, (_, report, screen) = time_status(tmp_path / "report.json")
    assert ("checks-skipped", [node]) in [
        (found["code"], found["nodes"]) for found in report["layers"]["hosts"]["findings"]
    ], screen
    assert report["layers"]["galera"]["state"] == "primary component of 3"


@pytest.mark.any_release
@pytest.mark.parametrize(
    ("code", "cause", "repair"),
    [
        (
            "site-interrupted",
            *(
                f"mariadb drupal -e '{sql}'"
                for sql in (
                    f"CREATE TABLE {IMPORT_MARKER_TABLE} (a INT PRIMARY KEY)",
                    f"DROP TABLE {IMPORT_MARKER_TABLE}",
                )
            ),
        ),
        ("site-incomplete", f"mv {SETTINGS_FILE} {SETTINGS_FILE}.away", f"mv {SETTINGS_FILE}.away {SETTINGS_FILE}"),
        (
            "database-login",
            *(
                f"runuser -u mysql -- mariadb -e 'ALTER USER root@localhost ACCOUNT {verb}'"
                for verb in ("LOCK", "UNLOCK")
            ),
        ),
        (
            "resource-missing",
            "crm -w resource stop HA_VIP",
            "crm_resource -r HA_VIP --meta -d target-role; crm_resource --wait",
        ),
    ],
    ids=lambda value: "" if " " in value else value,
)
@pytest.mark.spoils
def test_inspection_finds_a_fault_and_sees_its_repair(code: str, cause: str, repair: str) -> None:
    node = find_active_node()
    with temporary_fault(node, cause, repair):
        assert code in inspect_node(node)
    assert code not in inspect_node(node)


@pytest.mark.any_release
@pytest.mark.spoils
def test_active_node_finds_a_failing_front_page_and_sees_its_repair() -> None:
    node = find_active_node()

    def is_reported() -> bool:
        problems = json.loads(on(node, f"cat {STATE_PATH}"))["problems"]
        return "front-page" in {problem["code"] for problem in problems}

    cause = f"cp -p {INDEX} /root; echo '<?php http_response_code(500);' > {INDEX}; {RELOAD_PHP}"
    wait_until(lambda: not is_reported(), 60, "no problem with the front page")
    with temporary_fault(node, cause, f"cp -p /root/index.php {INDEX}; {RELOAD_PHP}"):
        wait_until(is_reported, HEALTHY_INTERVAL_SECONDS + 60, "the failing front page is reported")
    wait_until(lambda: not is_reported(), 60, "the repair is noticed")
