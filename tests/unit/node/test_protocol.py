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
def test_every_request_type_sent_to_a_node_has_a_handler_that_accepts_its_fields(group):
    assert group.program in PROGRAMS
    assert set(HANDLERS[group]) == set(group.__subclasses__())
    for kind, handler in HANDLERS[group].items():
        request = kind(**dict.fromkeys(inspect.signature(kind).parameters))
        inspect.signature(handler).bind("values", **getattr(request, "arguments", vars(request)))


@pytest.mark.parametrize("group", HANDLERS)
def test_names_of_requests_sent_to_nodes_are_unique_and_include_those_of_earlier_versions(group):
    verbs = [kind.verb for kind in group.__subclasses__()]
    assert len(verbs) == len(set(verbs))
    assert set(RELEASED_VERBS[group].split()) <= set(verbs)


def test_request_to_a_node_omits_default_values_in_json_and_gets_them_back_when_decoded():
    request = protocol.Restore(table="users")
    assert json.loads(request.encode()) == {"do": "restore", "table": "users"}
    assert protocol.decode_request(request.encode(), backup.ACTIONS) == request


@pytest.mark.parametrize("text", ['{"do": "later"}', '{"do": "make"}', '{"do": "look", "extra": 1}', "{}"])
def test_node_rejects_an_unknown_or_incomplete_request_and_tells_the_user_to_deploy_again(text):
    with pytest.raises(ValueError, match=r"rejects the request .*: run deploy\.py"):
        protocol.decode_request(text, backup.ACTIONS)


def test_second_backup_password_is_hidden_in_the_repr_of_a_request_to_create_the_repository():
    assert "secret" not in repr(protocol.InitializeRepository(second="secret"))
