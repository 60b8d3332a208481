"""The files that keep a staging site or a quiet site from sending mail and from calling out."""

from dataclasses import dataclass
from ipaddress import ip_network

from webha.apache import manifest
from webha.ground import render
from webha.ground.manifest import PROGRAM_DIR, UNIT_DIR, Component
from webha.machine.operations import File
from webha.settings.configured_site import ConfiguredSite
from webha_node.site.mode import get_quiet_marker
from webha_node.system.sites import add_label
from webha_node.web.account import Account


@dataclass(frozen=True)
class OutboundBlock:
    """The names and paths of an account's block. A staging site's differ, so that either can be removed alone."""

    account: Account
    is_staging: bool = False

    @property
    def kind(self) -> str:
        return "staging" if self.is_staging else "quiet"

    @property
    def name(self) -> str:
        """The name of the units, and the tag of the discarded mail in the journal."""
        return add_label(f"webha-{self.kind}", self.account.label)

    @property
    def timer(self) -> str:
        return f"{self.name}.timer"

    @property
    def table(self) -> str:
        return self.name.replace("-", "_").replace("@", "_")

    @property
    def script(self) -> str:
        file_name = "block-outbound" if self.is_staging else "quiet-outbound"
        return manifest.get_site_file(f"{PROGRAM_DIR}/{file_name}", self.account)

    @property
    def sendmail(self) -> str:
        path = manifest.SENDMAIL_PATH if self.is_staging else f"{PROGRAM_DIR}/quiet-sendmail"
        return manifest.get_site_file(path, self.account)

    @property
    def part(self) -> Component:
        """Everything that is removed when the block ends. The real mail command replaces a staging site's."""
        return Component(
            f"{self.kind} rules" + (f" of the site {self.account.label}" if self.account.label else ""),
            files=(self.script,) if self.is_staging else (self.script, self.sendmail),
            units=(self.timer,),
            companions=(f"{self.name}.service",),
            stop=f"systemctl stop {self.name}.service 2>/dev/null; nft delete table inet {self.table} 2>/dev/null || :",
        )


def get_block(site: ConfiguredSite) -> OutboundBlock:
    return OutboundBlock(site.account, is_staging=site.staging_of is not None)


def render_quiet_files(site: ConfiguredSite) -> list[File]:
    """Return the firewall script with its units, and the mail command that sends nothing.

    Unless the settings make the site quiet, they act only while the node has its marker.
    """
    block = get_block(site)
    networks = {destination: _parse_network(destination) for destination in site.staging_allow}
    rules = render.render(
        "apache/block-outbound.sh.j2",
        block=block,
        marker=None if site.is_quiet else get_quiet_marker(site.root),
        uid=site.uid,
        networks=list(filter(None, networks.values())),
        names=[name for name, network in networks.items() if not network],
    )
    service = render.render("apache/block-outbound.service.j2", block=block, label=site.name)
    timer = render.render("apache/block-outbound.timer.j2", block=block, label=site.name)
    return [
        File(block.script, rules, mode="700"),
        File(block.sendmail, render.render("apache/discard-mail.sh.j2", block=block), mode="755"),
        File(f"{UNIT_DIR}/{block.name}.service", service),
        File(f"{UNIT_DIR}/{block.timer}", timer),
    ]


def _parse_network(destination: str) -> str:
    """Return an address or network as nft takes it, or an empty string for a host name."""
    try:
        return str(ip_network(destination, strict=False))
    except ValueError:
        return ""
