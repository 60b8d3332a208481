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

from webha_node.alerts.events import AWAY, OF_A_NODE, SITE, Marks, News, Trouble, View

FORMAT = 1
LATE = 120.0  # a message sent later than this says that it was delayed
LONGEST = 300  # limit for a single line of text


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
    marks: Marks = field(default_factory=dict)
    alone: int | None = None


def one_line(text: str) -> str:
    """Return ``text`` as a single line of limited length, without control characters."""
    plain = " ".join("".join(char if char.isprintable() else " " for char in text).split())
    return plain if len(plain) <= LONGEST else f"{plain[: LONGEST - 1]}…"


def survives(view: View) -> bool:
    """Return True if the site would survive the loss of one more node."""
    ready_nodes = [name for name, report in view.reports.items() if report.ready and name not in view.resting]
    return len(ready_nodes) > 2 and len(view.reports) - 1 > len(view.nodes) / 2  # noqa: PLR2004  # with two Galera nodes, neither survives the loss of the other


def outlook(view: View, issues: Iterable[Trouble]) -> str:
    """Describe whether the site is served and whether it would survive another failure."""
    codes = {issue.problem.code for issue in issues if issue.matter == SITE}
    if "no-quorum" in codes:
        return (
            f"The site is not served. So it looks from {view.name}, which has lost the majority. "
            "If the site answers you, the others serve it and this node is cut off from them."
        )
    if codes:
        return "The site is not served."
    served_by = f" by {view.holder}" if view.holder else ""
    return f"The site is served{served_by}. " + (
        "It survives the loss of another node." if survives(view) else "One more failure ends it."
    )


def written(
    update: News, view: View, cluster: str, now: float, *, before: Mapping[str, str], alone: int | None = None
) -> Message:
    """Build the alert message for ``update``.

    ``previous_texts`` maps each resolved topic to the text of its last problem. For ``alone``, see :class:`Message`.
    """
    opened_lines = [_headline(topic, update.troubles) for topic in _weighty(update.begin)]
    resolved_lines = [_ended(topic, view, before) for topic in _weighty(update.end)]
    impact = outlook(view, update.troubles)
    ongoing = [issue for issue in update.troubles if issue.matter not in update.begin]
    headlines = opened_lines + resolved_lines
    lines = [*(headlines if len(headlines) > 1 else []), "", impact]  # a single headline appears only in the subject
    for title, issues in (("", [issue for issue in update.troubles if issue.matter in update.begin]), ("Still so:", ongoing)):
        if issues:
            lines += ["", title] if title else [""]
            lines += [line for issue in issues for line in _described(issue)]
    lines += ["", f"{view.name}, {_when(now)}. More: pyinfra inventory.py tasks/status.py"]
    return Message(
        id=f"{view.name}-{now:.0f}",
        kind="problem" if update.begin else "over",
        at=now,
        cluster=cluster,
        node=view.name,
        summary=one_line("; ".join(headlines)),
        text="\n".join(lines).strip(),
        problems=tuple({"node": issue.node, **asdict(issue.problem)} for issue in update.troubles),
        marks=update.marks,
        alone=alone,
    )


def _weighty(topics: Iterable[str]) -> list[str]:
    return sorted(topics, key=lambda topic: (topic != SITE, topic))


def _headline(topic: str, issues: Iterable[Trouble]) -> str:
    topic_issues = [issue for issue in issues if issue.matter == topic]
    if topic == SITE:
        return "the site is not served"
    if any(issue.problem.code in AWAY for issue in topic_issues):
        return f"{topic} is off or not reached"
    if any(issue.problem.code in OF_A_NODE for issue in topic_issues):
        first = min(topic_issues, key=lambda issue: issue.problem.since)  # name the cause: the full disk, not the database that it stopped
        return f"{topic} does not serve ({one_line(first.problem.text)})"
    return one_line(f"{topic_issues[0].node}: {topic_issues[0].problem.text}")


def _ended(topic: str, view: View, previous_texts: Mapping[str, str]) -> str:
    if topic == SITE:
        return "the site is served again"
    return f"{topic} is well again" if topic in view.nodes else f"over: {previous_texts.get(topic, topic)}"


def _described(issue: Trouble) -> list[str]:
    return [
        one_line(f"- {issue.node}: {issue.problem.text}, since {_when(issue.problem.since)}"),
        f"  {one_line(issue.problem.help)}",
    ]


def _when(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(timestamp))


def _late(message: Message, now: float) -> str:
    return (
        f"This message is of {_when(message.at)}: it could not be sent before.\n\n" if now - message.at > LATE else ""
    )


def as_json(message: Message, now: float) -> dict[str, Any]:
    """Return the JSON payload for a webhook. Its ``text`` field holds the full readable message."""
    return {
        "format": FORMAT,
        "id": message.id,
        "kind": message.kind,
        "at": round(message.at, 1),
        "cluster": message.cluster,
        "node": message.node,
        "summary": message.summary,
        "text": f"[{message.cluster}] {message.summary}\n\n{_late(message, now)}{message.text}",
        "problems": list(message.problems),
    }


def as_mail(message: Message, sender: str, recipient: str, now: float) -> EmailMessage:
    """Return the message as an email."""
    mail = EmailMessage()
    mail["Subject"] = one_line(f"[{message.cluster}] {message.summary}")
    mail["From"], mail["To"] = sender, recipient
    mail["Date"] = format_datetime(datetime.fromtimestamp(message.at, UTC))
    mail["Message-ID"] = f"<{message.id}@{message.cluster}.webha>"
    mail["Auto-Submitted"] = "auto-generated"  # RFC 3834: prevents out-of-office replies
    mail.set_content(_late(message, now) + message.text + "\n", cte="quoted-printable")  # not every server accepts 8-bit mail
    return mail
