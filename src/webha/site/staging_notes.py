"""Notes about settings files that a site did not get from another one, or has in common with it."""

from collections.abc import Sequence

from pyinfra.context import host

from webha.run import context
from webha.run.remote import NodeRunner
from webha.run.summary import add_final_note
from webha_node import protocol
from webha_node.site.model import Site


def get_original(site: Site) -> str | None:
    """Return the name of the site that ``site`` is the staging site of, or None."""
    settings = context.get_settings().by_site.get(site.name) if site.further_name else None
    return settings.site.staging_of if settings else None


def has_source_of_original(site: Site) -> bool:
    """Return True for a staging site that is built from its original's source, whose settings are the original's."""
    original = get_original(site)
    if original is None:
        return False
    sites = context.get_settings().by_site
    return sites[site.name].site.source == sites[original].site.source


def report_omitted_settings(site: Site, paths: Sequence[str]) -> None:
    if paths:
        add_final_note(
            f"The staging site {site.name} did not get the settings files in its source, because they may hold the "
            f"keys of {get_original(site)}. If it needs settings, write them with test keys on any node: "
            f"{', '.join(paths)}"
        )


def report_identical_settings(site: Site, other: str | None, all_nodes: NodeRunner) -> None:
    """Warn about the settings files that are the same in the site ``other``, if there is one."""
    if other is None:
        return
    if names := all_nodes.call_program(host.name, protocol.CompareSettings(other)).strip().splitlines():
        add_final_note(
            f"{site.name} has the same {', '.join(names)} as {other}, and so uses the same keys. To change that, see "
            "docs/staging.md"
        )
