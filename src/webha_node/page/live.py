"""The page as a node writes it, of what webha-watch has seen and what the other nodes told it."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from webha_node.alerts.events import AWAY, OF_ALL, SITE, View, troubles
from webha_node.alerts.message import survives
from webha_node.page.state import Page, Trouble
from webha_node.watch.problems import Facts
from webha_node.watch.state import Failover, Problem

FILE = Path("/run/webha-watch/status.html")
LAYERS = ("vip", "apache", "galera", "gluster", "cluster", "hosts", "backup")  # what the watch looks at
_SILENT = "node-silent"


def seen(
    view: View,
    facts: Facts,
    planned: Mapping[str, str],
    failovers: Iterable[Failover],
    *,
    cluster: str,
    encrypted: bool,
    now: float,
) -> Page:
    """Put together what is known; ``planned``: nodes out of service, to since when and why."""
    values = facts.seen
    # Without Corosync the others were heard a while ago.
    heard = {name: one for name, one in view.reports.items() if values.quorum is not None or name == view.name}
    # All that is wrong, also where nobody is to be called for it.
    everything = replace(
        view, reports={name: replace(one, work="") for name, one in heard.items()}, resting=frozenset()
    )
    work = [(name, note or "standby") for name, note in planned.items()]
    served = view.outside or (facts.served if values.quorum else None)
    unclear = {"vip": served is None, "backup": values.restore_point_age is None}
    found = sorted(troubles(everything), key=lambda one: one.matter != SITE)
    # A node that dies is silent before it is away, and what the others said of that is a round old.
    away = {one.problem.about for one in found if one.problem.code in AWAY}
    found = [one for one in found if one.problem.code != _SILENT or one.problem.about not in away]
    return Page(
        cluster=cluster,
        at=now,
        by=view.name,
        nodes=view.nodes,
        layers=LAYERS if facts.point_age else LAYERS[:-1],
        served=served,
        holder=view.holder or "",
        survives=survives(view),
        silent=frozenset(view.nodes) - frozenset(heard),
        unclear=frozenset(layer for layer, unknown in unclear.items() if unknown),
        troubles=tuple(_trouble(one.node, one.problem) for one in found),
        failovers=tuple(failovers),
        backups=bool(facts.point_age),
        point=None if values.restore_point_age is None else now - values.restore_point_age,
        drill=None if values.drill_age is None else now - values.drill_age,
        encrypted=encrypted,
        certificate=values.certificate_expires,
        work=(*([("", view.work)] if view.work else []), *work),
        live=True,
    )


def _trouble(node: str, problem: Problem) -> Trouble:
    if problem.code in (*AWAY, _SILENT):
        return Trouble(**vars(problem), nodes=(problem.about,))
    return Trouble(**vars(problem), nodes=() if problem.code in (*OF_ALL, "site-down") else (node,))
