"""List what differs between two versions of a site's code, by plugin and version."""

import base64
import hashlib
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from posixpath import basename, dirname, join, normpath

from pyinfra import logger
from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.formats.site_locator import format_names, is_inside
from webha.ground import shell
from webha.run import fact_cache
from webha.run.remote import NodeRunner
from webha.settings.configured_site import ConfiguredSite
from webha.site.source.archive import Release, find_application_root
from webha_node.site import components, versions
from webha_node.site.apps import App, detect_app_from_paths
from webha_node.site.components import CORE, Checksums
from webha_node.site.file_list import FileList, decode_list
from webha_node.site.layout import BUNDLED_SHARED_DIR, LayoutError, get_release_dir
from webha_node.site.local_releases import get_list_path
from webha_node.site.updates.script import clean_text

_MAX_HEADS = 1000
_MAX_LINES = 60


@dataclass(frozen=True)
class Code:
    """The files of one version of the code. ``read_heads`` returns the beginning of each of the given files."""

    checksums: Checksums
    read_heads: Callable[[Sequence[str]], Iterable[bytes]]


def fetch_file_list(root: str, release: str, all_nodes: NodeRunner) -> FileList:
    """Return the files of a release on the volume. There are none if it has no readable list."""
    command = shell.build_script('[ ! -e "$1" ] || base64 -w 65536 "$1"', str(get_list_path(Path(root), release)))
    try:
        with fact_cache.read_only():
            return decode_list(base64.b64decode(all_nodes.run(host.name, command, all_nodes.timeout_seconds)))
    except LayoutError, PyinfraError:
        return {}


def read_stored_code(root: str, release: str, entries: FileList | None = None) -> Code:
    """Return the code of a release on the volume. Its versions are known only if this node's disk has it."""
    all_nodes = NodeRunner()

    def read_heads(paths: Sequence[str]) -> Iterable[bytes]:
        script = (
            f'cd "$1" || :; shift; for path; do head -c {versions.HEADER_BYTES} -- "$path" | base64 -w0; echo .; done'
        )
        with fact_cache.read_only():
            output = all_nodes.run(
                host.name, shell.build_script(script, str(get_release_dir(Path(root), release)), *paths)
            )
        return map(base64.b64decode, output.split(".")[:-1])

    return Code(components.list_checksums(entries or fetch_file_list(root, release, all_nodes)), read_heads)


def read_local_code(release: Release) -> Code:
    """Return the code in a folder's list or an archive on this machine. Raises ReleaseError."""
    contents = find_application_root(Path(release.archive).expanduser(), release.app)
    docroot = find_docroot(contents.names, release.app)
    checksums, heads = {}, {}
    for (member, open_content), path in zip(contents.iter_contents(), contents.paths, strict=True):
        if path and member.kind == "file":
            checksums[path] = member.digest
            is_header = may_name_version(path, release.app, docroot)
            if is_header or not member.digest:
                with open_content() as file:
                    heads[path] = file.read(versions.HEADER_BYTES if is_header else 0)
                    digest = hashlib.file_digest(file, partial(hashlib.sha256, heads[path]))
                checksums[path] = digest.hexdigest()
    return Code(checksums, partial(map, heads.__getitem__))


def is_core_only(code: Code, release: Release) -> bool:
    """Return True if the nodes add the running release's extensions (webha_node.site.release_store.is_core_only)."""
    app, docroot = release.app, find_docroot(code.checksums, release.app)
    if app.bare:
        return re.fullmatch(app.bare, Path(release.archive).name) is not None
    return not any(
        re.match(rf"({'|'.join(app.added)})/[^/]+/", path.removeprefix(f"{docroot}/")) for path in code.checksums
    )


def find_docroot(paths: Iterable[str], app: App) -> str:
    return (detect_app_from_paths(paths, app) or (app, ""))[1]


def omit_shared_files(checksums: Checksums, site: ConfiguredSite) -> Checksums:
    """Return the files without those that the volume's own replace."""
    names = (*site.app.links, *site.app.left, *site.writable_folders, BUNDLED_SHARED_DIR, site.app.marker or "/")
    shared = tuple(f"{normpath(join(docroot, name))}/" for docroot in ("", *site.app.docroots) for name in names)
    return {path: checksum for path, checksum in checksums.items() if not f"{path}/".startswith(shared)}


def may_name_version(path: str, app: App, docroot: str) -> bool:
    if not path.endswith((".php", "/style.css", ".info.yml")):
        return False
    component = components.find_component(path, app, docroot)
    if component == CORE:
        return path == join(docroot, app.sign)
    return bool(component) and component in (path, dirname(path)) and not components.is_translation(component)


@dataclass(frozen=True)
class Difference:
    """The changes to one component, to one language, or to the files outside of all components."""

    title: str
    components: Sequence[str]
    paths: Sequence[str]  # of the files that are added, changed or removed
    old_version: str | None  # None if it is new, and empty if its version is unknown or the same
    new_version: str | None

    def __str__(self) -> str:
        if self.old_version is None or self.new_version is None:
            title = f"{self.title} {self.new_version or self.old_version or ''}".strip()
            return clean_text(f"{title}, {'removed' if self.new_version is None else 'new'}")
        if self.old_version != self.new_version:
            return clean_text(f"{self.title} {self.old_version or '?'} → {self.new_version or '?'}")
        prefix = f"{self.components[0]}/"
        names = format_names(path.removeprefix(prefix) for path in self.paths)
        count = f" ({len(self.paths)} files)" if names.endswith("…") else ""
        return clean_text(f"{f'{self.title} {self.new_version}'.strip()}: {names}{count}")


def list_differences(old: Code, new: Code, site: ConfiguredSite) -> list[Difference]:
    """Return the differences, ordered by title."""
    app, docroot = site.app, find_docroot(new.checksums, site.app)
    files = [omit_shared_files(code.checksums, site) for code in (old, new)]
    changed = components.list_differences(*files)
    find_component = partial(components.find_component, app=app, docroot=docroot)
    headers = [path for path in changed if may_name_version(path, app, docroot) and path.isprintable()][:_MAX_HEADS]
    found = [_read_versions(code, headers, app, find_component) for code in (old, new)]
    titles = [{_name_title(name, app) for name in set(map(find_component, paths))} for paths in files]
    groups: dict[str, list[str]] = {}
    for path in changed:
        groups.setdefault(_name_title(find_component(path), app), []).append(path)
    differences = []
    for title, paths in sorted(groups.items()):
        names = sorted(set(map(find_component, paths)))
        pair = [
            known.get(names[0], "") if title in present or not names[0] else None
            for known, present in zip(found, titles, strict=True)
        ]
        differences.append(Difference(title, names, paths, *pair))
    return differences


def _read_versions(code: Code, paths: Sequence[str], app: App, find_component: Callable[[str], str]) -> dict[str, str]:
    present = [path for path in paths if path in code.checksums]
    heads = zip(present, code.read_heads(present) if present else (), strict=False)
    found = {}
    for path, head in heads:
        component = find_component(path)
        if version := versions.parse_version(head.decode("utf-8-sig", "replace"), app, is_core=component == CORE):
            found[component] = version
    return found


def _name_title(component: str, app: App) -> str:
    if component in (CORE, ""):
        return app.title if component else "other files"
    if components.is_translation(component):
        return f"translations into {name}" if (name := components.name_component(component)) != "languages" else name
    kinds = [basename(folder) for folder in app.added if is_inside(component, folder) or f"/{folder}/" in component]
    return f"{re.sub('ies$', 'y', kinds[0]).removesuffix('s')} {basename(component)}" if kinds else component


def announce_differences(
    heading: str, differences: Sequence[Difference], remarks: Mapping[str, str] | None = None
) -> None:
    """Show the differences while the run is prepared, each with the remark for its title. With remarks, show all."""
    shown = differences[:_MAX_LINES] if remarks is None else differences
    lines = [f"{entry} ({remark})" if (remark := (remarks or {}).get(entry.title)) else str(entry) for entry in shown]
    if len(differences) > len(shown) or not differences:
        lines.append(f"and {len(differences) - len(shown)} more" if differences else "no file of the code")
    logger.info("%s", "\n    ".join([heading, *lines]))


def announce_update(site: ConfiguredSite, running: str, new: Code, *, keeps_extensions: bool = False) -> None:
    """Show how ``new`` differs from the site's running release, if both have a list of their files."""
    old = read_stored_code(site.root, running)
    if old.checksums and new.checksums:
        differences = [
            difference
            for difference in list_differences(old, new, site)
            if not (keeps_extensions and difference.new_version is None)
        ]
        announce_differences(f"{site.message_prefix}This changes in the release {running}:", differences)
