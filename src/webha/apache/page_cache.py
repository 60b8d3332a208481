"""The page cache's settings, and the headers that its Apache rules and PHP code must agree on."""

import re
from dataclasses import dataclass
from typing import ClassVar

from webha.apache.manifest import PHP_RUNTIME_DIR
from webha.settings.schema import Settings
from webha_node.failover import stall_probe
from webha_node.site import htaccess

MARKER_HEADER = "X-Webha-Storable"  # PHP sets it on a complete, public page; visitors never see it
# Requests with one of these headers go to PHP. Applications answer them differently, usually without a Vary header.
BYPASS_HEADERS = (
    *("Authorization", "X-WP-Nonce"),
    *("If-Match", "If-Unmodified-Since", "If-Range", "Range"),
    *("Content-Length", "Transfer-Encoding"),
    *("X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override", "X-Original-URL", "X-Rewrite-URL"),
)
# Matches the Cookie header of an anonymous visitor, who has at most analytics cookies.
ANONYMOUS_COOKIES_PATTERN = r"^( *(_ga|_ga_\w+|_gid|_gat\w*|_gcl_\w+|_fbp|_pk_[\w.]+|__utm\w)=[^;,]*(;|$))*$"
# Requests that differ in one of these headers never share a page.
KEY_HEADERS = (
    "Accept-Encoding",
    *("Forwarded", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Proto"),
)
# Matches an Apache rule that can make a page personal after PHP has called it public.
HEADER_RULE_PATTERN = r"(?im)^\s*Header\s.*\b(Vary|Cache-Control|Set-Cookie)\b"


@dataclass(frozen=True, kw_only=True)
class PageCache:
    """A site's page cache, as Apache's rules need it."""

    seconds: int  # 0 if the cache is off
    suffix: str  # distinguishes the site's cache from those of other sites
    declares_pages_public: bool
    has_header_rules: bool  # apache_rules can make a page personal
    has_own_index: bool  # apache_rules sets DirectoryIndex
    index_rule: str  # the rewrite rule for paths that index.php handles
    script_rule: str  # the rewrite rule for the application's other cached scripts

    marker: ClassVar = MARKER_HEADER
    bypass_headers: ClassVar = BYPASS_HEADERS
    key_headers: ClassVar = KEY_HEADERS
    anonymous_cookies: ClassVar = ANONYMOUS_COOKIES_PATTERN
    stall_marker: ClassVar = stall_probe.MARKER_PATH
    lock_dir: ClassVar = f"{PHP_RUNTIME_DIR}/cache-locks"


def build_page_cache(data: Settings, seconds: int, rules: str) -> PageCache:
    """Return the site's page cache. ``rules`` is the text of apache_rules."""
    return PageCache(
        seconds=seconds,
        suffix=f"-{data.site_name}",
        declares_pages_public=bool(data.page_cache_public),
        has_header_rules=re.search(HEADER_RULE_PATTERN, rules) is not None,
        has_own_index="directoryindex" in rules.lower(),
        index_rule=htaccess.build_cache_rule("^", "index.php"),
        script_rule=htaccess.build_cache_rule(htaccess.get_cached_scripts_pattern(data.site.app)),
    )
