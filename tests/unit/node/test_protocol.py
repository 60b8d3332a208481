"""The contract between the control machine and the node programs."""

import inspect
import json

import pytest

from webha_node import PROGRAMS, protocol
from webha_node.backup import program as backup
from webha_node.site import program as site
from webha_node.upkeep import program as upkeep

HANDLERS = {
    protocol.SiteRequest: site.PER_NODE_ACTIONS | site.LOCKED_ACTIONS,
    protocol.BackupRequest: backup.ACTIONS,
    protocol.UpkeepRequest: upkeep.ACTIONS,
}
RELEASED_VERBS = {
    protocol.SiteRequest: "begin bring drush export follow place rebuild remove return rollback spread update",
    protocol.BackupRequest: "attend begin drill logs look make points restore try",
    protocol.UpkeepRequest: "back begin examine leave look move plan rebooted renew settle",
}


@pytest.mark.parametrize("group", HANDLERS)
def test_every_request_has_a_handler_that_takes_its_fields(group):
    assert group.program in PROGRAMS
    assert set(HANDLERS[group]) == set(group.__subclasses__())
    for kind, handler in HANDLERS[group].items():
        inspect.signature(handler).bind("values", **dict.fromkeys(inspect.signature(kind).parameters))


@pytest.mark.parametrize("group", HANDLERS)
def test_verbs_are_unique_and_include_the_released_ones(group):
    verbs = [kind.verb for kind in group.__subclasses__()]
    assert len(verbs) == len(set(verbs))
    assert set(RELEASED_VERBS[group].split()) <= set(verbs)


def test_a_request_is_encoded_without_its_defaults_and_decoded_with_them():
    request = protocol.Restore(table="users")
    assert json.loads(request.encode()) == {"do": "restore", "table": "users"}
    assert protocol.decode_request(request.encode(), backup.ACTIONS) == request


@pytest.mark.parametrize("text", ['{"do": "later"}', '{"do": "make"}', '{"do": "look", "extra": 1}', "{}"])
def test_an_unknown_or_incomplete_request_is_rejected_with_a_next_step(text):
    with pytest.raises(ValueError, match=r"do not understand the request .*: run deploy\.py"):
        protocol.decode_request(text, backup.ACTIONS)


def test_the_second_backup_password_is_not_in_the_requests_repr():
    assert "secret" not in repr(protocol.InitializeRepository(second="secret"))
