"""What a person should know of, from what was seen. Pure. What is unknown is no problem here: it may be known in a minute."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from webha_node.readiness import Findings
from webha_node.watch.state import Failover, Problem, Seen

FULL = 0.05  # free part of a file system that is too little: Galera and Gluster need room to go on
DAY = 86400.0
CERTIFICATE = 14 * DAY  # seconds before its end; the status says so earlier
DRILL = 8 * DAY  # weekly, and a day
UPGRADES = 3 * DAY  # a day that is left out is nothing yet
HOUR, RESTLESS = 3600.0, 4  # so many failovers within an hour are no accident
_STATUS = "pyinfra inventory.py tasks/status.py"
# What webha-ready looks at: layer, code, and what shows more on that node.
_SERVES = {
    "volume": ("gluster", "volume", "systemctl restart webha-docroot.service; journalctl -u webha-docroot"),
    "database": ("galera", "database", "journalctl -u mariadb -u webha-galera-keeper"),
    "web server": ("apache", "web-server", "crm_mon -1rf; journalctl -u webha-ready"),
    "disk": ("galera", "database-disk", "df -h /var/lib/mysql"),
}
_POINTS = ("backup-failed", "backup-none", "backup-old", "drill-failed", "drill-old")


@dataclass(frozen=True)
class Facts:
    """What is judged beside ``seen``. ``volume``: its name; ``away``: nodes that are no members, and which of them
    ``departed`` in order; ``served``: whether a member has the virtual IP and serves; ``findings``: webha-ready's; ``failed``: units of systemd;
    ``points``: what the cluster remembers of its restore points; ``point_age``: seconds that the last may be old, 0: none are wanted; ``https``: the site
    has a certificate; ``silent``: members that say nothing of themselves; ``failovers``: the last; ``maintenance``: Pacemaker moves nothing;
    ``upgrades``: since when Debian's upgrades wait for this node's turn, and for what; ``answering``: the hardware that answers for the virtual IP.
    None: not known, or not so.
    """

    seen: Seen
    volume: str = ""
    away: tuple[str, ...] = ()
    departed: frozenset[str] = frozenset()
    served: bool | None = None
    findings: Findings | None = None
    failed: tuple[str, ...] | None = ()
    points: Mapping[str, Any] | None = field(default_factory=dict)
    point_age: float = 0.0
    https: bool = False
    silent: tuple[str, ...] = ()
    failovers: tuple[Failover, ...] = ()
    maintenance: bool = False
    upgrades: tuple[float, str] | None = None
    answering: tuple[str, ...] | None = ()


def unseen(facts: Facts) -> set[str]:
    """Return the codes of what cannot be seen now: such a problem may be there still."""
    seen = facts.seen
    unknown = {
        ("node-away", "node-left", "no-quorum"): seen.quorum is None,
        ("site-down",): facts.served is None,
        (*(code for _, code, _ in _SERVES.values()), "galera-donor"): facts.findings is None,
        ("address-shared",): facts.answering is None,
        ("disk-full",): not seen.disk_free,
        ("unit-failed",): facts.failed is None,
        ("brick-away",): seen.bricks_up is None,
        ("gluster-heal",): seen.files_to_heal is None,
        ("certificate",): facts.https and seen.certificate_expires is None,
        _POINTS: facts.point_age > 0 and facts.points is None,
    }
    return {code for codes, so in unknown.items() if so for code in codes}


def donates(why: str) -> bool:
    """Whether webha-ready's words say no more than that the database gives a full copy to another node."""
    return set(why.removeprefix("galera: ").split(", ")) == {"Donor/Desynced", "Primary", "ON"}


def found(facts: Facts, now: float) -> Iterator[Problem]:
    """Say what is wrong, each once; ``now``: seconds of the epoch."""
    yield from _cluster(facts, now)
    yield from _machine(facts, now)
    yield from _volume(facts)
    if facts.seen.certificate_expires is not None and facts.seen.certificate_expires - now < CERTIFICATE:
        left = (facts.seen.certificate_expires - now) / DAY
        words = f"the site's certificate ends in {left:.0f} days" if left > 0 else "the site's certificate has ended"
        yield Problem("certificate", "apache", words, "pyinfra inventory.py tasks/apache.py")
    if facts.point_age:
        yield from _points(facts)


def _cluster(facts: Facts, now: float) -> Iterator[Problem]:
    for name in facts.away:
        if name in facts.departed:
            yield Problem(
                "node-left", "cluster", f"{name} left the cluster in order", f"crm_mon -1rf; ping {name}", name
            )
        else:
            yield Problem("node-away", "cluster", f"{name} is not in the cluster", f"crm_mon -1rf; ping {name}", name)
    if facts.seen.quorum is False:
        yield Problem("no-quorum", "cluster", "this node is not in the majority, so it does not serve", "crm_mon -1rf")
    elif facts.served is False:
        yield Problem("site-down", "vip", "no node has the virtual IP and serves", "crm_mon -1rf")
    for name in facts.silent:
        words = f"{name} is in the cluster, and says nothing of itself"
        yield Problem("node-silent", "hosts", words, f"ssh {name} systemctl restart webha-watch", name)
    if sum(one.code != "planned" and now - one.at < HOUR for one in facts.failovers) >= RESTLESS:
        words = f"the virtual IP has moved {RESTLESS} times within an hour"
        yield Problem("address-restless", "vip", words, _STATUS)
    if facts.answering is not None and len(facts.answering) > 1:
        words = f"more than one machine answers for the virtual IP ({', '.join(facts.answering)}): visitors may reach the wrong one"
        yield Problem("address-shared", "vip", words, _STATUS)
    if facts.maintenance:
        words = "maintenance mode is on: failed resources are neither restarted nor moved"
        yield Problem("maintenance", "cluster", words, "crm configure property maintenance-mode=false")


def _machine(facts: Facts, now: float) -> Iterator[Problem]:
    if facts.findings is None:
        yield Problem(
            "readiness", "vip", "webha-ready does not say whether this node could serve", "journalctl -u webha-ready"
        )
    for thing, why in (facts.findings.wrong if facts.findings is not None else {}).items():
        layer, code, more = _SERVES.get(thing, ("hosts", thing, _STATUS))
        if donates(why):
            code = "galera-donor"
        yield Problem(code, layer, f"{thing}: {why}", more)
    if facts.seen.overloaded:
        words = "overloaded: visitors get 503 because all PHP workers are busy"
        yield Problem("overload", "apache", words, "tail /var/log/apache2/access.log; top")
    for folder, part in facts.seen.disk_free.items():
        if part < FULL:
            yield Problem("disk-full", "hosts", f"{folder} is {1 - part:.0%} full", f"df -h {folder}", folder)
    for unit in facts.failed or ():
        yield Problem("unit-failed", "hosts", f"{unit} has failed", f"journalctl -u {unit}", unit)
    if facts.upgrades is not None and now - facts.upgrades[0] > UPGRADES:
        days = (now - facts.upgrades[0]) / DAY
        words = f"Debian's own upgrades have waited for {days:.0f} days: {facts.upgrades[1]}"
        yield Problem("upgrades-wait", "hosts", words, _STATUS)


def _volume(facts: Facts) -> Iterator[Problem]:
    seen = facts.seen
    if seen.bricks_up is not None and seen.bricks_up < seen.bricks - len(facts.away):
        words = f"the docroot is connected to {seen.bricks_up} of {seen.bricks} bricks"
        yield Problem("brick-away", "gluster", words, "gluster volume status")
    if seen.files_to_heal:
        words = f"{seen.files_to_heal} files of this node's brick are missing or old on another one"
        yield Problem("gluster-heal", "gluster", words, f"gluster volume heal {facts.volume} info")


def _points(facts: Facts) -> Iterator[Problem]:
    seen, known = facts.seen, facts.points or {}
    if isinstance(failed := known.get("failed"), Mapping):
        words = f"the last backup failed: {failed.get('why')}"
        yield Problem("backup-failed", "backup", words, "pyinfra inventory.py tasks/backup.py")
    if "begun" in known and not known.keys() & {"last", "failed"}:
        yield Problem("backup-none", "backup", "no restore point was made yet", "pyinfra inventory.py tasks/backup.py")
    if seen.restore_point_age is not None and seen.restore_point_age > facts.point_age:
        words = f"the last restore point is {seen.restore_point_age / 3600:.0f} hours old"
        yield Problem("backup-old", "backup", words, "pyinfra inventory.py tasks/backup.py")
    drill = known.get("drill")
    if isinstance(drill, Mapping) and drill.get("why"):
        words = f"the last restore point could not be restored on trial: {drill['why']}"
        yield Problem("drill-failed", "backup", words, "pyinfra inventory.py tasks/drill.py")
    elif seen.drill_age is not None and seen.drill_age > DRILL:
        words = f"no restore point was tried for {seen.drill_age / DAY:.0f} days"
        yield Problem("drill-old", "backup", words, "pyinfra inventory.py tasks/drill.py")
