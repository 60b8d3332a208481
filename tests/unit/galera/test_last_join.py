"""A first deploy goes on while the last member joins; every other join is waited for in Galera's own step."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from webha.galera import last_join
from webha.galera import operations as galera
from webha.galera.facts import Galera

from ..prepared import prepare
from ..stubs import NAMES, perform
from .test_galera import BARE, WAS_MEMBER, status, stopped, synced
from .test_galera_operations import of

EITHER = status() | {"wsrep_provider_options": "socket.ssl = YES; socket.dynamic = true"}


@pytest.mark.parametrize(("file", "waits"), [("deploy.py", False), ("tasks/galera.py", True)])
def test_galeras_step_waits_itself_where_it_runs_alone(file, waits):
    with patch.object(galera, "member") as member:
        prepare(file)
    assert {one.kwargs["wait"] for one in member.call_args_list} == {waits}


def test_the_last_member_of_a_new_cluster_is_only_started_and_that_is_noted():
    with patch.object(last_join, "note_begun") as noted:
        (begin,) = perform(galera.member, "nodoha3", NAMES, wait=False, peers=of(synced(), synced(), BARE)).texts
    assert "systemctl --no-block start mariadb.service" in begin
    noted.assert_called_once_with()


@pytest.mark.parametrize(
    "members",
    [
        (synced(), BARE, BARE),
        (synced(), None, BARE),
        (synced(), synced(comment="Donor/Desynced"), BARE),
        (synced(), synced(), WAS_MEMBER),
        (replace(synced(), databases=("drupal",)), synced(), BARE),
        (replace(synced(), configured="another"), synced(), BARE),
        (replace(synced(), status=EITHER), synced(), BARE),
    ],
    ids=["not the last", "one unknown", "a donor", "comes back", "has a site", "needs a restart", "half-way to TLS"],
)
def test_every_other_join_is_waited_for(members):
    begin, wait = perform(galera.member, "nodoha3", NAMES, wait=False, peers=of(*members)).texts
    assert "--no-block" not in begin
    assert "Synced in a primary component" in wait


def later(member):
    peers = of(synced(), synced(), member)
    with patch.object(galera.ending, "say_at_end"):
        return perform(galera.joined, NAMES, on="nodoha3", facts={Galera: member}, peers=peers)


def test_the_site_goes_on_at_once_where_it_has_joined():
    assert later(synced()).commands == []


def test_the_site_waits_where_it_is_still_starting():
    assert "mariadbd to finish starting or stopping" in later(stopped(unit="activating")).texts[0]


def test_a_start_that_has_failed_is_made_again_and_the_site_refused_while_a_member_is_missing():
    begin, wait, refusal = later(stopped(unit="failed")).texts
    assert "systemctl start mariadb.service" in begin
    assert "Synced in a primary component" in wait
    assert "refused: nodoha3" in refusal
