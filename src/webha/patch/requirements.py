"""The requirements of a plugin or theme on the core and on other plugins and themes. The node checks those on PHP."""

import re
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from webha.patch.packages import NAME_PATTERN, Package, is_newer
from webha.site.source.wp_content import read_extension_header
from webha_node.system.hints import OptionHint


@dataclass(frozen=True)
class PlannedSite:
    """The site as it will be after the run. Projects are named as in ``Package.project``."""

    content: Path  # its wp-content before the run
    core_version: str
    updated: Collection[str]  # includes those that are added
    withheld: Collection[str]  # their updates have failed or are left out, although the user has not skipped them

    def describe_unmet_requirement(self, package: Package, folder: Path, required_core: str) -> str:
        """Return what the package in ``folder`` lacks, or an empty string. ``required_core`` is from its offer."""
        kind = package.kind
        for version in (read_extension_header(folder, kind).get("requires at least", ""), required_core):
            if is_newer(re.sub(r"(\.0)+$", "", version), self.core_version.partition("-")[0]):
                return f"it needs WordPress {version}"
        # A requirement that is not new may be met by another edition (the filter wp_plugin_dependencies_slug).
        former = _list_required_names(self.content / f"{kind}s/{package.name}", kind)
        for name in _list_required_names(folder, kind):
            is_present = f"{kind}/{name}" in self.updated or (self.content / f"{kind}s/{name}").is_dir()
            if f"{kind}/{name}" in self.withheld:
                advice = f". To update it alone, add {OptionHint('skip', name)}" if is_present else ""
                return f"it requires {name}, which is left out{advice}"
            if not is_present and name not in former:
                return f"it requires {name}, which the site lacks: add {OptionHint(f'add_{kind}', name)}"
        return ""


def _list_required_names(folder: Path, kind: str) -> list[str]:
    """Return the plugins that a plugin requires, or a theme's parent."""
    text = read_extension_header(folder, kind).get("template" if kind == "theme" else "requires plugins", "")
    return [name for name in map(str.strip, text.split(",")) if NAME_PATTERN.fullmatch(name)]
