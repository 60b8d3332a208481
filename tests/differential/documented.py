"""The deliberate differences. Each is named like the row of docs/single-server.md that explains it."""

import re
from dataclasses import dataclass

from tests.differential.comparison import Difference


@dataclass(frozen=True)
class Rule:
    """Regular expressions that must all match: the aspect and both values in full, the request anywhere."""

    aspect: str
    cluster: str = ".*"
    reference: str = ".*"
    request: str = ""

    def matches(self, difference: Difference) -> bool:
        values = (difference.aspect, difference.cluster, difference.reference)
        pairs = zip((self.aspect, self.cluster, self.reference), values, strict=True)
        is_same_kind = all(re.fullmatch(pattern, value, re.DOTALL) for pattern, value in pairs)
        return is_same_kind and re.search(self.request, f"{difference.role} {difference.request}") is not None


_PROTECTED_FILES = (
    r"/\.(env|hidden)$|/(readme\.html|wp-config\.php|wp-content/|wp-includes/(version\.php)?|wp-admin/install\.php)$"
    r"|/(install\.php|core/CHANGELOG\.txt)$"
)
RULES: dict[str, tuple[Rule, ...]] = {
    "Added headers": (Rule("referrer-policy|x-content-type-options|retry-after", reference=""),),
    "Software names": (
        Rule("x-generator", cluster=""),
        Rule("body", "", r"<hr>\n<address>…</address>"),
        Rule("body", "", r"((<meta name=.generator.|<generator>|<!-- generator)[^\n]*\n?)+"),
    ),
    # tests/unit/apache/test_compressed_roots.py checks the content.
    "Brotli": (Rule("content-encoding|body", request=r"\.(css|m?js)\S* \[Accept-Encoding: br\]"),),
    "Browser caching": (
        Rule("cache-control", r"no-cache|max-age=\d+", "|max-age=31536000"),
        Rule("expires", "", "present", r"\.(txt|js)\b|\{styles\}"),
    ),
    "Cached pages": (
        Rule("cache-control", "max-age=1", request="^visitor GET"),
        Rule("etag", "present", "", "^visitor GET"),
        Rule("expires", "", "present", "^visitor GET"),
        Rule("vary", "Cookie", "", "^visitor GET"),
    ),
    "Other anonymous pages": (
        Rule("cache-control", ".*private.*", request="^visitor GET"),
        Rule("status", "200", "304", r"^visitor GET .*\[If-(None-Match|Modified-Since)"),
        Rule("body", "", '"HTTP_IF_(NONE_MATCH|MODIFIED_SINCE)".*', "^visitor GET"),
    ),
    "A page's first 503": (Rule("status", "307", "503", "^visitor GET"),),
    "Reserved path": (Rule("status", "404", request="/webha-cache/"),),
    "Analytics cookies": (Rule("body|cache-control", request=r"\[Cookie: _ga"),),
    "Denied files": (Rule("status", "403", request=_PROTECTED_FILES),),
    "Drupal's .htaccess": (Rule("status", "200", "403", r"\.php/a\.php$"),),
    "Folder listings": (Rule("status", "40[34]", "200|404", "/(uploads|files)/$"),),
    "Error pages": (Rule("(?!status).*", request=r"/(a%2Fb|%00|favicon\.ico)$"),),
    "Ranges of PHP output": (Rule("status", "200", "206|416", r"(\.php|/)\S* \[Range"),),
    "Long headers": (Rule("x-own", request="case=long-header"),),
    "Rules in writable folders": (Rule("cache-control|vary|x-litespeed-cache-control", request=r"\{image\}"),),
    "Read-only code": (Rule("body", reference=".*(update-core.php|version-control).*", request="^editor GET"),),
}


def find_explanation(difference: Difference) -> str | None:
    """Return the name of the row that explains a difference, or None."""
    return next((name for name, rules in RULES.items() if any(rule.matches(difference) for rule in rules)), None)
