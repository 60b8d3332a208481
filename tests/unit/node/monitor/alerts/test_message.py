"""The content of an alert, and that untrusted text cannot change its structure."""

import json
from email import message_from_bytes
from email.policy import default

import pytest

from webha_node.failover.eviction import FaultyNode, describe_evicted_node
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
HEALTHY_REPORTS = {name: NodeReport(holds=name == "nodoha", ready=True) for name in NODES}
AWAY = Issue(
    "nodoha2",
    "nodoha",
    Problem("node-away", "cluster", "nodoha2 is not in the cluster", "crm_mon -1rf", "nodoha2", 1000.0),
)
DOWN = Issue(SITE_TOPIC, "nodoha", Problem("no-quorum", "cluster", "no majority", "crm_mon -1rf", "", 1000.0))


def build_view(*names, resting=()):
    return ClusterView("nodoha", NODES, {name: HEALTHY_REPORTS[name] for name in names}, frozenset(resting))


def test_alert_says_whether_the_site_is_served_and_survives_another_failure():
    assert (
        describe_site_impact(build_view(*NODES), [])
        == "The site is served by nodoha. It survives the loss of another node."
    )
    assert (
        describe_site_impact(build_view("nodoha", "nodoha3"), [AWAY])
        == "The site is served by nodoha. One more failure ends it."
    )
    assert describe_site_impact(build_view(*NODES, resting=["nodoha3"]), []).endswith("One more failure ends it.")
    assert describe_site_impact(build_view("nodoha"), [AWAY, DOWN]) == (
        "The site is not served. So it looks from nodoha, which has lost the majority. "
        "If the site answers you, the others serve it and this node is cut off from them."
    )
    site_down = Issue(SITE_TOPIC, "nodoha", Problem("site-down", "vip", "no node serves", "crm_mon -1rf"))
    assert describe_site_impact(build_view(*NODES), [site_down]) == "The site is not served."


def test_subject_of_an_eviction_alert_names_the_fault():
    cause, step, command = describe_evicted_node(FaultyNode("nodoha2", "its disk hangs"))
    evicted = Issue("nodoha2", "nodoha3", Problem("node-away", "cluster", f"{cause}: {step}", command, "nodoha2"))
    update = AlertUpdate(("nodoha2",), (), (AWAY, evicted), {"nodoha2": (1, True)})
    message = compose_message(update, build_view("nodoha", "nodoha3"), "hacloud", 1020.0, previous_texts={})
    assert message.summary == "nodoha2 is evicted, because its disk hangs"


def test_alert_names_the_problem_the_node_the_start_time_and_a_helpful_command():
    update = AlertUpdate(("nodoha2",), (), (AWAY,), {"nodoha2": (1, True)})
    message = compose_message(update, build_view("nodoha", "nodoha3"), "hacloud", 1020.0, previous_texts={})
    assert (message.kind, message.summary) == ("problem", "nodoha2 is off or not reached")
    assert "One more failure ends it." in message.text
    assert "\n- nodoha2 is not in the cluster (since 1970-01-01" in message.text
    assert "\n  crm_mon -1rf\n" in message.text
    body = build_webhook_payload(message, 1020.0)
    assert body["problems"][0]["code"] == "node-away"
    assert body["text"].startswith("[hacloud] nodoha2 is off or not reached\n\n")
    json.dumps(body)


def test_alert_subject_names_the_earliest_problem():
    stopped = Issue("nodoha2", "nodoha2", Problem("database", "galera", "database: Inconsistent", "", "", 1021.0))
    full = Issue("nodoha2", "nodoha2", Problem("database-disk", "galera", "disk: 29 MB free", "", "", 1000.0))
    message = compose_message(
        AlertUpdate(("nodoha2",), (), (stopped, full), {}), build_view(*NODES), "hacloud", 1040.0, previous_texts={}
    )
    assert message.summary == "nodoha2 does not serve (disk: 29 MB free)"
    assert "database: Inconsistent" in message.text


def test_recovery_message_lists_the_resolved_problems():
    update = AlertUpdate((), ("nodoha2", SITE_TOPIC, "certificate"), (), {})
    message = compose_message(
        update, build_view(*NODES), "hacloud", 2000.0, previous_texts={"certificate": "it ends in 9 days"}
    )
    assert message.kind == "over"
    assert message.summary == "the site is served again; over: it ends in 9 days; nodoha2 is well again"


HOSTILE = "a\r\nBcc: all@example.org\r\n\r\n.\r\nMAIL FROM:<x> \x00\x1b[31m ñandú 日本 <b>&amp;"


@pytest.mark.parametrize("field", ["summary", "text"])
def test_untrusted_alert_text_cannot_inject_mail_headers_or_smtp_commands(field):
    message = Message(
        **{"id": "a", "kind": "problem", "at": 0.0, "cluster": "hacloud", "node": "nodoha", "summary": "s", "text": "t"}
        | {field: HOSTILE}
    )
    raw = build_mail(message, "site@example.org", "ops@example.org", 0.0).as_bytes()
    mail = message_from_bytes(raw, policy=default)
    assert mail["Bcc"] is None
    assert raw.isascii()
    assert "ñandú 日本" in (str(mail["Subject"]) if field == "summary" else mail.get_content())
    assert "ñandú 日本" in json.loads(json.dumps(build_webhook_payload(message, 0.0)))["text"]


def test_problem_text_in_an_alert_cannot_add_lines_or_overflow_the_summary():
    issue = Issue("nodoha2", "nodoha2", Problem("database", "galera", HOSTILE * 20, "help\nhelp", "", 0.0))
    message = compose_message(
        AlertUpdate(("nodoha2",), (), (issue,), {}), build_view(*NODES), "hacloud", 9.0, previous_texts={}
    )
    assert "\nBcc" not in message.text
    assert len(message.summary) <= 300
