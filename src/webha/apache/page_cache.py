"""The headers that the page cache's Apache rules and PHP code must agree on."""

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
