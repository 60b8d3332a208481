"""What is one event, and who speaks: a simulated cluster under faults of many kinds, the same ones each time."""

import random

import pytest

from webha_node.monitor.alerts.events import SITE_TOPIC, is_already_sent, merge_marks

from .simulated_cluster import NODES, World

A, B, C = NODES


def test_a_power_cut_is_one_message_and_its_end_another():
    world = World().run(300)
    world.down[B] = world.now
    begun = world.now
    world.run(300)
    assert world.told() == [((B,), ())]
    assert world.sent[0].at - begun <= 30
    assert world.sent[0].node == A
    del world.down[B]
    world.wrong[B, "database"] = world.wrong[B, "volume"] = world.now  # it comes back, and joins
    world.run(40)
    world.wrong.clear()
    world.run(300)
    assert world.told() == [((B,), ()), ((), (B,))]


def test_a_node_is_not_well_again_before_it_says_that_it_serves():
    world = World().run(60)
    world.down[B] = world.now
    world.run(100)
    del world.down[B]
    world.silent = {B}  # its Corosync runs, and nothing else yet
    world.run(100)
    assert world.told() == [((B,), ())]
    world.silent = set()
    world.run(60)
    assert world.told()[1:] == [((), (B,))]


def test_the_holders_power_cut_is_told_by_the_next_holder():
    world = World().run(60)
    world.down[A] = world.now
    world.run(300)
    assert world.told() == [((A,), ())]
    assert world.sent[0].node == B


def test_without_a_majority_the_last_node_speaks_of_the_site():
    world = World().run(60)
    world.down |= {A: world.now, B: world.now}
    world.run(300)
    ((begin, _),) = world.told()
    assert (begin[0], set(begin)) == (SITE_TOPIC, {SITE_TOPIC, A, B})
    world.down.clear()
    world.wrong |= {(one, "database"): world.now for one in NODES}
    world.run(60)
    world.wrong.clear()
    world.run(300)
    assert world.told()[1:] == [((), (A, B, SITE_TOPIC))]


def test_all_databases_stopped_is_one_message():
    world = World().run(60)
    world.wrong |= {(one, "database"): world.now for one in NODES}
    world.run(600)
    ((begin, _),) = world.told()
    assert set(begin) == {SITE_TOPIC, *NODES}


def test_a_stopped_database_is_one_message_whatever_follows_on_that_node():
    world = World().run(60)
    world.wrong[C, "database"] = world.now
    world.run(60)
    world.wrong |= {(C, "unit-failed"): world.now, (C, "disk-full"): world.now}
    world.run(1200)
    assert world.told() == [((C,), ())]
    del world.wrong[C, "database"]
    world.run(300)
    assert world.told()[1] == ((), (C,))
    assert set(world.told()[2][0]) == {f"unit-failed {C}", f"disk-full {C}"}  # now by themselves


def test_a_brick_that_each_node_misses_at_its_own_moment_is_one_matter():
    world = World().run(60)
    for node in NODES:
        world.wrong[node, "brick-away"] = world.now
        world.run(15)
    world.run(300)
    for node in NODES:
        del world.wrong[node, "brick-away"]
        world.run(15)
    world.run(300)
    assert world.told() == [(("brick-away",), ()), ((), ("brick-away",))]


def test_what_passes_is_not_told():
    world = World()
    for second in range(40):
        where = NODES[second % 3]
        world.wrong[where, ("database", "web-server", "volume")[second % 3]] = world.now
        world.run(20)
        world.wrong.clear()
        world.run(20)
    assert world.told() == []


def test_where_the_holder_is_silent_the_next_node_speaks():
    world = World(mute={A}).run(60)
    world.wrong[C, "database"] = world.now
    world.run(90)
    assert [(one.node, one.news.begin) for one in world.sent] == [(B, (C,))]


def test_an_end_that_has_waited_for_another_is_told_by_one_node():
    world = World().run(60)
    world.wrong[B, "database"] = world.down[C] = world.now
    world.run(100)
    world.wrong.clear()
    world.run(60)
    world.down.clear()
    world.run(300)
    assert world.told() == [((C, B), ()), ((), (B, C))]


def test_what_was_given_more_time_beside_another_fault_is_told_by_one_node():
    world = World().run(60)
    world.down[C] = world.now
    world.run(60)
    world.wrong[B, "unit-failed"] = world.now
    world.run(300)
    world.down.clear()
    world.run(300)
    assert [one.node for one in world.sent if f"unit-failed {B}" in one.news.begin] == [A]


def test_what_the_holder_cannot_send_another_one_sends_and_it_is_sent_once():
    world = World(cut_off={A}).run(60)
    world.wrong[C, "database"] = world.now
    world.run(300)
    assert [(one.node, one.news.begin) for one in world.sent] == [(B, (C,))]
    world.cut_off.clear()
    world.run(300)
    assert len(world.sent) == 1


def test_a_mail_server_that_is_away_for_all_gets_each_message_once_later():
    world = World(cut_off=set(NODES)).run(60)
    world.wrong[C, "database"] = begun = world.now
    world.run(600)
    world.wrong.clear()
    world.run(600)
    assert world.sent == []
    world.cut_off.clear()
    world.run(60)
    assert world.told() == [((C,), ()), ((), (C,))]
    assert world.sent[0].at - begun < 60  # with the time at which it was so


def test_a_deploy_is_not_disturbed_and_what_stays_wrong_after_it_is_told():
    world = World(work="a deploy run").run(60)
    world.wrong[C, "database"] = world.now
    world.run(600)
    assert world.told() == []
    world.work = ""
    world.run(25)
    assert world.told() == []
    world.run(60)
    assert world.told() == [((C,), ())]


def test_a_node_that_comes_and_goes_is_not_told_each_time():
    world = World().run(60)
    for _ in range(20):
        world.wrong[C, "database"] = world.now
        world.run(90)
        world.wrong.clear()
        world.run(90)
    assert 2 <= len(world.sent) <= 6
    world.run(3600)
    assert world.told()[-1] == ((), (C,))


def test_the_clock_of_another_node_makes_nothing_sooner_or_later():
    for off in (-300, 3600):
        world = World().run(60)
        world.wrong[C, "database"] = world.now + off
        world.run(15)
        world.wrong.clear()
        world.run(60)
        assert world.told() == []
        world.wrong[C, "database"] = world.now + off
        world.run(60)
        assert world.told() == [((C,), ())]


def test_what_a_lost_node_had_besides_is_not_over():
    world = World().run(60)
    world.wrong[B, "disk-full"] = world.now
    world.run(120)
    world.down[B] = world.now
    world.run(600)
    assert world.told() == [((f"disk-full {B}",), ()), ((B,), ())]


def test_a_second_node_that_is_lost_later_is_an_event_of_its_own():
    world = World().run(60)
    world.wrong[C, "database"] = world.now
    world.run(300)
    world.down[B] = world.now
    world.run(300)
    assert [begin for begin, _ in world.told()] == [(C,), (B,)]


CODES = ("database", "volume", "web-server", "disk-full", "unit-failed", "brick-away")


@pytest.mark.parametrize("seed", range(100))
def test_whatever_happens_long_troubles_are_told_and_all_ends_well(seed):
    """Random faults, some at the same time, some without a mail server or with a silent watch."""
    dice = random.Random(seed)  # noqa: S311 (the same ones each time)
    world, faults = World().run(30), 0
    for _ in range(dice.randint(1, 4)):
        faults += 1
        node = dice.choice(NODES)
        world.mute = {dice.choice(NODES)} if dice.random() < 0.2 else set()
        world.cut_off = {dice.choice(NODES)} if dice.random() < 0.3 else set()
        if dice.random() < 0.4:
            world.down[node] = world.now
        else:
            world.wrong[node, dice.choice(CODES)] = world.now
        world.run(dice.choice((10, 30, 300, 900)))
        if dice.random() < 0.7:
            world.down.clear()
            world.wrong.clear()
            world.run(dice.choice((10, 300)))
    lasting = [node for node, since in world.down.items() if world.now - since >= 300]
    told = merge_marks(*(one.news.marks for one in world.sent))
    assert all(told.get(node, (0, False))[1] or told.get(SITE_TOPIC, (0, False))[1] for node in lasting)
    world.mute, world.cut_off = set(), set()
    world.down.clear()
    world.wrong.clear()
    world.run(2400)
    told = merge_marks(*(one.news.marks for one in world.sent))
    assert [matter for matter, (_, is_open) in told.items() if is_open] == []
    assert len(world.sent) <= 2 * faults + 1
    assert all(known == told for known in world.known.values())


def test_marks_are_merged_whatever_the_order_is():
    dice = random.Random(1)  # noqa: S311 (as above)
    for _ in range(200):
        marks = [{dice.choice("abc"): (dice.randint(0, 3), dice.random() < 0.5)} for _ in range(4)]
        once = merge_marks(*marks)
        dice.shuffle(marks)
        assert merge_marks(once, *marks) == merge_marks(*marks) == once
        assert all(is_already_sent(one, once) for one in marks)
