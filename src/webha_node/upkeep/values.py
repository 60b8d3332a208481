"""The configuration and the error type that the planned maintenance programs share."""

from dataclasses import dataclass
from subprocess import CompletedProcess

from webha_node.system.refusal import RefusedError


@dataclass(frozen=True)
class Values:
    """The details of this node and its cluster that the planned maintenance programs need."""

    name: str
    nodes: dict[str, str]  # maps each node's name to its address
    vip: str
    volume: str
    brick: str
    root: str
    unit: str  # systemd mount unit of the docroot
    health_port: int  # port of Apache's server-status page
    hosts: str  # the site's names, separated by spaces
    vip6: str | None = None
    active_port: int = 0  # port of the health URL; 0 if the nodes reach the virtual IP
    grace: float = 0  # seconds for a load balancer to notice a handover


class UpkeepError(Exception):
    """A problem that stops planned maintenance; the message gives the reason."""


class UpkeepRefusedError(UpkeepError, RefusedError):
    """The error of a check that stops planned work before it starts."""


def require_success(process: CompletedProcess[str], failure: str, advice: str = "") -> None:
    """If the command has failed, raise UpkeepError with ``failure``, the command's message, and ``advice``."""
    if process.returncode != 0:
        output = " ".join((process.stderr or process.stdout).split()) or "no message"
        raise UpkeepError(f"{failure}: {output} ({advice})" if advice else f"{failure}: {output}")
