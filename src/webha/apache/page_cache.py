"""The page cache's settings, and the names that its Apache rules and PHP code must agree on."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from webha.apache.manifest import PHP_RUNTIME_DIR
from webha.settings.schema import Settings
from webha_node.failover import stall_probe
from webha_node.site import htaccess, page_store
from webha_node.site.apps import DRUPAL, WORDPRESS
from webha_node.system.sites import add_label
from webha_node.web import apache, fpm

MARKER_HEADER = "X-Webha-Storable"  # PHP sets it on a complete, public page; visitors never see it
# Requests with one of these headers go to PHP. Applications answer them differently, usually without a Vary header.
BYPASS_HEADERS = (
    *("Authorization", "X-WP-Nonce", "Origin", "X-Requested-With", "HX-Request", "X-PJAX", "Turbo-Frame"),
    *("If-Match", "If-Unmodified-Since", "If-Range", "Range"),
    *("Content-Length", "Content-Type", "Transfer-Encoding"),
    *("X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override", "X-Original-URL", "X-Rewrite-URL"),
)
# Cookies that only scripts in the browser, or a proxy, read. A "*" stands for any text.
ANALYTICS_COOKIES = (
    *("_ga", "_ga_*", "_gid", "_gat*", "_gac_*", "_gcl_*", "__utm*", "__gads", "__gpi", "__eoi", "_fbp", "_fbc"),
    *("_pk_*", "_hj*", "_clck", "_clsk", "_uetsid", "_uetvid", "_ttp", "_tt_enable_cookie", "_pin_unauth", "_ym_*"),
    *("__hs*", "hubspotutk", "__stripe_mid", "__stripe_sid", "sbjs_*", "tk_ai", "tk_or", "tk_r3d", "tk_lr", "tk_qs"),
    *("__cf_bm", "_cfuvid", "cf_clearance", "__cflb", "AWSALB", "AWSALBCORS", "wordpress_test_cookie"),
)
# The cookies of consent banners, each with a value that means consent. A site may read them, so they are harmless only
# for the page store, which compares a page with and without them.
CONSENT_COOKIES = {
    "cookieyes-consent": "consent:yes,action:yes,necessary:yes,functional:yes,analytics:yes,advertisement:yes",
    "CookieConsent": "{necessary:true%2Cpreferences:true%2Cstatistics:true%2Cmarketing:true}",
    "OptanonConsent": "groups=C0001%3A1%2CC0002%3A1%2CC0003%3A1%2CC0004%3A1",
    "OptanonAlertBoxClosed": "2026-01-01T00:00:00.000Z",
    "cookie_notice_accepted": "true",
    "viewed_cookie_policy": "yes",
    "CookieLawInfoConsent": "eyJuZWNlc3NhcnkiOnRydWV9",
    "cookielawinfo-checkbox-*": "yes",
    "cmplz_*": "allow",
    "wp_consent_*": "allow",
    "cookie-agreed": "2",
    "cookie-agreed-*": "1.0.0",
    "klaro": "%7B%7D",
    "euconsent-v2": "1",
}
LANGUAGE_COOKIES = ("pll_language", "wp-wpml_current_language")  # the same holds for these
# The cookies of a login or a cart, which are an ordinary reason to bypass the cache.
SESSION_COOKIES = (
    *("wordpress_logged_in_*", "wordpress_sec_*", "wp-postpass_*", "comment_author_*", "SESS*", "SSESS*"),
    *("woocommerce_items_in_cart", "wp_woocommerce_session_*"),
)
_CONSENT_CATEGORIES = ("marketing", "statistics", "analytics")  # they replace the "*" in the cookies that are sent
TRACKING_PARAMETERS = (
    *("utm_*", "gclid", "gclsrc", "gad_source", "gad_campaignid", "gbraid", "wbraid", "dclid", "srsltid", "_ga", "_gl"),
    *("fbclid", "igshid", "msclkid", "ttclid", "twclid", "li_fat_id", "yclid", "epik"),
    *("mc_cid", "mc_eid", "_hsenc", "_hsmi", "mtm_*", "pk_campaign", "pk_kwd"),
)
# Requests that differ in one of these headers never share a page.
PROXY_HEADERS = ("X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Proto")
KEY_HEADERS = ("Accept-Encoding", "Forwarded", *PROXY_HEADERS)
# Matches an Apache rule that can make a page personal after PHP has called it public.
HEADER_RULE_PATTERN = r"(?im)^\s*Header\s.*\b(Vary|Cache-Control|Set-Cookie)\b"
# Matches an Apache rule that can give PHP other variables for some visitors.
VARIABLE_RULE_PATTERN = (
    r"(?im)^\s*(SetEnvIf|BrowserMatch)(?!.*(no-cache|no-gzip|gzip-only|AUTHORIZATION))|^\s*(GeoIP|MaxMind)"
    r"|[\[,]E(nv)?=(?!HTTP_AUTHORIZATION|WEBHA_|protossl|no-)"
)
_BODY_FILTER_MODULES = {"substitute", "sed", "include", "ext_filter", "proxy_html", "pagespeed"}
_DRUPAL_SETTINGS = ("settings.local.php", "settings.webha.php")  # beside settings.php


def _build_name_pattern(names: Iterable[str]) -> str:
    return "|".join(name.replace(".", "[.]").replace("*", r"[\w.-]*") for name in names)


@dataclass(frozen=True, kw_only=True)
class PageStore:
    """The store that keeps the pages of a WordPress or Drupal site for as long as they are current."""

    application: str  # the family's name
    folder: str
    socket: str  # of the pool that looks pages up
    hang_marker: Path
    shares_by_default: bool  # a page need not be marked as public
    sends_compressed: bool  # no module of Apache needs the plain text
    tracking_pattern: str  # matches one parameter with its value
    pid_files: Sequence[str]
    settings_files: Sequence[str]
    popular_file: str

    stall_marker: ClassVar = str(stall_probe.MARKER_PATH)
    subfolders: ClassVar = page_store.SUBFOLDERS
    ping_path: ClassVar = page_store.PING_PATH
    language_cookies: ClassVar = LANGUAGE_COOKIES
    variable_rule_pattern: ClassVar = VARIABLE_RULE_PATTERN
    key_headers: ClassVar = PROXY_HEADERS
    key_variables: ClassVar = tuple(f"HTTP_{name.upper().replace('-', '_')}" for name in PROXY_HEADERS)
    sample_cookies: ClassVar = "; ".join(
        dict.fromkeys(
            f"{name.replace('*', category)}={value}"
            for name, value in CONSENT_COOKIES.items()
            for category in _CONSENT_CATEGORIES
        )
    )


@dataclass(frozen=True, kw_only=True)
class PageCache:
    """A site's page cache, as Apache's rules need it."""

    seconds: int  # 0 if the cache is off
    suffix: str  # distinguishes the site's cache from those of other sites
    store: PageStore | None
    harmless_cookies: str  # matches those at the start of a Cookie header
    declares_pages_public: bool
    has_header_rules: bool  # apache_rules can make a page personal
    has_variable_rules: bool  # apache_rules can give PHP other variables for some visitors
    has_own_index: bool  # apache_rules sets DirectoryIndex
    index_rule: str  # the rewrite rule for paths that index.php handles
    script_rule: str  # the rewrite rule for the application's other cached scripts

    marker: ClassVar = MARKER_HEADER
    bypass_headers: ClassVar = BYPASS_HEADERS
    key_headers: ClassVar = KEY_HEADERS
    stall_marker: ClassVar = stall_probe.MARKER_PATH
    lock_dir: ClassVar = f"{PHP_RUNTIME_DIR}/cache-locks"
    session_cookies: ClassVar = f"(^|[;,]) *({_build_name_pattern(SESSION_COOKIES)})="

    @property
    def anonymous_cookies(self) -> str:
        """The pattern for the Cookie header of an anonymous visitor."""
        return f"{self.harmless_cookies}$"


def build_page_store(data: Settings) -> PageStore | None:
    """Return the site's page store, or None if its cache is off or its application is not known."""
    site = data.site
    if not data.page_cache_lifetime or site.app.family not in (DRUPAL.name, WORDPRESS.name):
        return None
    settings = Path(site.root, site.app.settings)
    other_settings = _DRUPAL_SETTINGS if site.app is DRUPAL else [site.app.links[link] for link in site.app.own]
    return PageStore(
        application=site.app.family,
        folder=str(add_label(page_store.FOLDER, site.name)),
        socket=add_label(fpm.LOOKUP_SOCKET, site.name),
        hang_marker=page_store.get_hang_marker(site.name),
        shares_by_default=data.page_cache_public is not False,
        sends_compressed=_BODY_FILTER_MODULES.isdisjoint(data.apache_modules),
        tracking_pattern=rf"(?:{_build_name_pattern((*TRACKING_PARAMETERS, *data.page_cache_parameters))})=[^&\s]*+",
        pid_files=(str(apache.APACHE_PID_FILE), add_label(fpm.SITE_PID_FILE, site.name)),
        settings_files=[str(settings.with_name(name)) for name in (settings.name, *other_settings)],
        popular_file=f"{site.root}/{page_store.POPULAR_FILE}",
    )


def build_page_cache(data: Settings, seconds: int, rules: str) -> PageCache:
    """Return the site's page cache. ``rules`` is the text of apache_rules."""
    store = build_page_store(data)
    compared = (*CONSENT_COOKIES, *LANGUAGE_COOKIES) if store else ()
    cookies = _build_name_pattern((*ANALYTICS_COOKIES, *compared, *data.page_cache_cookies))
    return PageCache(
        seconds=seconds,
        suffix=f"-{data.site_name}",
        store=store,
        # Apache joins several Cookie headers with a comma and a space.
        harmless_cookies=rf"^(?: *(?:{cookies})=[^;,]*+(?:,[^ ;,][^;,]*+)*+(?:;|$))*+",
        declares_pages_public=bool(data.page_cache_public),
        has_header_rules=re.search(HEADER_RULE_PATTERN, rules) is not None,
        has_variable_rules=re.search(VARIABLE_RULE_PATTERN, rules) is not None,
        has_own_index="directoryindex" in rules.lower(),
        index_rule=htaccess.build_cache_rule("^", "index.php"),
        script_rule=htaccess.build_cache_rule(htaccess.get_cached_scripts_pattern(data.site.app)),
    )
