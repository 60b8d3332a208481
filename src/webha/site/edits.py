"""The changes from a staging site's wp-admin that are not yet promoted, as the commands see them."""

import json
from pathlib import Path
from shlex import quote

from pyinfra.context import host

from webha.ground import probe
from webha.ground.fact import Probe
from webha.run import context
from webha.run.refusal import refuse_run
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.site.facts import SiteReleases
from webha_node.site.editing import record


class SiteEdits(Probe[tuple[str, ...]]):
    """The components that were changed in wp-admin and are not promoted, for a release that wp-admin has saved.

    + path: the release's record on the volume
    """

    def command(self, path: str) -> str:
        return probe.build_script({"edits": f"timeout 20 cat {quote(path)}"})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        return tuple(json.loads(answers["edits"].text))


def _find_edited_release(site: ConfiguredSite) -> str | None:
    volume = host.get_fact(SiteReleases, root=site.root, vip=site.vip) if site.further_name else None
    return volume.running if volume and volume.running in volume.edited else None


def has_edited_release(site: ConfiguredSite) -> bool:
    """Return True if the site runs a release that its wp-admin has saved, even if all of its changes are promoted."""
    return _find_edited_release(site) is not None


def list_edits(site: ConfiguredSite) -> tuple[str, ...]:
    release = _find_edited_release(site)
    return (release and host.get_fact(SiteEdits, path=str(record.get_path(Path(site.root), release)))) or ()


def require_no_edits(data: Settings) -> None:
    """Stop a run that replaces the site's code, unless it may discard the changes. The node checks this again."""
    site = data.site
    if context.is_first_node() and not data.discard and (edits := list_edits(site)):
        refuse_run(record.describe_unpromoted(site.name, edits, site.staging_of))
