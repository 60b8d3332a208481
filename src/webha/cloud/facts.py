"""The facts that query the cluster's OpenStack project and its floating IP. They run only on the control machine."""

import sys
from collections.abc import Iterable
from shlex import join
from typing import ClassVar

from webha.cloud import state
from webha.cloud.visitor import Outcome
from webha.ground import probe
from webha.ground.fact import Probe


def build_query_command(
    cloud: str, addresses: Iterable[str], tag: str, floating_ip: str | None, groups: bool
) -> list[str]:
    argv = [sys.executable, "-m", "webha.cloud.neutron", "observe", "--cloud", cloud]
    argv += ["--addresses", ",".join(addresses), "--tag", tag]
    argv += ["--floating-ip", floating_ip] if floating_ip else []
    return [*argv, "--groups"] if groups else argv


class OpenStackProject(Probe[state.Cloud]):
    """The networks, subnets, ports and floating IPs of the OpenStack project.

    The value is a :class:`webha.cloud.state.Cloud`. Use this fact only on the control machine (``@local``).

    + cloud: name of the cloud in clouds.yaml, or ``envvars`` to use the OS_* variables
    + addresses: IP addresses whose ports are listed
    + tag: ports with this tag are listed too
    + floating_ip: a floating IP whose associated port is listed too, wherever it is
    + groups: whether to list the security groups

    Example::

        host.get_fact(OpenStackProject, cloud="production", addresses=["10.0.0.250"], tag="webha-web")
        # Cloud(problem="", networks=(Network(id="…", name="private", external=False),), ports=(...), ...)
    """

    lasting: ClassVar = False  # OpenStack changes independently of the nodes; the operations have their own cache

    def command(
        self,
        cloud: str,
        addresses: Iterable[str] = (),
        tag: str = "",
        floating_ip: str | None = None,
        groups: bool = False,
    ) -> str:
        addresses = addresses.split(",") if isinstance(addresses, str) else addresses
        return probe.build_script({"project": join(build_query_command(cloud, addresses, tag, floating_ip, groups))})

    def answer(self, answers: probe.Answers) -> state.Cloud:
        return state.parse_project(answers["project"].lines[-1])


class OutsideVisit(Probe[Outcome]):
    """The outcome of the control machine's request for a page at a floating IP.

    + url: URL of a front page
    + neighbours: the floating IPs of the nodes
    """

    lasting: ClassVar = False

    def command(self, url: str, neighbours: Iterable[str] = ()) -> str:
        return probe.build_script({"visit": join([sys.executable, "-m", "webha.cloud.visitor", url, *neighbours])})

    def answer(self, answers: probe.Answers) -> Outcome:
        return Outcome(answers["visit"].text.strip())
