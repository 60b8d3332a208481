"""The VIP moves to another node before a clean stop of the database."""

import os
from types import SimpleNamespace

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import departure
from webha_node.system import maintenance, vip

VIP = "10.0.0.250"


@pytest.fixture
def run_departure(tmp_path, monkeypatch, capsys):
    """Run the departure with a VIP that stays for ``checks`` checks. Return the attribute updates and the output."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    monkeypatch.setattr(departure, "HANDOVER_TIMEOUT_SECONDS", 0.3)

    def run(checks, peer_score=1000, grace=0):
        rows = "".join(
            f'name="webha-ready" host="{host}" value="{value}"\\n'
            for host, value in (("nodoha", 1000), ("nodoha2", peer_score))
        )
        fake_program(
            tmp_path, "attrd_updater", f"case $* in *-Q*) printf '{rows}';; *) echo \"$*\" >> {tmp_path}/told;; esac"
        )
        answers = iter([True] * checks)
        monkeypatch.setattr(vip, "is_vip_local", lambda vip: vip == VIP and next(answers, False))
        departure.main(departure.Values("nodoha", VIP, grace))
        updates = tmp_path / "told"
        return updates.read_text() if updates.exists() else "", capsys.readouterr().out

    return run


def test_stopping_mariadb_on_a_node_without_the_vip_does_not_request_a_vip_move(run_departure):
    assert run_departure(0) == ("", "")


def test_stopping_mariadb_on_the_active_node_sets_its_health_score_to_zero_to_move_the_vip(run_departure):
    updates, output = run_departure(3)
    assert updates == " ".join(vip.ZERO_SCORE_COMMAND[1:]) + "\n"
    assert output == ""


@pytest.mark.parametrize(("checks", "waited"), [(3, 45), (0, 0)], ids=["active", "passive"])
def test_stopping_mariadb_waits_for_the_load_balancer_grace_period_only_on_the_active_node(
    run_departure, monkeypatch, checks, waited
):
    clock = SimpleNamespace(now=0.0)

    def sleep(seconds):
        clock.now += seconds
        assert vip.is_handover_requested()

    monkeypatch.setattr(vip, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=sleep))
    run_departure(checks, grace=45)
    assert clock.now == waited


def test_stopping_mariadb_continues_with_a_warning_if_no_node_takes_over_the_vip(run_departure):
    assert "no other node took it over" in run_departure(1000)[1]


@pytest.mark.parametrize("peer_score", [500, 250, 0, "unknown"])
def test_stopping_mariadb_does_not_move_the_vip_if_no_other_node_would_be_healthier(run_departure, peer_score):
    assert run_departure(1000, peer_score) == ("", "")


def test_stopping_mariadb_does_not_move_the_vip_in_maintenance_mode(run_departure, monkeypatch):
    monkeypatch.setattr(maintenance, "is_enabled", lambda: True)
    assert run_departure(1000) == ("", "")


@pytest.fixture
def marker(tmp_path, monkeypatch):
    monkeypatch.setattr(vip, "HANDOVER_MARKER_PATH", tmp_path / "run/leaving")
    return vip.HANDOVER_MARKER_PATH


def test_request_to_move_the_vip_to_another_node_expires_after_a_limited_time(marker, monkeypatch):
    assert not vip.is_handover_requested()
    assert vip.prepare_handover_command() == vip.ZERO_SCORE_COMMAND
    assert vip.is_handover_requested()
    now = vip.time.monotonic()
    monkeypatch.setattr(vip.time, "monotonic", lambda: now + vip.HANDOVER_HOLD_SECONDS + 1)
    assert not vip.is_handover_requested()
    assert marker.exists()


@pytest.mark.parametrize("text", ["", "soon", "1e999", "-1", "nan"])
def test_request_to_move_the_vip_is_ignored_if_its_file_has_an_invalid_timestamp(marker, text):
    marker.parent.mkdir()
    marker.write_text(text)
    assert not vip.is_handover_requested()
