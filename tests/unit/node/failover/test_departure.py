"""The address leaves before the database stops in order."""

import os
from types import SimpleNamespace

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import departure
from webha_node.system import maintenance, vip

VIP = "10.0.0.250"


@pytest.fixture
def departing(tmp_path, monkeypatch, capsys):
    """Run it where the address stays for ``looks`` looks; what was told to Pacemaker, and what was said."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    monkeypatch.setattr(departure, "HANDOVER_TIMEOUT_SECONDS", 0.3)

    def run(looks, other=1000, grace=0):
        rows = "".join(
            f'name="webha-ready" host="{host}" value="{value}"\\n'
            for host, value in (("nodoha", 1000), ("nodoha2", other))
        )
        fake_program(
            tmp_path, "attrd_updater", f"case $* in *-Q*) printf '{rows}';; *) echo \"$*\" >> {tmp_path}/told;; esac"
        )
        left = iter([True] * looks)
        monkeypatch.setattr(vip, "is_vip_local", lambda vip: vip == VIP and next(left, False))
        departure.main(departure.Values("nodoha", VIP, grace))
        told = tmp_path / "told"
        return told.read_text() if told.exists() else "", capsys.readouterr().out

    return run


def test_an_address_that_is_elsewhere_is_no_work(departing):
    assert departing(0) == ("", "")


def test_an_address_that_is_here_is_made_to_leave_and_waited_for(departing):
    told, said = departing(3)
    assert told == " ".join(vip.ZERO_SCORE_COMMAND[1:]) + "\n"
    assert said == ""


@pytest.mark.parametrize(("looks", "waited"), [(3, 45), (0, 0)], ids=["active", "passive"])
def test_the_active_node_stays_passive_and_serves_for_the_balancers_grace_time(departing, monkeypatch, looks, waited):
    clock = SimpleNamespace(now=0.0)

    def sleep(seconds):
        clock.now += seconds
        assert vip.is_handover_requested()

    monkeypatch.setattr(vip, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=sleep))
    departing(looks, grace=45)
    assert clock.now == waited


def test_one_that_nobody_takes_is_said_and_does_not_keep_the_database_from_stopping(departing):
    assert "no other node took it over" in departing(1000)[1]


@pytest.mark.parametrize("other", [500, 250, 0, "unknown"])
def test_it_stays_where_no_other_node_is_worth_more_than_this_one_will_be(departing, other):
    assert departing(1000, other) == ("", "")


def test_in_maintenance_mode_nothing_moves(departing, monkeypatch):
    monkeypatch.setattr(maintenance, "is_enabled", lambda: True)
    assert departing(1000) == ("", "")


@pytest.fixture
def note(tmp_path, monkeypatch):
    monkeypatch.setattr(vip, "HANDOVER_MARKER_PATH", tmp_path / "run/leaving")
    return vip.HANDOVER_MARKER_PATH


def test_readiness_does_not_call_back_what_was_asked_to_leave_just_now(note, monkeypatch):
    assert not vip.is_handover_requested()
    assert vip.prepare_handover_command() == vip.ZERO_SCORE_COMMAND
    assert vip.is_handover_requested()
    now = vip.time.monotonic()
    monkeypatch.setattr(vip.time, "monotonic", lambda: now + vip.HANDOVER_HOLD_SECONDS + 1)
    assert not vip.is_handover_requested()
    assert note.exists()


@pytest.mark.parametrize("text", ["", "soon", "1e999", "-1", "nan"])
def test_a_note_that_is_none_of_ours_holds_nothing_back(note, text):
    note.parent.mkdir()
    note.write_text(text)
    assert not vip.is_handover_requested()
