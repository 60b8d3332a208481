"""What a message says: for a person, and as JSON. Pure. Whatever text comes in stays text."""

import time
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from email.message import EmailMessage
from email.utils import format_datetime
from typing import Any

from webha_node.alerts.events import AWAY, OF_A_NODE, SITE, Marks, News, Trouble, View

FORMAT = 1
LATE = 120.0  # seconds after which a message says that it comes late
LONGEST = 300  # characters of one text


@dataclass(frozen=True)
class Message:
    """``kind``: problem, over or test; ``at``: when it was so, seconds of the epoch; ``node``: who says it; ``marks``: what is told with it.

    ``alone``: it was written without a majority, and how often people had been told of this node by then; None: with one.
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
    """Return ``text`` on one line that ends somewhere, without characters that control anything."""
    plain = " ".join("".join(one if one.isprintable() else " " for one in text).split())
    return plain if len(plain) <= LONGEST else f"{plain[: LONGEST - 1]}…"


def survives(view: View) -> bool:
    """Whether the site survives the loss of another node."""
    fit = [name for name, one in view.reports.items() if one.ready and name not in view.resting]
    return len(fit) > 2 and len(view.reports) - 1 > len(view.nodes) / 2  # noqa: PLR2004 (of two databases none outlives the other)


def outlook(view: View, troubles: Iterable[Trouble]) -> str:
    """Say what the state means for the site."""
    codes = {one.problem.code for one in troubles if one.matter == SITE}
    if "no-quorum" in codes:
        return (
            f"The site is not served. So it looks from {view.name}, which has lost the majority. "
            "If the site answers you, the others serve it and this node is cut off from them."
        )
    if codes:
        return "The site is not served."
    by = f" by {view.holder}" if view.holder else ""
    return f"The site is served{by}. " + (
        "It survives the loss of another node." if survives(view) else "One more failure ends it."
    )


def written(
    news: News, view: View, cluster: str, now: float, *, before: Mapping[str, str], alone: int | None = None
) -> Message:
    """Put ``news`` into words; ``before``: what was wrong with the matters that are over; ``alone``: as in :class:`Message`."""
    begins = [_headline(matter, news.troubles) for matter in _weighty(news.begin)]
    ends = [_ended(matter, view, before) for matter in _weighty(news.end)]
    means = outlook(view, news.troubles)
    left = [one for one in news.troubles if one.matter not in news.begin]
    heads = begins + ends
    lines = [*(heads if len(heads) > 1 else []), "", means]  # one is the subject
    for title, listed in (("", [one for one in news.troubles if one.matter in news.begin]), ("Still so:", left)):
        if listed:
            lines += ["", title] if title else [""]
            lines += [line for one in listed for line in _described(one)]
    lines += ["", f"{view.name}, {_when(now)}. More: pyinfra inventory.py tasks/status.py"]
    return Message(
        id=f"{view.name}-{now:.0f}",
        kind="problem" if news.begin else "over",
        at=now,
        cluster=cluster,
        node=view.name,
        summary=one_line("; ".join(heads)),
        text="\n".join(lines).strip(),
        problems=tuple({"node": one.node, **asdict(one.problem)} for one in news.troubles),
        marks=news.marks,
        alone=alone,
    )


def _weighty(matters: Iterable[str]) -> list[str]:
    return sorted(matters, key=lambda matter: (matter != SITE, matter))


def _headline(matter: str, troubles: Iterable[Trouble]) -> str:
    own = [one for one in troubles if one.matter == matter]
    if matter == SITE:
        return "the site is not served"
    if any(one.problem.code in AWAY for one in own):
        return f"{matter} is off or not reached"
    if any(one.problem.code in OF_A_NODE for one in own):
        first = min(own, key=lambda one: one.problem.since)  # the full disk, not the database that it has stopped
        return f"{matter} does not serve ({one_line(first.problem.text)})"
    return one_line(f"{own[0].node}: {own[0].problem.text}")


def _ended(matter: str, view: View, before: Mapping[str, str]) -> str:
    if matter == SITE:
        return "the site is served again"
    return f"{matter} is well again" if matter in view.nodes else f"over: {before.get(matter, matter)}"


def _described(one: Trouble) -> list[str]:
    return [
        one_line(f"- {one.node}: {one.problem.text}, since {_when(one.problem.since)}"),
        f"  {one_line(one.problem.help)}",
    ]


def _when(moment: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(moment))


def _late(message: Message, now: float) -> str:
    return (
        f"This message is of {_when(message.at)}: it could not be sent before.\n\n" if now - message.at > LATE else ""
    )


def as_json(message: Message, now: float) -> dict[str, Any]:
    """Return what a webhook gets; ``text`` is all of it for a person."""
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


def as_mail(message: Message, sender: str, to: str, now: float) -> EmailMessage:
    """Return the same as a mail."""
    mail = EmailMessage()
    mail["Subject"] = one_line(f"[{message.cluster}] {message.summary}")
    mail["From"], mail["To"] = sender, to
    mail["Date"] = format_datetime(datetime.fromtimestamp(message.at, UTC))
    mail["Message-ID"] = f"<{message.id}@{message.cluster}.webha>"
    mail["Auto-Submitted"] = "auto-generated"  # RFC 3834: nobody's "out of office" answers
    mail.set_content(_late(message, now) + message.text + "\n", cte="quoted-printable")  # not every server takes 8 bits
    return mail
