"""The settings that a WordPress site had on its old server. The cluster replaces their file."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from posixpath import join, normpath

from webha.formats import folder_list
from webha.formats.archive_reader import read_magic_bytes
from webha.formats.errors import ReleaseError
from webha.formats.site_locator import format_names
from webha.formats.wordpress_config import SALT_NAMES, WordpressConfig, parse_config, parse_env
from webha.ground.cache_dir import CACHE_DIR
from webha.settings.configured_site import ConfiguredSite
from webha.site.source import composer, own_code
from webha.site.source.archive import find_application_root
from webha.site.source.git import Checkout
from webha.site.source.leftovers import get_docroot
from webha.site.source.wp_content import find_lone_content
from webha_node.site.apps import BEDROCK, WORDPRESS, App, detect_app_in_directory
from webha_node.site.transfer.local_settings import LOCAL_SETTINGS_FILE
from webha_node.system.hints import OptionHint

_CONFIG_PATHS = ("wp-config.php", "../wp-config.php")  # from the docroot, in the order of wp-load.php
_ENV_PATH = "../.env"


@dataclass(frozen=True)
class OldSettings:
    """The old settings file, and the text of the wp-config.local.php that the source has for the cluster."""

    file_name: str
    config: WordpressConfig
    local_text: str

    @property
    def needs_decision(self) -> bool:
        """Whether the site would lose settings, and the owner has not yet chosen those that it needs."""
        config = self.config
        has_computed_salts = any(config.constants.get(name, "") is None for name in SALT_NAMES)
        has_losses = config.own_names or config.includes or config.layout_names or "MULTISITE" in config.constants
        return self.file_name != ".env" and not self.local_text and bool(has_losses or has_computed_salts)

    def require_decision(self) -> None:
        if self.needs_decision:
            raise ReleaseError(
                f"{'; '.join(self.describe_losses())}. Create {LOCAL_SETTINGS_FILE} beside wp-settings.php in "
                f"site_source. If the site needs none of this, add {OptionHint('force', True)}"
            )

    def describe_losses(self) -> Iterator[str]:
        """Yield a note for each part of the file that does not reach the cluster. No note has a value."""
        local = parse_config(self.local_text)
        if names := [name for name in self.config.own_names if name not in local.constants]:
            yield (
                f"the cluster does not use {self.file_name}, which defines {', '.join(names)}. Put those that the site "
                f"needs into {LOCAL_SETTINGS_FILE} (docs/applications.md, WordPress)"
            )
        if "MULTISITE" in self.config.constants:
            yield f"{self.file_name} defines MULTISITE, which is not supported: only the main site can be moved"
        if listed := format_names(self.config.layout_names):
            yield (
                f"{self.file_name} defines {listed}, but the cluster keeps plugins and uploads in wp-content. Do not "
                "copy that. If it names another folder, move that folder, and redirect its URLs in .htaccess"
            )
        if listed := format_names(name for name in self.config.includes if name not in local.includes):
            yield f"{self.file_name} loads {listed}, and the cluster does not: load it in {LOCAL_SETTINGS_FILE}"
        if names := [name for name in SALT_NAMES if name not in self.config.salts and name not in local.constants]:
            remedy = "write them there" if self.file_name == ".env" else f"define them in {LOCAL_SETTINGS_FILE}"
            yield (
                f"{self.file_name} has no plain value for {', '.join(names)}, so the cluster uses its own. That may "
                f"log everybody out, and lose what plugins have encrypted. If you have the values, {remedy}"
            )


def read_old_settings(source: Path, app: App) -> OldSettings | None:
    """Return the settings in a folder, its list or an archive, or None if there are none. Raises ReleaseError."""
    if app.family != WORDPRESS.name:
        return None
    if source.is_file() and read_magic_bytes(source) == folder_list.MAGIC:
        source = folder_list.get_folder(source)
    paths = (*_CONFIG_PATHS, _ENV_PATH, LOCAL_SETTINGS_FILE)
    files = _read_from_folder(source, app, paths) if source.is_dir() else _read_from_archive(source, app, paths)
    texts = {path: content.decode(errors="surrogateescape") for path, content in files.items()}
    path = next(filter(texts.__contains__, [_ENV_PATH] if app is BEDROCK else _CONFIG_PATHS), None)
    if path is None:
        return None
    config = parse_env(texts[path]) if app is BEDROCK else parse_config(texts[path])
    return OldSettings(Path(path).name, config, texts.get(LOCAL_SETTINGS_FILE, ""))


def read_configured_settings(site: ConfiguredSite) -> OldSettings | None:
    """Return the settings in the site's ``site_source``, which is not built for this. Raises ReleaseError."""
    if site.source is None or site.staging_of or site.app.family != WORDPRESS.name:
        return None
    if site.is_from_git:
        checkout = Checkout(site.source, CACHE_DIR)
        source = checkout.build(replace(checkout.fetch(site.reference, None), build=""))
    else:
        source = Path(site.source).expanduser()
    return read_old_settings(own_code.locate_site_folder(source, site) if site.folder else source, site.app)


def _read_from_folder(folder: Path, app: App, paths: tuple[str, ...]) -> dict[str, bytes]:
    files = {}
    try:
        if app is WORDPRESS and (content := find_lone_content(folder)):
            docroot = content.parent
        else:
            project = composer.find_project_folder(folder, app)
            docroot = project / (detect_app_in_directory(project, app) or (app, app.docroots[0]))[1]
        for path in paths:
            with suppress(FileNotFoundError):
                files[path] = (docroot / path).read_bytes()
    except OSError as error:
        raise ReleaseError(f"{error.filename} cannot be read: {error.strerror}") from error
    return files


def _read_from_archive(archive: Path, app: App, paths: tuple[str, ...]) -> dict[str, bytes]:
    root = find_application_root(archive, app)
    names = {path: normpath(join(root.top, get_docroot(root, app), path)) for path in paths}
    files = root.found.settings_files
    return {path: files[name] for path, name in names.items() if name in files}
