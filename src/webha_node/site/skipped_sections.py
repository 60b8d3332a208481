"""Turn the denials in a top-level .htaccess file's Directory and Location sections into rules that Apache applies.

Apache skips those sections in a .htaccess. New code with one is refused, so only an existing release can have it.
"""

import re
from collections.abc import Container

from webha_node.site import htaccess

_SECTION_START = re.compile(r"<(directory|location)(match| ~)? [\"']?([^\"]+?)[\"']? ?>", re.IGNORECASE)
_ABSOLUTE_PATTERN = re.compile(r"\^|/(var|srv|home|usr|opt)/")
_SECTION_END = re.compile(r"</(directory|location)", re.IGNORECASE)


def build_denials(text: str, top_names: Container[str]) -> str:
    """Return rules that forbid what the sections deny or protect by a password, unless that is the front page.

    ``top_names`` are the entries of the docroot, by which a folder is recognised in another server's path.
    """
    rules, urls = [], None
    for files, line in htaccess.iter_lines(text):
        if section := _SECTION_START.fullmatch(line):
            urls = _build_url_pattern(section, top_names)
        elif _SECTION_END.match(line):
            urls = None
        elif urls and htaccess.has_access_rules(line) and not _could_close_site(urls, files):
            rules.append(f'\n<FilesMatch "{files or "^"}">\nRedirectMatch 403 "{urls}"\n</FilesMatch>\n')
    return "".join(dict.fromkeys(rules))


def _build_url_pattern(section: re.Match[str], top_names: Container[str]) -> str:
    is_folder, is_pattern, names = section[1].lower() == "directory", bool(section[2]), section[3].split("/")
    start = next((index for index, name in enumerate(names) if name in top_names), len(names)) if is_folder else 0
    if is_pattern:
        is_absolute = is_folder and names[start:] and _ABSOLUTE_PATTERN.match(section[3])
        return "^/" + "/".join(names[start:]) if is_absolute else section[3]
    path = "".join(f"/{re.escape(name)}" for name in names[start:] if name)
    return "^" + path.replace(r"\*", "[^/]*").replace(r"\?", "[^/]") + "(/|$)"


def _could_close_site(urls: str, files: str) -> bool:
    """Return True if the patterns cover the front page, or if one is invalid, which would fail every request."""
    try:
        url_pattern, file_pattern = re.compile(urls), re.compile(files)
    except re.error:
        return True
    return any(url_pattern.search(f"/{name}") and file_pattern.search(name) for name in ("", "index.php"))
