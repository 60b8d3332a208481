"""The status check of OpenStack: every node may use the virtual IP, and the floating IP leads to it."""

import subprocess
from collections.abc import Iterable, Iterator
from functools import partial

from webha.cloud import decisions, floating_ips, security_groups
from webha.cloud.decisions import DesiredCloud
from webha.cloud.facts import build_query_command
from webha.cloud.state import Cloud, parse_project
from webha.ground.probe import ProbeError
from webha.ground.problem import DEPLOY_HINT, Problem, build_problem
from webha.run import concurrency, context
from webha_node.system.hints import TaskHint

_TIMEOUT_SECONDS = 15


class ProjectQuery:
    """The run's query of OpenStack, which goes on while the nodes answer."""

    def __init__(self) -> None:
        data = context.get_settings()
        self._desired = partial(decisions.build_desired_cloud, data, context.load_inventory_nodes())
        self._public_ports = (80,) if data.https == "off" else (80, 443)
        cloud_name = data.openstack_cloud
        query = partial(_query_project, str(cloud_name), self._desired())
        self._answer = concurrency.start_job(query) if cloud_name else None

    def find_problems(self, absent: Iterable[str]) -> tuple[Problem, ...]:
        """Wait for the answer, and return what is wrong. The ``absent`` nodes need not have a port."""
        if self._answer is None:
            return ()
        return tuple(find_cloud_problems(self._answer.get(), self._desired(absent), self._public_ports))


def _query_project(cloud_name: str, desired: DesiredCloud) -> Cloud:
    command = build_query_command(cloud_name, desired.addresses, desired.tag, desired.floating_ip, groups=True)
    try:
        query = subprocess.run(command, capture_output=True, text=True, timeout=_TIMEOUT_SECONDS, check=False)  # noqa: S603 (runs this package's own module, without a shell)
        return parse_project(query.stdout)
    except subprocess.TimeoutExpired, ProbeError:
        return Cloud(problem=f"cloud {cloud_name!r} gave no answer within {_TIMEOUT_SECONDS} s")


def find_cloud_problems(cloud: Cloud, desired: DesiredCloud, public_ports: Iterable[int]) -> list[Problem]:
    if cloud.problem:
        return [build_problem("cloud-unchecked", f"OpenStack was not checked: {cloud.problem}", "", "")]
    try:
        return [*_find_address_problems(cloud, desired), *_find_rule_problems(cloud, desired, public_ports)]
    except ValueError as error:
        return [build_problem("cloud", str(error), "", "")]


def _find_address_problems(cloud: Cloud, desired: DesiredCloud) -> Iterator[Problem]:
    for node in decisions.list_nodes_without_pair(cloud, desired):
        text = f"the OpenStack port of {node} does not allow {desired.vip}, so a failover to it would lose the site"
        yield build_problem("cloud", text, TaskHint("cloud"))
    address = floating_ips.find_associated_address(cloud, desired)
    if address is None:
        text = f"no floating IP is associated with {desired.vip}, so visitors do not reach the site"
        yield build_problem("cloud", text, TaskHint("cloud"))
    elif desired.floating_ip not in (None, address):  # the site must also learn the new address
        text = f"{desired.vip} has the floating IP {address}, and not {desired.floating_ip}"
        yield build_problem("cloud", text, DEPLOY_HINT)


def _find_rule_problems(cloud: Cloud, desired: DesiredCloud, public_ports: Iterable[int]) -> Iterator[Problem]:
    if security_groups.plan_security_group(cloud, desired) or security_groups.plan_group_attachments(cloud, desired):
        text = f"the security group {desired.security_group} lacks a rule, or is not on every node's port"
        yield build_problem("cloud", text, TaskHint("cloud"))
        return
    for number in public_ports:
        if security_groups.find_access(cloud, desired, number) is security_groups.Access.NOBODY:
            command = security_groups.format_rule_command(cloud, desired, number)
            text = f"the nodes' security groups admit no visitor to TCP port {number}"
            yield build_problem("cloud", text, command, f"run {command}")
