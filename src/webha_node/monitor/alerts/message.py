"""Formatting of alert messages as text, JSON and mail (pure functions).

Text from outside is always treated as plain text.
"""

import time
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from email.message import EmailMessage
from email.utils import format_datetime
from typing import Any

from webha_node.monitor import site_health
from webha_node.monitor.alerts.events import (
    NODE_DELAY_SECONDS,
    NODE_DOWN_CODES,
    SITE_TOPIC,
    AlertMarks,
    AlertUpdate,
    ClusterView,
    Issue,
)
from webha_node.system.hints import TaskHint

JSON_FORMAT_VERSION = 1
DELAY_NOTICE_SECONDS = 120.0  # a message sent later than this says that it was delayed
MAX_LINE_CHARS = 300  # limit for a single line of text


@dataclass(frozen=True)
class Message:
    """An alert that is ready to be sent.

    + kind: "problem", "over" or "test"
    + at: when the described state was observed, in seconds since the epoch
    + node: the node that sends the alert
    + marks: the alert marks that take effect once the message is delivered
    + alone: None if the node had quorum when it wrote the message; otherwise the number of alerts that had been sent
      about this node by then
    """

    id: str
    kind: str
    at: float
    cluster: str
    node: str
    summary: str
    text: str
    problems: tuple[Mapping[str, Any], ...] = ()
    marks: AlertMarks = field(default_factory=dict)
    alone: int | None = None


def sanitize_line(text: str) -> str:
    """Return ``text`` as a single line of limited length, without control characters."""
    plain = " ".join("".join(char if char.isprintable() else " " for char in text).split())
    return plain if len(plain) <= MAX_LINE_CHARS else f"{plain[: MAX_LINE_CHARS - 1]}…"


def can_survive_node_loss(view: ClusterView) -> bool:
    """Return True if the site would survive the loss of one more node."""
    ready_nodes = [name for name, report in view.reports.items() if report.ready and name not in view.resting]
    return len(ready_nodes) > 2 and len(view.reports) - 1 > len(view.nodes) / 2  # noqa: PLR2004  # with two Galera nodes, neither survives the loss of the other


def describe_site_impact(view: ClusterView, issues: Iterable[Issue]) -> str:
    """Describe whether the site is served and whether it would survive another failure."""
    codes = {issue.problem.code for issue in issues if issue.matter == SITE_TOPIC}
    if "no-quorum" in codes:
        return (
            f"The site is not served. So it looks from {view.name}, which has lost the majority. "
            "If the site answers you, the others serve it and this node is cut off from them."
        )
    if codes:
        return "The site is not served."
    served_by = f" by {view.active_node}" if view.active_node else ""
    return f"The site is served{served_by}. " + (
        "It survives the loss of another node." if can_survive_node_loss(view) else "One more failure ends it."
    )


def compose_message(
    update: AlertUpdate,
    view: ClusterView,
    cluster: str,
    now: float,
    *,
    previous_texts: Mapping[str, str],
    alone: int | None = None,
) -> Message:
    """Build the alert message for ``update``.

    ``previous_texts`` maps each resolved topic to the text of its last problem. For ``alone``, see :class:`Message`.
    """
    opened_lines = [_describe_opened_topic(topic, update.troubles) for topic in _sort_site_first(update.begin)]
    resolved_lines = [_describe_resolved_topic(topic, view, previous_texts) for topic in _sort_site_first(update.end)]
    impact = describe_site_impact(view, update.troubles)
    new_issues = [issue for issue in update.troubles if issue.matter in update.begin]
    ongoing = [issue for issue in update.troubles if issue.matter not in update.begin]
    headlines = opened_lines + resolved_lines
    lines = [*(headlines if len(headlines) > 1 else []), "", impact]  # a single headline appears only in the subject
    for title, issues in (("", new_issues), ("Still so:", ongoing)):
        if issues:
            lines += ["", title] if title else [""]
            lines += [line for issue in issues for line in _format_issue_lines(issue)]
    lines += ["", f"{view.name}, {_format_local_time(now)}. More: {TaskHint('status').line}"]
    return Message(
        id=f"{view.name}-{now:.0f}",
        kind="problem" if update.begin else "over",
        at=now,
        cluster=cluster,
        node=view.name,
        summary=sanitize_line("; ".join(headlines)),
        text="\n".join(lines).strip(),
        problems=tuple({"node": issue.node, **asdict(issue.problem)} for issue in update.troubles),
        marks=update.marks,
        alone=alone,
    )


def _sort_site_first(topics: Iterable[str]) -> list[str]:
    return sorted(topics, key=lambda topic: (topic != SITE_TOPIC, topic))


def _describe_opened_topic(topic: str, issues: Iterable[Issue]) -> str:
    topic_issues = [issue for issue in issues if issue.matter == topic]
    if topic == SITE_TOPIC:
        return "the site is not served"
    if absences := [issue.problem.text for issue in topic_issues if issue.problem.code in NODE_DOWN_CODES]:
        evictions = (text.partition(":")[0] for text in absences if text.startswith(f"{topic} is evicted"))
        return next(evictions, f"{topic} is off or not reached")
    if any(issue.problem.code in NODE_DELAY_SECONDS for issue in topic_issues):
        # Name the cause: the full disk, not the database that it stopped
        first = min(topic_issues, key=lambda issue: issue.problem.since)
        return f"{topic} does not serve ({sanitize_line(first.problem.text)})"
    return sanitize_line(f"{name_source(topic_issues[0])}{topic_issues[0].problem.text}")


def name_source(issue: Issue) -> str:
    """Return the prefix with the node that has found a problem, unless that node has no part in it."""
    return "" if issue.problem.code in (*NODE_DOWN_CODES, *site_health.CODES) else f"{issue.node}: "


def _describe_resolved_topic(topic: str, view: ClusterView, previous_texts: Mapping[str, str]) -> str:
    if topic == SITE_TOPIC:
        return "the site is served again"
    return f"{topic} is well again" if topic in view.nodes else f"over: {previous_texts.get(topic, topic)}"


def _format_issue_lines(issue: Issue) -> list[str]:
    return [
        sanitize_line(f"- {name_source(issue)}{issue.problem.text} (since {_format_local_time(issue.problem.since)})"),
        f"  {sanitize_line(issue.problem.help)}",
    ]


def _format_local_time(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(timestamp))


def _format_delay_notice(message: Message, now: float) -> str:
    if now - message.at <= DELAY_NOTICE_SECONDS:
        return ""
    return f"This message is of {_format_local_time(message.at)}: it could not be sent before.\n\n"


def build_webhook_payload(message: Message, now: float) -> dict[str, Any]:
    """Return the JSON payload for a webhook. Its ``text`` field holds the full readable message."""
    return {
        "format": JSON_FORMAT_VERSION,
        "id": message.id,
        "kind": message.kind,
        "at": round(message.at, 1),
        "cluster": message.cluster,
        "node": message.node,
        "summary": message.summary,
        "text": f"[{message.cluster}] {message.summary}\n\n{_format_delay_notice(message, now)}{message.text}",
        "problems": list(message.problems),
    }


def build_mail(message: Message, sender: str, recipient: str, now: float) -> EmailMessage:
    """Return the message as an email."""
    mail = EmailMessage()
    mail["Subject"] = sanitize_line(f"[{message.cluster}] {message.summary}")
    mail["From"], mail["To"] = sender, recipient
    mail["Date"] = format_datetime(datetime.fromtimestamp(message.at, UTC))
    mail["Message-ID"] = f"<{message.id}@{message.cluster}.webha>"
    mail["Auto-Submitted"] = "auto-generated"  # RFC 3834: prevents out-of-office replies
    # Not every server accepts 8-bit mail
    mail.set_content(_format_delay_notice(message, now) + message.text + "\n", cte="quoted-printable")
    return mail
