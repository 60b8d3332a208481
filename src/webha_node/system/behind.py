"""The Pacemaker constraints that keep the virtual IP off a node that has missed a command (decision 0013).

A command that goes on without a node creates them. They take effect as soon as that node joins again.
"""

from typing import NamedTuple

from webha_node.system import maintenance
from webha_node.system.crm_mon import CrmStatus
from webha_node.system.hints import TaskHint
from webha_node.system.vip import VIP_RESOURCE

ID_PREFIX = "webha-behind."
RUN = "run"  # the command is still running, and removes this at its end
RELEASE = "release"  # the node removes this itself, once it serves every site's current release
SETTINGS = "settings"  # a deploy removes this
CLEANING = "clean_"  # followed by a site's name; the next webha clean removes this


class Ban(NamedTuple):
    """One reason for which a node must not become active."""

    kind: str
    node: str

    @property
    def id(self) -> str:
        return f"{ID_PREFIX}{self.kind}.{self.node}"

    @property
    def cleaned_site(self) -> str:
        return self.kind.removeprefix(CLEANING) if self.kind.startswith(CLEANING) else ""

    @property
    def needs_command(self) -> bool:
        return self.kind not in (RUN, RELEASE)

    @property
    def create_command(self) -> tuple[str, ...]:
        constraint = f'<rsc_location id="{self.id}" rsc="{VIP_RESOURCE}" node="{self.node}" score="-INFINITY"/>'
        return ("cibadmin", "--modify", "--allow-create", "--scope", "constraints", "--xml-text", constraint)

    @property
    def delete_command(self) -> tuple[str, ...]:
        return ("cibadmin", "--delete", "--scope", "constraints", "--xml-text", f'<rsc_location id="{self.id}"/>')

    def describe(self, cluster: str) -> tuple[str, TaskHint]:
        """Return the problem, and the command that solves it."""
        if site := self.cleaned_site:
            text = f"it serves nothing, because it was down when the site {site} was cleaned"
            return text, TaskHint("clean", site=site, confirm=cluster)
        if self.kind == SETTINGS:
            return "it serves nothing, because it was down when the settings changed", TaskHint("deploy")
        return "it serves nothing until it has caught up with a command that it missed", TaskHint("deploy")


def parse_ban(constraint_id: str) -> Ban | None:
    """Return the ban with this ID, or None if the constraint is another one."""
    kind, _, node = constraint_id.removeprefix(ID_PREFIX).partition(".")
    return Ban(kind, node) if constraint_id.startswith(ID_PREFIX) and node else None


def list_bans(status: CrmStatus) -> list[Ban]:
    return [ban for placement in status.bans if (ban := parse_ban(placement.id))]


def read_bans(node: str | None = None) -> list[Ban]:
    """Return the bans of one node or of all, from Pacemaker's configuration on the local disk."""
    bans = (parse_ban(element.get("id", "")) for element in maintenance.find_cib_elements("constraints/rsc_location"))
    return [ban for ban in bans if ban and node in (None, ban.node)]
