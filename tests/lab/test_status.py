"""tasks/status.py on real nodes: exit code, JSON, and an answer in a few times the usual seconds whatever is broken."""

import json
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import ADDRESSES, ROOT, everywhere, holder, lab, on, refused, unhealthy, whole
from webha.status.facts import FIRST_RETRY_SECONDS, STATUS_TIMEOUT_SECONDS

pytestmark = pytest.mark.needs("deployed")

Answer = tuple[int, dict[str, Any], str]  # exit code, the JSON and the screen
Look = Callable[[], Answer]
MOST = 6  # times what it takes where nothing is broken: some 15 s


def asked(file: Path) -> tuple[float, Answer]:
    """Run the status with its report to ``file``; return the seconds, and the answer."""
    file.unlink(missing_ok=True)
    begin = time.monotonic()
    done = subprocess.run(
        ["script/lab", "run", "pyinfra", "inventory.py", "tasks/status.py", "--data", f"report={file}"],
        cwd=ROOT, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL, timeout=scale_timeout(60),
    )  # fmt: skip
    seconds = time.monotonic() - begin
    assert file.exists(), done.stdout + done.stderr
    assert "Traceback" not in done.stderr
    return seconds, (done.returncode, json.loads(file.read_text()), done.stdout)


@pytest.fixture(scope="module")
def well(tmp_path_factory: pytest.TempPathFactory) -> tuple[float, Answer]:
    """The seconds and the answer while all is well."""
    whole()
    return asked(tmp_path_factory.mktemp("well") / "report.json")


@pytest.fixture
def usual(well: tuple[float, Answer]) -> float:
    """Those seconds."""
    seconds, (code, _, screen) = well
    assert code == 0, screen
    return seconds


@pytest.fixture
def look(tmp_path: Path, usual: float) -> Look:
    """Run the status. Its answer must come in time."""

    def now() -> Answer:
        seconds, answer = asked(tmp_path / "report.json")
        # Its own waits are no shorter on a fast machine; a node that it calls slow gets one more, twice as long.
        slow = "slowly" in answer[1]["layers"]["hosts"]["state"]
        waits = STATUS_TIMEOUT_SECONDS + FIRST_RETRY_SECONDS + (2 * FIRST_RETRY_SECONDS if slow else 0)
        assert seconds < max(MOST * usual, 2 * usual + waits), f"{seconds:.1f} s: {answer}"
        return answer

    return now


@contextmanager
def broken(node: str, breaks: str, mends: str) -> Iterator[None]:
    on(node, breaks)
    try:
        yield
    finally:
        on(node, mends)
        whole()


def problems(report: dict[str, Any], layer: str) -> str:
    assert report["healthy"] is False
    assert report["layers"][layer]["healthy"] is False
    return "\n".join(report["layers"][layer]["problems"])


@pytest.mark.core
def test_status_of_a_healthy_cluster_reports_every_layer_as_healthy(well: tuple[float, Answer]) -> None:
    _, (code, report, screen) = well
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
    layers, rest = screen.splitlines()[: len(report["layers"])], screen.splitlines()[len(report["layers"]) :]
    assert [line.split()[1] for line in layers] == ["healthy"] * len(layers)
    assert rest[0] == "lock     free"
    assert report["lock"] == {"held": [], "unknown": []}
    assert [line.split()[0] for line in rest[1:]] == ["journal"] * len(report["journal"])
    assert 1 <= len(report["journal"]) <= 3


@pytest.mark.any_release
def test_status_names_the_node_whose_mariadb_is_stopped(look: Look) -> None:
    with broken("nodoha2", "systemctl stop mariadb", "systemctl start mariadb"):
        code, report, screen = look()
        assert code == 1
        assert "nodoha2: not Synced" in problems(report, "galera")
        assert report["layers"]["gluster"]["healthy"], screen


@pytest.mark.any_release
def test_status_reports_a_hung_mariadb_without_hanging_itself(look: Look) -> None:
    with broken("nodoha3", "pkill -STOP -x mariadbd", "pkill -CONT -x mariadbd"):
        code, report, _ = look()
        assert code == 1
        assert "nodoha3" in problems(report, "galera")
        assert report["layers"]["cluster"]["healthy"]


@pytest.mark.any_release
def test_status_names_a_gluster_brick_that_is_down(look: Look) -> None:
    # The node restarts a dead brick within 10 to 20 s, which can be before the status has finished.
    kill = "systemctl stop webha-docroot.timer webha-docroot.service; pkill -KILL -x glusterfsd; sleep 1"
    with broken("nodoha2", kill, "gluster volume start fs_ha force; systemctl start webha-docroot.timer"):
        _, report, _ = look()
        assert "nodoha2:/gluster: the brick is down" in problems(report, "gluster")


@pytest.mark.any_release
def test_status_reports_a_virtual_ip_that_is_held_by_two_nodes(look: Look) -> None:
    passive = next(
        name for name in ("nodoha2", "nodoha3") if on(name, "ip -4 -o a | grep -c ' 10.0.0.250/' || true") == "0"
    )
    add, drop = (f"ip address {verb} 10.0.0.250/32 dev lo" for verb in ("add", "del"))
    with broken(passive, add, drop):
        _, report, _ = look()
        assert "both have 10.0.0.250" in problems(report, "vip")


@pytest.mark.any_release
@pytest.mark.long
def test_status_reports_a_powered_off_node_as_unreachable_in_every_layer(look: Look) -> None:
    lab("cut", "nodoha3")
    try:
        for _ in range(2):
            code, report, screen = look()
            assert code == 1
            for layer in report["layers"].values():
                assert "nodoha3: unknown, the node was not reached" in layer["problems"]
        assert "nodoha3 does not answer" in screen  # the first look may come before the others know
    finally:
        lab("boot", "nodoha3")
        whole(180)
    assert unhealthy() == ""


@pytest.mark.any_release
def test_deploy_and_status_in_one_pyinfra_command_are_refused_and_change_nothing() -> None:
    entries = "wc -l < /var/lib/webha/journal"
    before = everywhere(entries)
    said = refused("deploy.py", "tasks/status.py", "--data", "drupal_cron_minutes=17")
    assert "the status ended the run before deploy.py" in said
    assert everywhere(entries) == before


@pytest.mark.any_release
def test_status_finishes_in_time_when_one_nodes_sshd_hangs(look: Look) -> None:
    """The one that listens stands still; the connection that is there goes on, and a timer helps if it does not."""
    away = next(one for one in ADDRESSES if one != holder())
    on(away, "systemd-run -q --on-active=60 systemctl kill -s CONT ssh; systemctl kill --kill-whom=main -s STOP ssh")
    try:
        code, report, _ = look()
    finally:
        on(away, "systemctl kill -s CONT ssh")
    assert code == 1
    assert f"{away}: unknown, the node was not reached" in problems(report, "hosts")
