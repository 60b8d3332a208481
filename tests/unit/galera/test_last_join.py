"""A first deploy goes on while the last two members join; every other join is waited for in Galera's own step."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from webha.galera import last_join
from webha.galera import operations as galera
from webha.galera.facts import Galera

from ..prepared import planned, prepare
from ..stubs import NAMES, perform
from .test_galera import BARE, WAS_MEMBER, status, stopped, synced
from .test_galera_operations import of

EITHER = status() | {"wsrep_provider_options": "socket.ssl = YES; socket.dynamic = true"}


@pytest.mark.parametrize(("file", "waits"), [("deploy.py", False), ("tasks/galera.py", True)])
def test_only_a_whole_deploy_leaves_a_join_to_a_later_step(file, waits):
    with patch.object(galera, "join_cluster") as member:
        prepare(file)
    assert {one.kwargs["wait"] for one in member.call_args_list} == {waits}


@pytest.mark.parametrize(
    ("node", "members", "following"),
    [
        ("nodoha2", (synced(), BARE, BARE), "nodoha3"),
        ("nodoha3", (synced(), synced(), BARE), None),
        ("nodoha2", (synced(), BARE, synced()), None),
    ],
)
def test_one_of_the_last_two_of_a_new_cluster_is_only_started_and_that_is_noted(node, members, following):
    with patch.object(last_join, "note_begun") as noted:
        (begin,) = perform(galera.join_cluster, node, NAMES, wait=False, peers=of(*members)).texts
    assert "systemctl --no-block start mariadb.service" in begin
    noted.assert_called_once_with(following)


def test_of_five_nodes_those_before_the_last_two_are_waited_for():
    members = {"a": synced(), "b": synced(), "c": BARE, "d": BARE, "e": BARE}
    with patch.object(galera, "get_fact_from_hosts", return_value=members):
        begin, _ = perform(galera.join_cluster, "c", list(members), wait=False).texts
    assert "--no-block" not in begin


def test_each_join_that_is_begun_is_waited_for_once_and_before_the_next_begins(monkeypatch):
    first, host = SimpleNamespace(), SimpleNamespace()
    monkeypatch.setattr(last_join.context, "get_cluster_hosts", lambda: [first])
    monkeypatch.setattr(last_join, "host", host)

    def where(*conditions):
        found = []
        for host.name in NAMES:
            found += [host.name] if all(one() for one in conditions) else []
        return found

    assert where(last_join.is_joining_here) == where(last_join.is_next_here) == []
    assert last_join.all_have_joined()
    host.name = "nodoha2"
    last_join.note_begun("nodoha3")
    assert not last_join.all_have_joined()
    assert where(last_join.is_joining_here, last_join.another_follows) == ["nodoha2"]
    assert where(last_join.is_next_here) == ["nodoha3"]
    host.name = "nodoha3"
    last_join.note_begun(None)
    assert where(last_join.is_joining_here) == ["nodoha3"]
    assert where(last_join.is_next_here) == where(last_join.another_follows) == []
    assert last_join.is_left_to_the_site()


@pytest.mark.parametrize(
    "members",
    [
        (synced(), stopped(unit="activating"), BARE),
        (synced(), BARE, BARE),
        (synced(), None, BARE),
        (synced(), synced(comment="Donor/Desynced"), BARE),
        (synced(), synced(), WAS_MEMBER),
        (replace(synced(), databases=("drupal",)), synced(), BARE),
        (replace(synced(), configured="another"), synced(), BARE),
        (replace(synced(), status=EITHER), synced(), BARE),
    ],
    ids=[
        "one on its way",
        "out of turn",
        "one unknown",
        "a donor",
        "comes back",
        "has a site",
        "needs a restart",
        "half-way to TLS",
    ],
)
def test_every_other_join_is_waited_for(members):
    begin, wait = perform(galera.join_cluster, "nodoha3", NAMES, wait=False, peers=of(*members)).texts
    assert "--no-block" not in begin
    assert "Synced in a primary component" in wait


def later(member):
    peers = of(synced(), synced(), member)
    return perform(galera.wait_for_join, NAMES, on="nodoha3", facts={Galera: member}, peers=peers)


def test_the_site_goes_on_at_once_where_it_has_joined():
    assert later(synced()).commands == []


def test_the_site_waits_where_it_is_still_starting():
    assert "mariadbd to finish starting or stopping" in later(stopped(unit="activating")).texts[0]


def test_a_start_that_has_failed_is_made_again():
    begin, wait = later(stopped(unit="failed")).texts
    assert "systemctl start mariadb.service" in begin
    assert "Synced in a primary component" in wait


def test_all_members_are_seen_before_the_site_gets_its_database():
    steps = planned("deploy.py").operations
    order = (
        "Gluster: last database but one has joined",
        "Gluster: last database begins to join",
        "Drupal: release unpacked while a database joins",
        "Drupal: last database has joined",
        "Drupal: all databases in one cluster",
        "Drupal: database and user",
        "Drupal: release active on all nodes",
    )
    assert [one for one in steps if one in order] == list(order)
