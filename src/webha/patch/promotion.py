"""Choose and check the changes from a staging site's wp-admin that a promotion ships to the live site."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from posixpath import basename, join
from typing import Any

from webha.formats.errors import ReleaseError
from webha.formats.site_locator import format_names
from webha.patch.packages import NAME_PATTERN, Edit, Package, hash_files, list_unpublished_files, unpack_from_node
from webha.patch.pending import PendingPatch
from webha.patch.plan import fetch_from_node, open_running_code
from webha.patch.selection import read_version
from webha.patch.sources import FolderSource, NewSource
from webha.run.summary import add_final_note
from webha.settings.configured_site import ConfiguredSite
from webha.site import differences
from webha.site.differences import Code, Difference
from webha.site.source import wp_content
from webha.site.source.wordpress_org import PackageError
from webha_node.protocol import PackEdits
from webha_node.site import components, versions
from webha_node.site.apps import WORDPRESS
from webha_node.site.components import CORE, Checksums, name_component
from webha_node.site.file_list import read_list
from webha_node.site.updates import downloads
from webha_node.site.updates.script import clean_text
from webha_node.system.hints import OptionHint, TaskHint

Groups = Mapping[str, Checksums]  # the files of each component


@dataclass(frozen=True)
class Choice:
    """The options of tasks/promote.py that name plugins, themes, languages or the core."""

    only: frozenset[str] = frozenset()
    skip: frozenset[str] = frozenset()
    overwrite: frozenset[str] = frozenset()

    @classmethod
    def parse(cls, options: Mapping[str, object]) -> Choice:
        keys = options.keys() & cls.__dataclass_fields__.keys()
        return cls(**{key: frozenset(name.strip() for name in str(options[key]).split(",")) for key in keys})

    @property
    def names(self) -> frozenset[str]:
        return self.only | self.skip | self.overwrite


def select_components(edits: Mapping[str, str], staged: Groups, live: Groups, choice: Choice) -> list[str]:
    """Return the edited components to ship. ``edits`` has their first digests. Raises ReleaseError for a conflict."""
    projects = {name_component(name) for name in edits}
    if unknown := choice.names - projects:
        raise ReleaseError(
            f"{format_names(sorted(unknown))} was not changed in wp-admin: choose from {', '.join(sorted(projects))}"
        )

    def is_named(component: str, names: frozenset[str]) -> bool:
        return name_component(component) in names or _find_translated_project(component)[1] in names

    chosen = [
        name
        for name in sorted(edits)
        if staged.get(name) != live.get(name)
        and (not choice.only or is_named(name, choice.only))
        and not is_named(name, choice.skip)
    ]
    conflicts = {
        name_component(name)
        for name in chosen
        if components.compute_digest(live.get(name)) != edits[name] and not is_named(name, choice.overwrite)
    }
    if names := ",".join(sorted(conflicts)):
        raise ReleaseError(
            f"{names.replace(',', ', ')} has changed on both sites. To replace the live site's version, add "
            f"{OptionHint('overwrite', names)}. To keep it, add {OptionHint('skip', names)}"
        )
    return chosen


def collect_edits(
    staging: ConfiguredSite, choice: Choice, node: str, source: FolderSource, patch: PendingPatch
) -> None:
    """Fill ``patch`` with the staging site's changes, and show them. Raises ReleaseError."""
    site = source.data.site
    folder = fetch_from_node(node, staging.root, PackEdits(site.name, isinstance(source, NewSource)))
    result = json.loads((folder / downloads.RESULT_FILE).read_text(encoding="utf-8"))
    tree, docroot = patch.folder / Edit.FOLDER_NAME, result["docroot"]
    unpack_from_node(folder / downloads.PACKAGES_FILE, tree, has_programs=True)
    live_entries = read_list(folder / downloads.LIST_FILE)
    live_code = differences.read_stored_code(site.root, result["live_release"], live_entries)
    if differences.find_docroot(live_code.checksums, WORDPRESS) != docroot:
        raise ReleaseError(f"WordPress is in different folders of the code of {staging.name} and {site.name}")
    live, staged = (
        components.group_files(files, WORDPRESS, docroot) for files in (live_code.checksums, hash_files(tree))
    )
    chosen = select_components(result["edits"], staged, live, choice)
    _require_active_theme(result["active"][1], [name for name in chosen if not staged.get(name)], site.name)
    if not chosen:
        add_final_note(
            f"There is nothing to promote: the changes were promoted before, or you left them out. "
            f"{TaskHint('site', site=site.label)} deploys what is in site_source."
        )
    else:
        open_running_code(folder, source)
        if CORE in chosen and source.data.wordpress_archive and wp_content.find_lone_content(source.folder):
            raise ReleaseError(
                f"wordpress_archive fixes WordPress's version: name the new zip file there, and add "
                f"{OptionHint('skip', WORDPRESS.name)}"
            )
    result_groups = {**live, **{name: staged.get(name, {}) for name in chosen}}
    new_files = {path: checksum for files in result_groups.values() for path, checksum in files.items()}
    changes = differences.list_differences(live_code, Code(new_files, partial(_read_heads, tree)), site)
    if chosen:
        publisher = Publisher(tree / docroot, source.folder, source.data.wordpress_downloads)
        remarks = {change.title: publisher.describe(change, docroot) for change in changes}
        differences.announce_differences(f"These changes of {staging.name} go to {site.name}:", changes, remarks)
    patch.packages += [_build_edit(change, tree, docroot, (live, staged)) for change in changes]
    for note in _describe_rest(result, staging.name, site.name, chosen, result_groups):
        add_final_note(note)


def _require_active_theme(active: object, removed: Iterable[str], live: str) -> None:
    for path in (component.partition("wp-content/")[2] for component in removed):
        if path.startswith("themes/") and isinstance(active, list) and path in active:
            raise ReleaseError(
                f"this would remove the theme {basename(path)}, which {live} uses. Add "
                f"{OptionHint('skip', basename(path))}, and promote again after you have activated another theme there"
            )


def _read_heads(tree: Path, paths: Sequence[str]) -> Iterable[bytes]:
    for path in paths:
        with (tree / path).open("rb") as file:
            yield file.read(versions.HEADER_BYTES)


def _build_edit(change: Difference, tree: Path, docroot: str, sides: Iterable[Groups]) -> Edit:
    """Return the paths that a change replaces in the source. Those of the core are its entries at the top."""
    paths, version = [name.removeprefix(join(docroot, "")) for name in change.components], ""
    if change.components == [CORE]:
        files = [path.removeprefix(join(docroot, "")) for groups in sides for path in groups[CORE]]
        paths = sorted({path.partition("/")[0] for path in files})
        version = read_version(Package("core", WORDPRESS.name, "0"), tree / docroot) or ""
    return Edit("core" if version else "edit", str(change), version, docroot=docroot, paths=paths)


def _find_translated_project(component: str) -> tuple[str, str]:
    """Return the kind and the name of the project that a file translates. Both are empty for other components."""
    if not components.is_translation(component):
        return "", ""
    folder, name = component.split("/")[-2:]
    if folder not in ("plugins", "themes"):
        return "core", WORDPRESS.name
    return folder.removesuffix("s"), name.partition(f"-{name_component(component)}")[0]


@dataclass(frozen=True)
class Publisher:
    """The comparison of the changed files in ``tree`` with wordpress.org's. ``source`` has the unchanged code."""

    tree: Path
    source: Path
    server: str

    def describe(self, change: Difference, docroot: str) -> str:
        """Return how the new files of a change compare with the published ones."""
        paths = [name.removeprefix(join(docroot, "")) for name in change.components]
        paths = [path for path in paths if path == CORE or (self.tree / path).exists()]
        try:
            if not paths:
                return ""
            differing = (
                self._compare_translations(paths) if components.is_translation(paths[0]) else self._compare(paths[0])
            )
        except PackageError as error:
            return f"NOT compared with wordpress.org, because {error}"
        if differing is None:
            return "wordpress.org does not publish this version"
        return (
            clean_text(f"DIFFERS from wordpress.org's in {format_names(differing)}")
            if differing
            else "as on wordpress.org"
        )

    def _compare(self, path: str) -> list[str] | None:
        if path == CORE:
            files = {
                name: digest for name, digest in hash_files(self.tree).items() if not name.startswith("wp-content/")
            }
            return self._compare_package("core", WORDPRESS.name, files)
        kind = path.split("/")[1].removesuffix("s")
        return self._compare_package(kind, basename(path), hash_files(self.tree / path))

    def _compare_translations(self, paths: Sequence[str]) -> list[str]:
        """Compare each file with the language pack for its project's version. A file without a pack differs."""
        packs: dict[tuple[str, str, str], Checksums] = {}
        for path in paths:
            key = (*_find_translated_project(path), name_component(path))
            packs.setdefault(key, {})[basename(path)] = hash_files(self.tree / path)["."]
        differing: list[str] = []
        for (kind, name, language), files in packs.items():
            found = self._compare_package(kind, name, files, language)
            differing += files.keys() if found is None else files.keys() & found
        return sorted(differing)

    def _compare_package(self, kind: str, name: str, files: Checksums, language: str = "") -> list[str] | None:
        if kind not in ("core", "plugin", "theme") or not NAME_PATTERN.fullmatch(name):
            return None
        package, folder = Package(kind, name, "0", language), "" if kind == "core" else f"wp-content/{kind}s/{name}"
        places = [self.tree / folder, self.source / folder, self.source / folder.removeprefix("wp-content/")]
        version = next(filter(None, (read_version(package, place) for place in places)), "")
        if not NAME_PATTERN.fullmatch(version):
            return None
        return list_unpublished_files(replace(package, version=version), files, self.server)


def _describe_rest(result: Any, staging: str, live: str, chosen: Sequence[str], shipped: Groups) -> Iterable[str]:
    """Yield notes on what a promotion leaves different: other code, and which plugins and themes are active."""
    if left := {name_component(name) for name in result["differing"]} - set(map(name_component, chosen)):
        yield clean_text(f"These still differ between {staging} and {live}: {format_names(sorted(left))}.")
    if not all(isinstance(names, list) for names in result["active"]):
        yield f"The active plugins of {staging} and {live} could not be compared, because one of the sites fails."
        return
    active, live_active = ({clean_text(name) for name in names} for names in result["active"])
    present = {name.partition("wp-content/")[2] for name, files in shipped.items() if files}
    for names, text in (
        ((active - live_active) & present, f"Active on {staging}, but not on {live}, where you can activate them"),
        ((live_active - active) & present, f"Active on {live}, but not on {staging}"),
        (
            (live_active - present) & {name.partition("wp-content/")[2] for name in chosen},
            f"Active on {live}, and removed",
        ),
    ):
        if names:
            yield f"{text}: {', '.join(sorted(name.replace('s/', ' ', 1) for name in names))}."
