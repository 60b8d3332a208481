"""Check a site's code, dump and uploads on the control machine, with the readers of a deploy and an import."""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from webha.formats import normalized_tar
from webha.formats.errors import ReleaseError
from webha.formats.site_locator import SiteParts, format_names, locate_site_parts, require_single_candidate
from webha.formats.unsupported_sites import OLD_DRUPAL_SIGN, has_only_wp_content
from webha.ground.cache_dir import CACHE_DIR
from webha.ground.php_versions import PHP_VERSIONS
from webha.settings.schema import Settings
from webha.site.source import guards, leftovers, own_code
from webha.site.source.archive import find_application_root, find_upload_links, read_archive_version
from webha.site.source.git import Checkout
from webha.site.source.old_settings import read_old_settings
from webha.site.source.php_check import require_compatible_php
from webha.site.source.wp_content import find_lone_content
from webha.site.transfer.dump_tables import describe_table_problem
from webha.site.transfer.dumps import prepare_dump
from webha.site.transfer.inputs import expand_path
from webha.site.transfer.uploads import describe_filename_problems, has_signs_of_uploads, read_uploads_archive
from webha_node.site.apps import DRUPAL, PHP, WORDPRESS, App
from webha_node.site.transfer.table_prefix import find_prefixes

_COPIES, _SYSTEM_GB = 3, 6  # docs/large-sites.md, How much disk
_TABLE_BYTES_PER_DUMP_BYTE = 2  # a guess that allows for indexes


class InputCheck:
    """The findings about the inputs. A refusal of one input does not stop the check of the others."""

    def __init__(self, data: Settings, *, is_app_given: bool) -> None:
        self._data = data
        self._app: App | None = data.site.app if is_app_given else None
        self._data_bytes = 0
        self.found: list[str] = []
        self.needs: list[str] = []
        self.notes: list[str] = []
        self.refusals: list[str] = []

    def check_inputs(self, dump: Path | None, files: Path | None, private: Path | None) -> None:
        """Check the code in ``site_source``, and these paths. Without one, that part is looked for beside the code."""
        source, parts = Path(), SiteParts((), (), (), (), None)
        if self._data.site.source:
            with self._record_refusal():
                source = self._fetch_source()
                parts = locate_site_parts(normalized_tar.read_archive_contents(source).iter_names())
                self._check_code(source, parts)
        with self._record_refusal():
            if dump is None and source.is_dir() and parts.dumps:
                require_single_candidate(source, parts.dumps, "dumps", "name the site's own with --database")
                dump = source / parts.dumps[0]
            self._check_dump(dump or (source if parts.dumps else None))
        with self._record_refusal():
            self._check_uploads(files or (source if parts.uploads else None), "uploads")
        if private or (parts.private and self._app is DRUPAL):
            with self._record_refusal():
                if self._app not in (None, DRUPAL):
                    raise ReleaseError("only Drupal has private files: leave out --private")
                self._check_uploads(private or source, "private files")
        if self._data_bytes and not self.refusals:
            gigabytes = math.ceil(_COPIES * self._data_bytes / 1e9) + _SYSTEM_GB
            self.needs.append(f"about {gigabytes} GB of disk on each node, and more as the site grows")

    @contextmanager
    def _record_refusal(self) -> Iterator[None]:
        try:
            yield
        except (ReleaseError, OSError) as error:
            self.refusals += [str(error)] * (str(error) not in self.refusals)

    def _fetch_source(self) -> Path:
        site = self._data.site
        source = expand_path(site.source)
        if site.is_from_git:
            checkout = Checkout(site.source or "", CACHE_DIR)
            source = checkout.build(own_code.fetch_origin(checkout, self._data))
        return own_code.locate_site_folder(source, site) if site.folder else source

    def _check_code(self, source: Path, parts: SiteParts) -> None:
        apps = [site.app for site in sorted(parts.sites, key=lambda site: site.root.count("/") + bool(site.root))]
        if self._app is None and source.is_dir() and set(apps) <= {PHP} and find_lone_content(source):
            apps = [WORDPRESS]
        names = normalized_tar.read_archive_contents(source).names
        if set(apps) <= {PHP} and has_only_wp_content(names):
            apps = [WORDPRESS]
        if any(name.endswith(OLD_DRUPAL_SIGN) for name in names):
            apps = [DRUPAL if app is PHP else app for app in apps]
        app = self._app = self._app or next(iter(apps), DRUPAL)
        self.notes += filter(None, [own_code.describe_unused_input(self._data.site)])
        if source.is_dir():
            defaults = Settings({"app": app.name, "wordpress_archive": self._data.wordpress_archive})
            source = Path(own_code.pack_site(source, defaults, "").archive)
        code = find_application_root(source, app)
        self.needs.append(f'the setting app = "{app.name}"')
        size, version = normalized_tar.compute_unpacked_size(code), read_archive_version(source, app)
        self._data_bytes += size
        self.found.append(f"{' '.join(filter(None, (app.title, version)))}, {_format_size(size)} of code")
        self.notes += leftovers.describe_leftovers(code, app)
        self.notes += [f"{link} is a link, so the uploads are elsewhere" for link in find_upload_links(code, app)]
        if settings := read_old_settings(source, app):
            if settings.config.salts:
                self.found.append(f"salts in {settings.file_name}, which an import keeps")
            self.notes += settings.describe_losses()
            self.needs += ["a wp-config.local.php with the old settings that still apply"] * settings.needs_decision
        elif app is WORDPRESS:
            self.notes.append(
                "wp-config.php is missing or a broken link, so the cluster uses its own salts, and everybody is "
                "logged out. To avoid that, put a copy of the file beside wp-settings.php"
            )
        self._check_php(source, app)
        guards.require_safe_code(code, self._data.php_settings)

    def _check_php(self, archive: Path, app: App) -> None:
        if chosen := self._data.php_version:
            require_compatible_php(archive, app, max(PHP_VERSIONS), chosen)
            self.needs.append(f"PHP {chosen} (php_version)")
            return
        suitable: list[str] = []
        for debian, php in sorted(PHP_VERSIONS.items(), reverse=True):
            try:
                require_compatible_php(archive, app, debian)
            except ReleaseError:
                if not suitable:
                    raise
            else:
                suitable.append(f"PHP {php} on Debian {debian}")
        self.needs.append(" or ".join(suitable))

    def _check_dump(self, path: Path | None) -> None:
        if path is None:
            self.notes.append("no dump was checked: name one with --database")
            return
        dump = prepare_dump(expand_path(path), CACHE_DIR)
        prefixes = find_prefixes(dump.tables)
        if problem := describe_table_problem(dump.tables, self._app or (WORDPRESS if prefixes else DRUPAL)):
            raise ReleaseError(f"{path} {problem}")
        self._data_bytes += _TABLE_BYTES_PER_DUMP_BYTE * dump.unpacked
        kind = f"tables with the prefix {prefixes[0]}" if len(prefixes) == 1 else "tables"
        self.found.append(f"a dump with {len(dump.tables)} {kind}, {_format_size(dump.unpacked)} of SQL")
        if len(prefixes) > 1:
            self.notes.append(
                f"the dump has several sites ({', '.join(prefixes)}): set $table_prefix in wp-config.local.php"
            )

    def _check_uploads(self, path: Path | None, title: str) -> None:
        if path is None:
            self.notes.append("no uploads were checked: name them with --files")
            return
        uploads = read_uploads_archive(expand_path(path), private=title != "uploads")
        if not uploads.file_count:
            raise ReleaseError(f"{path} has no files: name the folder that has the {title}")
        if title == "uploads" and self._app is not PHP and not has_signs_of_uploads(uploads.held):
            top_level_names = sorted(uploads.held.top_level_names)
            self.notes.append(
                f"{path} does not look like the site's uploads (its top has {format_names(top_level_names)}), and an "
                "import would publish all of it: check that it is wp-content/uploads or sites/default/files"
            )
        self._data_bytes += uploads.unpacked_bytes
        self.found.append(f"{_format_size(uploads.unpacked_bytes)} of {title}, file count {uploads.file_count}")
        self.notes += describe_filename_problems(uploads.held)


def _format_size(size: int) -> str:
    return f"{math.ceil(size / 1e6):,} MB"
