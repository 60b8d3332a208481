"""What a message says, and that text from outside stays text."""

import json
from email import message_from_bytes
from email.policy import default

import pytest

from webha_node.monitor.alerts.events import SITE_TOPIC, AlertUpdate, ClusterView, Issue, NodeReport
from webha_node.monitor.alerts.message import (
    Message,
    build_mail,
    build_webhook_payload,
    compose_message,
    describe_site_impact,
)
from webha_node.monitor.state import Problem

NODES = ("nodoha", "nodoha2", "nodoha3")
WELL = {name: NodeReport(holds=name == "nodoha", ready=True) for name in NODES}
AWAY = Issue(
    "nodoha2",
    "nodoha",
    Problem("node-away", "cluster", "nodoha2 is not in the cluster", "crm_mon -1rf", "nodoha2", 1000.0),
)
DOWN = Issue(SITE_TOPIC, "nodoha", Problem("no-quorum", "cluster", "no majority", "crm_mon -1rf", "", 1000.0))


def view(*names, resting=()):
    return ClusterView("nodoha", NODES, {name: WELL[name] for name in names}, frozenset(resting))


def test_the_outlook_says_how_much_more_the_site_survives():
    assert (
        describe_site_impact(view(*NODES), []) == "The site is served by nodoha. It survives the loss of another node."
    )
    assert (
        describe_site_impact(view("nodoha", "nodoha3"), [AWAY])
        == "The site is served by nodoha. One more failure ends it."
    )
    assert describe_site_impact(view(*NODES, resting=["nodoha3"]), []).endswith("One more failure ends it.")
    assert describe_site_impact(view("nodoha"), [AWAY, DOWN]) == (
        "The site is not served. So it looks from nodoha, which has lost the majority. "
        "If the site answers you, the others serve it and this node is cut off from them."
    )
    nobody = Issue(SITE_TOPIC, "nodoha", Problem("site-down", "vip", "no node serves", "crm_mon -1rf"))
    assert describe_site_impact(view(*NODES), [nobody]) == "The site is not served."


def test_a_message_says_what_where_since_when_and_what_helps():
    news = AlertUpdate(("nodoha2",), (), (AWAY,), {"nodoha2": (1, True)})
    message = compose_message(news, view("nodoha", "nodoha3"), "hacloud", 1020.0, previous_texts={})
    assert (message.kind, message.summary) == ("problem", "nodoha2 is off or not reached")
    assert "One more failure ends it." in message.text
    assert "nodoha2 is not in the cluster, since 1970-01-01" in message.text
    assert "\n  crm_mon -1rf\n" in message.text
    body = build_webhook_payload(message, 1020.0)
    assert body["problems"][0]["code"] == "node-away"
    assert body["text"].startswith("[hacloud] nodoha2 is off or not reached\n\n")
    json.dumps(body)


def test_the_subject_names_what_went_wrong_first():
    stopped = Issue("nodoha2", "nodoha2", Problem("database", "galera", "database: Inconsistent", "", "", 1021.0))
    full = Issue("nodoha2", "nodoha2", Problem("database-disk", "galera", "disk: 29 MB free", "", "", 1000.0))
    message = compose_message(
        AlertUpdate(("nodoha2",), (), (stopped, full), {}), view(*NODES), "hacloud", 1040.0, previous_texts={}
    )
    assert message.summary == "nodoha2 does not serve (disk: 29 MB free)"
    assert "database: Inconsistent" in message.text


def test_the_end_says_what_is_over():
    news = AlertUpdate((), ("nodoha2", SITE_TOPIC, "certificate"), (), {})
    message = compose_message(
        news, view(*NODES), "hacloud", 2000.0, previous_texts={"certificate": "it ends in 9 days"}
    )
    assert message.kind == "over"
    assert message.summary == "the site is served again; over: it ends in 9 days; nodoha2 is well again"


HOSTILE = "a\r\nBcc: all@example.org\r\n\r\n.\r\nMAIL FROM:<x> \x00\x1b[31m ñandú 日本 <b>&amp;"


@pytest.mark.parametrize("field", ["summary", "text"])
def test_text_from_outside_makes_no_header_and_no_second_mail(field):
    message = Message(
        **{"id": "a", "kind": "problem", "at": 0.0, "cluster": "hacloud", "node": "nodoha", "summary": "s", "text": "t"}
        | {field: HOSTILE}
    )
    raw = build_mail(message, "site@example.org", "ops@example.org", 0.0).as_bytes()
    found = message_from_bytes(raw, policy=default)
    assert found["Bcc"] is None
    assert raw.isascii()
    assert "ñandú 日本" in (str(found["Subject"]) if field == "summary" else found.get_content())
    assert "ñandú 日本" in json.loads(json.dumps(build_webhook_payload(message, 0.0)))["text"]


def test_a_problems_words_stay_on_their_line():
    trouble = Issue("nodoha2", "nodoha2", Problem("database", "galera", HOSTILE * 20, "help\nhelp", "", 0.0))
    message = compose_message(
        AlertUpdate(("nodoha2",), (), (trouble,), {}), view(*NODES), "hacloud", 9.0, previous_texts={}
    )
    assert "\nBcc" not in message.text
    assert len(message.summary) <= 300
