"""The table of a node's own checks. webha-watch alerts on their problems, and this program tells the status."""

import json
from collections.abc import Callable, Iterable
from dataclasses import asdict, dataclass
from typing import NamedTuple

from webha_node.monitor import (
    brick_problems,
    capacity,
    insecure_versions,
    path_problems,
    site_activity,
    site_health,
    site_limits,
)
from webha_node.monitor.state import Problem, create_problem
from webha_node.system import behind


@dataclass(frozen=True)
class Values:
    """Settings of webha-watch and of the checks."""

    name: str
    nodes: dict[str, str]  # node name to address
    vip: str
    root: str
    brick: str
    volume: str
    site: str  # the site's host name
    https: int  # 1 if the site is served with a certificate
    point_age: int  # the maximum age of the last restore point in hours, or 0 if restore points are off
    cluster: str  # the cluster's name
    page: int  # 1 if the status page is written
    active_port: int = 0  # the port of the health URL, or 0 if the nodes reach the virtual IP
    acme: int = 0  # 1 if webha-acme provides the certificate
    fencing: int = 0  # 1 if fencing is enabled
    paths: int = 0  # 1 if the paths to the other nodes are checked
    render_port: int = 0  # 0 unless the nodes render pages for each other


class Check(NamedTuple):
    """A function that finds problems with these ``codes``. If it returns None or raises OSError, its last ones stay."""

    codes: tuple[str, ...]
    find: Callable[[Values], Iterable[Problem] | None]
    interval: float = 60  # seconds between the calls by webha-watch; with 0, only the status calls it
    is_in_status: bool = True  # False if the status gets the same problems in another way

    def run(self, values: Values) -> tuple[Problem, ...] | None:
        problems = self.find(values)
        return None if problems is None else tuple(problems)


def _find_path_problems(values: Values) -> Iterable[Problem]:
    return path_problems.find_problems(values.name, values.nodes, values.render_port) if values.paths else ()


def _find_bans(values: Values) -> Iterable[Problem]:
    for ban in behind.read_bans(values.name):
        text, command = ban.describe(values.cluster)
        yield create_problem("node-behind", text, command.line, ban.cleaned_site)


def _build_activity_check(codes: tuple[str, ...], interval: float) -> Check:
    return Check(codes, lambda values: site_activity.find_problems(values.root, values.brick, codes), interval)


PATH_CHECK = Check(path_problems.CODES, _find_path_problems, interval=0)  # webha-watch runs it for fewer nodes
CHECKS = (
    PATH_CHECK,
    Check(("node-behind",), _find_bans, interval=30),
    Check(capacity.CODES, lambda values: capacity.find_shortages(values.brick), is_in_status=False),
    Check(brick_problems.CODES, lambda values: brick_problems.find_problems(values.brick), interval=30),
    Check(("brick-not-durable",), lambda values: brick_problems.check_durability(values.brick), interval=300),
    Check(site_limits.CODES, lambda values: site_limits.find_problems(values.root, values.brick, values.cluster), 30),
    Check(site_health.CODES, lambda values: site_health.find_problems(values.brick), interval=10),
    _build_activity_check(site_activity.ALERT_CODES, interval=60),
    _build_activity_check(site_activity.NOTE_CODES, interval=0),
    Check((insecure_versions.CODE,), lambda values: insecure_versions.find_problems(values.root), is_in_status=False),
)


def main(values: Values) -> None:
    problems: list[Problem] = []
    for check in (check for check in CHECKS if check.is_in_status):
        try:
            problems += check.run(values) or ()
        except (OSError, ValueError) as error:
            problems.append(create_problem("checks-skipped", f"cannot check for {check.codes[0]}: {error}", ""))
    print(json.dumps([asdict(problem) for problem in problems]))
