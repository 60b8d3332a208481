"""Complete a source that has only wp-content with WordPress itself."""

import atexit
import os
import re
import shutil
from pathlib import Path
from tempfile import mkdtemp

from webha.formats.errors import ReleaseError
from webha.ground.cache_dir import CACHE_DIR, remove_old_files
from webha.settings.schema import Settings
from webha.site.source.leftovers import EXCLUDED_DIRS
from webha.site.source.wordpress_org import download_package, unpack_package
from webha_node.site.apps import WORDPRESS

VERSION_FILE = ".wordpress-version"  # in wp-content
OMITTED_FILE = ".wordpress-omitted"  # beside it: plugins and themes of WordPress's own zip file to leave out
_VERSION = re.compile(r"\d+(\.\d+){1,2}")


def find_lone_content(folder: Path) -> Path | None:
    """Return the wp-content that ``folder`` is or has, if it has no WordPress. Refuse a single theme or plugin."""
    if any((folder / name / WORDPRESS.sign).exists() for name in ("", *os.listdir(folder))):  # noqa: PTH208 (only names)
        return None
    if (folder / "wp-content").is_dir():
        return folder / "wp-content"
    for kind in ("theme", "plugin"):
        if read_extension_version(folder, kind) is not None:
            raise ReleaseError(
                f"site_source is a single {kind}, but it must have all of the site's plugins and themes: "
                f"move its files into wp-content/{kind}s/NAME"
            )
    if (folder / "plugins").is_dir() or (folder / "themes").is_dir():
        return folder
    nested = sorted(path.parent.relative_to(folder) for path in folder.rglob("wp-content"))
    if nested and not any(folder.rglob(WORDPRESS.sign)):
        raise ReleaseError(f'site_source has its wp-content in a subfolder: set site_folder = "{nested[0]}"')
    return None


def read_extension_version(folder: Path, kind: str) -> str | None:
    """Return the version in the header of the "plugin" or "theme" in ``folder``, or None if there is none."""
    header = read_extension_header(folder, kind)
    return next(iter(header.get("version", "").split()), "") if header else None


def read_extension_header(folder: Path, kind: str) -> dict[str, str]:
    """Return the header of the "plugin" or "theme" in ``folder`` with lowercase keys, or an empty dict."""
    for path in sorted(filter(Path.is_file, folder.glob("style.css" if kind == "theme" else "*.php"))):
        header = path.read_bytes()[:8192].decode(errors="replace").replace("\r", "\n")
        fields = re.findall(r"^(?:<\?php)?[ \t/*#@]*([a-z ]+):(.*)", header, re.IGNORECASE | re.MULTILINE)
        values = {name.lower(): value.partition("*/")[0].strip() for name, value in reversed(fields)}
        if f"{kind} name" in values:
            return values
    return {}


def add_wordpress(folder: Path, data: Settings, running_version: str) -> Path:
    """Return ``folder``, or a temporary copy with WordPress around it if it lacks that. Raises ReleaseError."""
    content = find_lone_content(folder)
    if content is None:
        return folder
    site = create_scratch_folder() / "site"
    if data.wordpress_archive:
        unpack_package(Path(data.wordpress_archive).expanduser(), site, data.wordpress_archive)
        version, sign = _choose_version(content, ""), site / WORDPRESS.sign
        code = sign.read_text(encoding="utf-8", errors="replace") if sign.exists() else None
        if version and code is not None and f"$wp_version = '{version}'" not in code:
            raise ReleaseError(f"{VERSION_FILE} names {version}, but wordpress_archive has another version: change one")
    else:
        _download_wordpress(site, _choose_version(content, running_version), data.wordpress_downloads)
    for bundled in site.glob("wp-content/*/*/"):
        if (content / bundled.relative_to(site / "wp-content")).exists():
            shutil.rmtree(bundled)
    for name in read_omitted_bundles(content):
        shutil.rmtree(site / "wp-content" / name, ignore_errors=True)
        (site / "wp-content" / name).unlink(missing_ok=True)
    copy_code(folder, site / "wp-content" if content == folder else site, content)
    return site


def read_omitted_bundles(content: Path) -> set[str]:
    """Return the paths in wp-content that the source does without. Raises ReleaseError."""
    path = content / OMITTED_FILE
    names = set(path.read_text(encoding="utf-8-sig", errors="replace").split()) if path.exists() else set()
    if invalid := sorted(name for name in names if not re.fullmatch(r"(plugins|themes)/\w[\w.-]*", name)):
        raise ReleaseError(f"{path} has {invalid[0]!r}: write one path such as plugins/akismet on each line")
    return names


def _choose_version(content: Path, running_version: str) -> str:
    """Return the version that the source names, or else the running one. An empty string means the newest."""
    if not (content / VERSION_FILE).exists():
        match = _VERSION.match(running_version)
        return match[0] if match else ""
    version = (content / VERSION_FILE).read_text(encoding="utf-8-sig", errors="replace").strip()
    if not _VERSION.fullmatch(version):
        raise ReleaseError(f"{content / VERSION_FILE} has no version of WordPress: write one such as 7.0.4 into it")
    return version


def _download_wordpress(site: Path, version: str, server: str) -> None:
    advice = "site_source has only wp-content, so download WordPress's zip file, and name it in wordpress_archive"
    folder = CACHE_DIR / f"wordpress-{version}" if version else site
    url = f"{server.rstrip('/')}/release/{f'wordpress-{version}' if version else 'latest'}.zip"
    if not version and server == Settings.wordpress_downloads:
        url = "https://wordpress.org/latest.zip"
    try:
        is_found = folder.exists() or download_package(url, folder)
    except ReleaseError as error:
        raise ReleaseError(f"{error}. {advice}") from error
    if not is_found:
        raise ReleaseError(f"{url} does not exist. {advice}")
    if version:
        shutil.copytree(folder, site)


def create_scratch_folder() -> Path:
    """Return a new private folder in the cache. It is removed when the run ends, or a day after a run was killed."""
    CACHE_DIR.mkdir(parents=True, exist_ok=True)
    remove_old_files(CACHE_DIR, "scratch-*", days=1)
    folder = Path(mkdtemp(prefix="scratch-", dir=CACHE_DIR))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


def copy_code(source: Path, target: Path, content: Path) -> None:
    """Copy a source without git's data, and without the uploads in its wp-content ``content``."""

    def list_skipped(folder: str, _names: list[str]) -> set[str]:
        return {*EXCLUDED_DIRS, "uploads"} if Path(folder) == content else set(EXCLUDED_DIRS)

    try:
        shutil.copytree(source, target, symlinks=True, ignore=list_skipped, dirs_exist_ok=True)
    except OSError as error:
        raise ReleaseError(f"{source} could not be copied to {target}: {str(error)[:300]}") from error
