"""Which faults make one alert, and which node sends it, on a simulated cluster with reproducible faults."""

import random

import pytest

from webha_node.monitor.alerts.events import SITE_TOPIC, is_already_sent, merge_marks

from .simulated_cluster import NODES, SimulatedCluster

A, B, C = NODES


def test_node_power_cut_sends_one_alert_and_one_recovery_message():
    cluster = SimulatedCluster().run(300)
    cluster.down[B] = cluster.now
    started_at = cluster.now
    cluster.run(300)
    assert cluster.list_alerts() == [((B,), ())]
    assert cluster.sent[0].at - started_at <= 30
    assert cluster.sent[0].node == A
    del cluster.down[B]
    cluster.faults[B, "database"] = cluster.faults[B, "volume"] = cluster.now  # it boots and rejoins
    cluster.run(40)
    cluster.faults.clear()
    cluster.run(300)
    assert cluster.list_alerts() == [((B,), ()), ((), (B,))]


def test_recovery_message_waits_until_the_returned_node_reports_that_it_can_serve():
    cluster = SimulatedCluster().run(60)
    cluster.down[B] = cluster.now
    cluster.run(100)
    del cluster.down[B]
    cluster.silent = {B}  # its Corosync runs, and nothing else yet
    cluster.run(100)
    assert cluster.list_alerts() == [((B,), ())]
    cluster.silent = set()
    cluster.run(60)
    assert cluster.list_alerts()[1:] == [((), (B,))]


def test_power_cut_of_the_active_node_is_alerted_by_the_new_active_node():
    cluster = SimulatedCluster().run(60)
    cluster.down[A] = cluster.now
    cluster.run(300)
    assert cluster.list_alerts() == [((A,), ())]
    assert cluster.sent[0].node == B


@pytest.mark.parametrize("silent_seconds", range(5, 125, 5))
def test_new_active_node_that_has_just_booted_neither_delays_nor_repeats_the_alert(silent_seconds):
    cluster = SimulatedCluster(starting={B}).run(60)
    cluster.down[A] = started_at = cluster.now
    cluster.run(silent_seconds)
    cluster.starting.clear()
    cluster.run(300)
    assert cluster.list_alerts() == [((A,), ())]
    assert cluster.sent[0].at - started_at <= 40


def test_last_node_without_quorum_alerts_that_the_site_is_down():
    cluster = SimulatedCluster().run(60)
    cluster.down |= {A: cluster.now, B: cluster.now}
    cluster.run(300)
    ((begin, _),) = cluster.list_alerts()
    assert (begin[0], set(begin)) == (SITE_TOPIC, {SITE_TOPIC, A, B})
    cluster.down.clear()
    cluster.faults |= {(node, "database"): cluster.now for node in NODES}
    cluster.run(60)
    cluster.faults.clear()
    cluster.run(300)
    assert cluster.list_alerts()[1:] == [((), (A, B, SITE_TOPIC))]


def test_stopping_all_databases_sends_a_single_alert():
    cluster = SimulatedCluster().run(60)
    cluster.faults |= {(node, "database"): cluster.now for node in NODES}
    cluster.run(600)
    ((begin, _),) = cluster.list_alerts()
    assert set(begin) == {SITE_TOPIC, *NODES}


def test_other_problems_on_a_node_whose_database_is_down_are_alerted_only_after_the_database_recovers():
    cluster = SimulatedCluster().run(60)
    cluster.faults[C, "database"] = cluster.now
    cluster.run(60)
    cluster.faults |= {(C, "unit-failed"): cluster.now, (C, "disk-full"): cluster.now}
    cluster.run(1200)
    assert cluster.list_alerts() == [((C,), ())]
    del cluster.faults[C, "database"]
    cluster.run(300)
    assert cluster.list_alerts()[1] == ((), (C,))
    assert set(cluster.list_alerts()[2][0]) == {f"unit-failed {C}", f"disk-full {C}"}  # now as alerts of their own


def test_brick_loss_noticed_by_each_node_at_a_different_time_sends_one_alert():
    cluster = SimulatedCluster().run(60)
    for node in NODES:
        cluster.faults[node, "brick-away"] = cluster.now
        cluster.run(15)
    cluster.run(300)
    for node in NODES:
        del cluster.faults[node, "brick-away"]
        cluster.run(15)
    cluster.run(300)
    assert cluster.list_alerts() == [(("brick-away",), ()), ((), ("brick-away",))]


def test_service_outages_of_20_seconds_send_no_alert():
    cluster = SimulatedCluster()
    for second in range(40):
        node = NODES[second % 3]
        cluster.faults[node, ("database", "web-server", "volume")[second % 3]] = cluster.now
        cluster.run(20)
        cluster.faults.clear()
        cluster.run(20)
    assert cluster.list_alerts() == []


def test_next_node_sends_the_alert_if_the_monitor_on_the_active_node_is_down():
    cluster = SimulatedCluster(mute={A}).run(60)
    cluster.faults[C, "database"] = cluster.now
    cluster.run(90)
    assert [(alert.node, alert.update.begin) for alert in cluster.sent] == [(B, (C,))]


def test_overlapping_recoveries_of_two_nodes_are_sent_as_one_message():
    cluster = SimulatedCluster().run(60)
    cluster.faults[B, "database"] = cluster.down[C] = cluster.now
    cluster.run(100)
    cluster.faults.clear()
    cluster.run(60)
    cluster.down.clear()
    cluster.run(300)
    assert cluster.list_alerts() == [((C, B), ()), ((), (B, C))]


def test_alert_held_back_while_a_node_was_down_is_later_sent_by_only_one_node():
    cluster = SimulatedCluster().run(60)
    cluster.down[C] = cluster.now
    cluster.run(60)
    cluster.faults[B, "unit-failed"] = cluster.now
    cluster.run(300)
    cluster.down.clear()
    cluster.run(300)
    assert [alert.node for alert in cluster.sent if f"unit-failed {B}" in alert.update.begin] == [A]


def test_alert_that_the_active_node_cannot_deliver_is_sent_once_by_another_node():
    cluster = SimulatedCluster(cut_off={A}).run(60)
    cluster.faults[C, "database"] = cluster.now
    cluster.run(300)
    assert [(alert.node, alert.update.begin) for alert in cluster.sent] == [(B, (C,))]
    cluster.cut_off.clear()
    cluster.run(300)
    assert len(cluster.sent) == 1


def test_alerts_queued_during_a_mail_outage_are_each_sent_once_afterwards():
    cluster = SimulatedCluster(cut_off=set(NODES)).run(60)
    cluster.faults[C, "database"] = started_at = cluster.now
    cluster.run(600)
    cluster.faults.clear()
    cluster.run(600)
    assert cluster.sent == []
    cluster.cut_off.clear()
    cluster.run(60)
    assert cluster.list_alerts() == [((C,), ()), ((), (C,))]
    assert cluster.sent[0].at - started_at < 60  # it carries the time of the fault


def test_alerts_are_suppressed_during_a_deploy_and_problems_that_remain_are_alerted_afterwards():
    cluster = SimulatedCluster(work="a deploy run").run(60)
    cluster.faults[C, "database"] = cluster.now
    cluster.run(600)
    assert cluster.list_alerts() == []
    cluster.work = ""
    cluster.run(25)
    assert cluster.list_alerts() == []
    cluster.run(60)
    assert cluster.list_alerts() == [((C,), ())]


def test_flapping_node_does_not_send_an_alert_for_every_flap():
    cluster = SimulatedCluster().run(60)
    for _ in range(20):
        cluster.faults[C, "database"] = cluster.now
        cluster.run(90)
        cluster.faults.clear()
        cluster.run(90)
    assert 2 <= len(cluster.sent) <= 6
    cluster.run(3600)
    assert cluster.list_alerts()[-1] == ((), (C,))


@pytest.mark.parametrize(("lag", "message_count"), [(0, 1), (5, 1), (55, 1), (90, 2), (600, 2)])
def test_recovery_message_waits_briefly_for_a_node_that_failed_twice_within_an_hour(lag, message_count):
    cluster = SimulatedCluster().run(60)
    cluster.down[C] = cluster.now
    cluster.run(100).down.clear()
    cluster.run(100).down.update({B: cluster.now, C: cluster.now})
    cluster.run(100).down.clear()
    cluster.sent.clear()
    cluster.faults[C, "database"] = served_at = cluster.now
    cluster.run(lag).faults.clear()
    cluster.run(600)
    assert len(cluster.sent) == message_count
    assert {topic for alert in cluster.sent for topic in alert.update.end} == {SITE_TOPIC, B, C}
    assert cluster.sent[0].at - served_at <= (180 if message_count == 1 else 125)


def test_clock_skew_on_another_node_does_not_change_alert_timing():
    for skew in (-300, 3600):
        cluster = SimulatedCluster().run(60)
        cluster.faults[C, "database"] = cluster.now + skew
        cluster.run(15)
        cluster.faults.clear()
        cluster.run(60)
        assert cluster.list_alerts() == []
        cluster.faults[C, "database"] = cluster.now + skew
        cluster.run(60)
        assert cluster.list_alerts() == [((C,), ())]


def test_disk_full_alert_gets_no_false_recovery_message_when_its_node_goes_down():
    cluster = SimulatedCluster().run(60)
    cluster.faults[B, "disk-full"] = cluster.now
    cluster.run(120)
    cluster.down[B] = cluster.now
    cluster.run(600)
    assert cluster.list_alerts() == [((f"disk-full {B}",), ()), ((B,), ())]


def test_later_loss_of_a_second_node_gets_its_own_alert():
    cluster = SimulatedCluster().run(60)
    cluster.faults[C, "database"] = cluster.now
    cluster.run(300)
    cluster.down[B] = cluster.now
    cluster.run(300)
    assert [begin for begin, _ in cluster.list_alerts()] == [(C,), (B,)]


CODES = ("database", "volume", "web-server", "disk-full", "unit-failed", "brick-away")


@pytest.mark.parametrize("seed", range(100))
def test_random_failure_simulation_alerts_on_lasting_outages_and_ends_with_every_alert_resolved(seed):
    """Random faults, some simultaneous, some without a mail server or with a stopped monitor."""
    rng = random.Random(seed)  # noqa: S311 (reproducible test data)
    cluster, faults = SimulatedCluster().run(30), 0
    for _ in range(rng.randint(1, 4)):
        faults += 1
        node = rng.choice(NODES)
        cluster.mute = {rng.choice(NODES)} if rng.random() < 0.2 else set()
        cluster.cut_off = {rng.choice(NODES)} if rng.random() < 0.3 else set()
        if rng.random() < 0.4:
            cluster.down[node] = cluster.now
        else:
            cluster.faults[node, rng.choice(CODES)] = cluster.now
        cluster.run(rng.choice((10, 30, 300, 900)))
        if rng.random() < 0.7:
            cluster.down.clear()
            cluster.faults.clear()
            cluster.run(rng.choice((10, 300)))
    lasting = [node for node, since in cluster.down.items() if cluster.now - since >= 300]
    sent_marks = merge_marks(*(alert.update.marks for alert in cluster.sent))
    assert all(sent_marks.get(node, (0, False))[1] or sent_marks.get(SITE_TOPIC, (0, False))[1] for node in lasting)
    cluster.mute, cluster.cut_off = set(), set()
    cluster.down.clear()
    cluster.faults.clear()
    cluster.run(2400)
    sent_marks = merge_marks(*(alert.update.marks for alert in cluster.sent))
    assert [topic for topic, (_, is_open) in sent_marks.items() if is_open] == []
    assert len(cluster.sent) <= 2 * faults + 1
    assert all(known == sent_marks for known in cluster.known_marks.values())


def test_records_of_sent_alerts_merge_to_the_same_result_in_any_order():
    rng = random.Random(1)  # noqa: S311 (reproducible test data)
    for _ in range(200):
        marks = [{rng.choice("abc"): (rng.randint(0, 3), rng.random() < 0.5)} for _ in range(4)]
        merged = merge_marks(*marks)
        rng.shuffle(marks)
        assert merge_marks(merged, *marks) == merge_marks(*marks) == merged
        assert all(is_already_sent(mark, merged) for mark in marks)


@pytest.mark.parametrize(("code", "rebooted"), [("unit-disabled", (B,)), ("table-unsuitable", NODES)])
def test_alert_stays_open_after_a_reboot_until_its_check_has_run_again(code, rebooted):
    cluster = SimulatedCluster(faults={(node, code): 0 for node in rebooted}).run(700)
    ((topics, _),) = cluster.list_alerts()
    cluster.faults, cluster.unverified = {}, dict.fromkeys(rebooted, (code,))
    assert cluster.run(600).list_alerts() == [(topics, ())]
    cluster.unverified = {C: (code,)}
    assert cluster.run(60).list_alerts() == [(topics, ()), ((), topics)]


def test_node_that_returns_but_has_missed_a_command_gets_an_alert_and_is_not_well_until_it_has_caught_up():
    cluster = SimulatedCluster().run(60)
    cluster.down[B] = cluster.now
    cluster.run(100)
    del cluster.down[B]
    cluster.faults[B, "node-behind"] = cluster.now
    cluster.run(600)
    assert cluster.list_alerts() == [((B,), ()), ((f"node-behind {B}",), ())]
    cluster.faults.clear()
    cluster.run(100)
    assert cluster.list_alerts()[2:] == [((), (f"node-behind {B}", B))]


@pytest.mark.parametrize("code", ["front-page", "site-incomplete"])
def test_alert_about_a_site_stays_open_while_the_new_active_node_finds_the_problem_again(code):
    cluster = SimulatedCluster().run(60)
    cluster.faults[A, code] = cluster.now
    cluster.run(700)
    cluster.down[A] = cluster.now
    cluster.run(200)
    cluster.faults[B, code] = cluster.now
    cluster.run(900)
    assert cluster.list_alerts() == [((code,), ()), ((A,), ())]
    cluster.faults.clear()
    assert cluster.run(200).list_alerts()[2:] == [((), (code,))]


def test_alert_about_the_whole_cluster_stays_open_while_the_only_node_that_found_it_is_down():
    cluster = SimulatedCluster().run(60)
    cluster.faults[C, "backup-target"] = cluster.now
    cluster.run(700)
    cluster.down[C] = cluster.now
    assert cluster.run(900).list_alerts() == [(("backup-target",), ()), ((C,), ())]
    cluster.down.clear()
    cluster.faults.clear()
    assert cluster.run(200).list_alerts()[2:] == [((), ("backup-target", C))]
