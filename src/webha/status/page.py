"""Conversion of the status report into the data of the HTML status page (:mod:`webha_node.page`)."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping

from webha.cluster.state import Page as Answer
from webha.status.state import Expected, Report, Seen
from webha_node.page.state import Page, Trouble
from webha_node.watch.failovers import merged

# Matches the suggested command at the end of a problem message.
_HELP = re.compile(
    r": (?:run )?((?:(?:tasks/\w+|deploy)\.py(?: --data \S+)*|(?:systemctl|journalctl|crm_mon|crm|gluster|ping) [^:,]+))$"
)

_UNKNOWN = "unknown, "


def page(report: Report, nodes: Mapping[str, Seen | None], expected: Expected, now: float) -> Page:
    """Return the data for the HTML status page.

    ``nodes`` holds the node statuses from which ``report`` was built.
    """
    statuses = {name: status for name, status in nodes.items() if status is not None}
    active_nodes = [name for name, status in statuses.items() if status.vip.held]
    pages = [status.vip.page for status in statuses.values()]
    points = next((status.points for status in statuses.values() if status.points is not None), None)
    expiry_times = [certificate.ends for status in statuses.values() for certificate in status.apache.certificate or ()]
    notes = {name: note for status in statuses.values() if status.cluster for name, note in status.cluster.notes.items()}
    return Page(
        cluster=expected.data.cluster_name,
        at=now,
        by="tasks/status.py",
        nodes=expected.names,
        layers=tuple(layer_name for layer_name in report.layers if layer_name != "backup" or expected.data.backup_target is not None),
        served=_served(pages, expected.data.cluster_name),
        holder=" + ".join(active_nodes),
        silent=frozenset(expected.names) - frozenset(statuses),
        troubles=tuple(_troubles(report, expected.names)),
        failovers=merged(*(seen.recorded.failovers or () for seen in statuses.values())),
        backups=expected.data.backup_target is not None,
        point=points.last.when if points is not None and points.last is not None else None,
        drill=points.drill.at if points is not None and points.drill is not None and not points.drill.why else None,
        encrypted=expected.data.https != "off",
        certificate=min(expiry_times, default=None),
        work=(*notes.items(), *(("", lock.holds(now)) for lock in report.lock.held)),
        details={name: layer.state for name, layer in report.layers.items()},
    )


def _served(pages: Collection[Answer | None], site: str) -> bool | None:
    """Return True if any node received a page of the site from the virtual IP.

    If none did, return False, or None if a node's result is unknown.
    """
    if any(response is not None and response.served(site) for response in pages):
        return True
    return None if None in pages or not pages else False


def _about(problem: str, names: Iterable[str]) -> tuple[tuple[str, ...], str]:
    """Return the nodes that a problem message mentions, and the message without its node prefix."""
    for name in names:
        if problem.startswith(f"{name}: "):
            return (name,), problem.removeprefix(f"{name}: ")
    return tuple(name for name in names if re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", problem)), problem


def _troubles(report: Report, names: tuple[str, ...]) -> Iterator[Trouble]:
    for layer_name, layer in report.layers.items():
        for problem in layer.problems:
            affected_nodes, text = _about(problem, names)
            unknown = text.startswith(_UNKNOWN)
            text = text.removeprefix(_UNKNOWN)  # the page shows a symbol instead
            command_match = _HELP.search(text)
            command = command_match[1] if command_match else ""
            yield Trouble(
                code="",
                layer=layer_name,
                text=text[: command_match.start()] if command_match else text,
                nodes=affected_nodes,
                help=f"pyinfra inventory.py {command}" if ".py" in command else command,
                unknown=unknown,
            )
