"""The main loops of the readiness service and the VIP guard, run for a limited number of rounds on a fake clock."""

import os

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import guard, ready

VIP = "10.0.0.250"
NODES = {"nodoha": "10.0.0.133", "nodoha2": "10.0.0.134", "nodoha3": "10.0.0.135"}
VALUES = guard.Values("nodoha", NODES, VIP, patience=1.5, detection=2.2, confirm=0.15)


MISSING_AND_DEPARTED = ({"nodoha2"}, {"nodoha3"})


class StopLoopError(BaseException):
    """Ends an endless loop."""


class Clock:
    """A clock that advances only in ``sleep``. ``extra`` adds seconds to chosen rounds, to simulate a freeze."""

    def __init__(self, rounds, extra=()):
        self.now, self.rounds_left, self.extra = 100.0, rounds, dict(extra)

    def sleep(self, seconds):
        self.rounds_left -= 1
        if self.rounds_left < 0:
            raise StopLoopError
        self.now += seconds + self.extra.get(self.rounds_left, 0.0)


@pytest.fixture
def run_guard(monkeypatch):
    """Run the guard, and return the time and reason of each release of the VIP."""

    def run(rounds, quorate_at=lambda _now: None, holds_vip=True, extra=(), **options):
        daemon, clock, releases = guard, Clock(rounds, extra), []

        class QuorumMonitor:
            def __init__(self, values):
                assert values is VALUES
                self.last_quorate_at, self.quorum_lost, self.loss_event = clock.now, False, self

            def poll_forever(self):
                pass

            def wait(self, seconds):
                clock.sleep(seconds)
                last_quorate_at = quorate_at(clock.now)
                self.last_quorate_at = self.last_quorate_at if last_quorate_at is None else last_quorate_at

            get_quorate_members = None

            def clear(self):
                pass

            def get_missing_and_departed_nodes(self):
                return MISSING_AND_DEPARTED

        class DetachTracker:
            def __init__(self, *args):
                assert args == ("nodoha", NODES, VIP, 0)

            def can_keep_vip(self, *args):
                assert args == MISSING_AND_DEPARTED
                return options.get("detached", False)

            def reset_grace_period(self, has_quorum):
                pass

        monkeypatch.setattr(daemon.Evictor, "run_forever", lambda *_: None)
        monkeypatch.setattr(daemon.address_watch, "watch_forever", lambda *_, **_options: None)
        monkeypatch.setattr(daemon, "DetachTracker", DetachTracker)
        monkeypatch.setattr(
            daemon.maintenance, "is_enabled", lambda: options.get("maintenance", options.get("detached", False))
        )
        monkeypatch.setattr(daemon.time, "monotonic", lambda: clock.now)
        monkeypatch.setattr(daemon, "QuorumMonitor", QuorumMonitor)
        monkeypatch.setattr(
            daemon, "is_vip_local", lambda vip: holds_vip and vip == VIP and len(releases) < options.get("tries", 1)
        )
        monkeypatch.setattr(
            daemon, "release_vip", lambda _vip, reason: releases.append((round(clock.now - 100, 1), reason))
        )
        with pytest.raises(StopLoopError):
            daemon.main(VALUES)
        return releases

    return run


def test_node_keeps_the_vip_while_corosync_reports_quorum(run_guard):
    assert run_guard(100, quorate_at=lambda now: now) == []


def test_node_gives_up_the_vip_if_corosync_reports_no_quorum_within_the_timeout(run_guard):
    (released_at, reason), *_ = run_guard(30)
    assert 1.5 < released_at <= 1.7
    assert "no quorum reported by Corosync" in reason


def test_node_with_corosync_stopped_for_maintenance_keeps_the_vip_unless_the_node_freezes(run_guard):
    assert run_guard(100, detached=True) == []
    ((released_at, reason),) = run_guard(100, quorate_at=lambda now: now, extra={50: 10.0}, detached=True)
    assert "was frozen" in reason
    assert released_at > 10


def test_node_without_quorum_gives_up_the_vip_even_in_maintenance_mode_unless_corosync_was_stopped_safely(run_guard):
    (released_at, reason), *_ = run_guard(100, maintenance=True)
    assert "no quorum reported by Corosync" in reason
    assert 1.5 < released_at <= 1.8


def test_vip_watchdog_does_nothing_on_a_node_without_the_vip(run_guard):
    assert run_guard(100, holds_vip=False) == []


def test_node_gives_up_the_vip_after_a_long_freeze_even_if_quorum_is_back(run_guard):
    ((released_at, reason),) = run_guard(40, quorate_at=lambda now: now, extra={20: 2.5})
    assert released_at == pytest.approx(4.5)
    assert "was frozen for 2.6 s" in reason


def test_vip_watchdog_retries_a_failed_removal_of_the_vip_and_gives_the_same_reason(run_guard):
    attempts = run_guard(40, quorate_at=lambda now: now, extra={20: 2.5}, tries=3)
    assert len(attempts) == 3
    assert {reason for _, reason in attempts} == {attempts[0][1]}


def test_short_node_freeze_does_not_count_towards_the_corosync_timeout_for_giving_up_the_vip(run_guard):
    assert run_guard(24, quorate_at=lambda now: now if now < 101 else None, extra={12: 1.8}) == []


@pytest.fixture
def run_readiness(monkeypatch):
    """Run the readiness loop on each round's results of four checks, and return the published scores."""

    def run(results, accepts=True, minority=lambda _now: None):
        daemon, scores = ready, []
        clock = Clock(len(results))
        rounds = iter(results)
        state = {}

        class CheckStatus:
            made, started_at = 0, None

            def __init__(self, timeout):
                assert timeout == 8
                self.index, CheckStatus.made = CheckStatus.made, CheckStatus.made + 1

            def is_healthy(self, _now):
                if self.index == 0:
                    state["now"] = next(rounds)
                return self.problem in (None, "") if state["now"] else None

            @property
            def problem(self):
                return (*state["now"], None)[self.index]  # the last check, of the public link, always passes

        def publish(value):
            scores.append(value)
            return accepts

        monkeypatch.setattr(daemon.time, "monotonic", lambda: clock.now)
        monkeypatch.setattr(daemon.time, "sleep", clock.sleep)
        monkeypatch.setattr(daemon.readiness, "write_report", lambda _findings: None)
        monkeypatch.setattr(daemon.ReadinessChecks, "describe_galera_minority", lambda _self, now: minority(now))
        monkeypatch.setattr(daemon.hangs.SharedStallMonitor, "exchange_forever", lambda _self: None)
        monkeypatch.setattr(daemon.slow_node.SlowNodeTracker, "watch_forever", lambda *_, **_options: None)
        for loop in ("mark_forever", "probe_forever"):
            monkeypatch.setattr(daemon.freshness.BrickWatcher, loop, lambda _self: None)
        monkeypatch.setattr(daemon.stall_probe, "serve_forever", lambda *_: None)
        for name, fake in (
            ("CheckStatus", CheckStatus),
            ("publish_score", publish),
            ("run_check_forever", lambda *_: None),
        ):
            monkeypatch.setattr(daemon, name, fake)
        with pytest.raises((StopLoopError, StopIteration)):
            daemon.main(daemon.Values("nodoha", 3, "/var/www/html/drupal", 8081, interval=1, patience=8))
        return scores

    return run


HEALTHY = (None, None, None, None)
NO_VOLUME = ("not mounted", None, None, None)


def test_node_health_score_is_not_sent_to_pacemaker_until_every_check_has_a_result(run_readiness, capsys):
    assert run_readiness([None, None, HEALTHY]) == [1000]
    assert capsys.readouterr().out == "ready\n"


def test_changed_node_health_score_is_sent_to_pacemaker_immediately_and_logged_once(run_readiness, capsys):
    assert run_readiness([HEALTHY, HEALTHY, NO_VOLUME, NO_VOLUME, HEALTHY]) == [1000, 500, 1000]
    assert capsys.readouterr().out.splitlines() == ["ready", "not ready (500): volume: not mounted", "ready"]


def test_unchanged_node_health_score_is_resent_to_pacemaker_periodically(run_readiness):
    assert run_readiness([HEALTHY] * 90) == [1000] * 3


def test_node_health_score_that_pacemaker_rejected_is_sent_again_after_the_next_check(run_readiness):
    assert run_readiness([HEALTHY] * 4, accepts=False) == [1000] * 4


def test_hung_health_check_is_logged_once_and_not_again_as_its_duration_grows(run_readiness, capsys):
    silent = [(None, f"no answer since {seconds} s", None, None) for seconds in (9, 10, 11)]
    run_readiness(silent)
    assert capsys.readouterr().out == "not ready (500): database: no answer since 9 s\n"


def test_nearly_full_disk_is_logged_once_and_lowers_the_node_health_score_from_1000_to_750(run_readiness, capsys):
    filling = [(None, None, None, f"{left} MB free in /var/lib/mysql") for left in (190, 70, 3)]
    assert run_readiness([HEALTHY, *filling]) == [1000, 750]
    assert capsys.readouterr().out.splitlines()[1:] == ["not ready (750): disk: 190 MB free in /var/lib/mysql"]


def test_being_in_a_galera_minority_lowers_the_node_health_score_and_is_logged(run_readiness, capsys):
    problem = "1 of 3 nodes in its component"
    assert run_readiness([HEALTHY] * 4, minority=lambda now: problem if now > 100.2 else None) == [1000, 750]
    assert capsys.readouterr().out.splitlines() == ["ready", f"not ready (750): database: {problem}"]
    assert run_readiness([NO_VOLUME], minority=lambda _now: problem) == [500]
    assert run_readiness([None, HEALTHY], minority=lambda _now: problem) == [750]


def test_second_failing_health_check_is_logged_while_the_first_still_fails(run_readiness, capsys):
    run_readiness([(f"no answer since {9 + i} s", "stopped" if i else None, None, None) for i in range(2)])
    assert capsys.readouterr().out.splitlines()[-1].endswith("database: stopped")


@pytest.mark.parametrize(("code", "is_published"), [(0, True), (1, False)])
def test_node_health_score_is_sent_with_attrd_updater_without_delay_and_success_or_failure_is_returned(
    tmp_path, monkeypatch, code, is_published
):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    fake_program(tmp_path, "attrd_updater", f'echo "$*" > {tmp_path}/asked; exit {code}')
    assert ready.publish_score(600) is is_published
    assert (tmp_path / "asked").read_text() == "-n webha-ready -U 600 -d 0\n"


def test_sending_the_node_health_score_to_pacemaker_fails_if_attrd_updater_is_missing(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert ready.publish_score(1000) is False
