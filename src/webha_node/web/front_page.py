"""Request the site's front page from one node, whatever DNS says."""

import html
import http.client
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import CompletedProcess
from urllib.parse import unquote

from webha_node.system.commands import run
from webha_node.web.apache import CACHE_BYPASS_COOKIE

PORTS = {"http": 80, "https": 443}
REQUEST_TIMEOUT_SECONDS = 30  # for the first page with empty caches
MAX_REDIRECTS = 5
LOGIN_FILE = "login.curlrc"  # in a staging site's configuration directory
_CURL_CONNECTION_REFUSED = 7
_FATAL_ERROR_PATTERN = re.compile(r"<!--webha-fatal:([\w%.~-]*)-->")  # from templates/apache/prepend.php.j2
_LINK_PATTERN = re.compile(r"""<a\s[^<>]*?href=["']([^"'#\s]+)""", re.IGNORECASE)
# No file, and no query that could be an action. The parameters are those of WordPress's plain permalinks.
_PAGE_PATH_PATTERN = re.compile(
    r"(?!.*log-?out)/(?!/)[\w%/~-]*(\?(p|page_id|cat|post_type|product|product_cat)=[\w-]+)?"
)


@dataclass(frozen=True)
class Page:
    """A response with the beginning of its body. If nothing answered, ``status`` is 0 and ``text`` says why."""

    status: int
    text: str = ""
    state: str = ""  # why a 503 was sent, as prepend.php or Apache has labelled it
    is_aborted: bool = field(default=False, compare=False)  # the status is good, but the page is blank or has no end
    fatal_error: str = field(default="", compare=False)  # PHP's message, which only an update's check gets
    links: Sequence[str] = field(default=(), compare=False)  # the paths of the site's pages that it links to
    omits_end_tags: bool = field(default=False, compare=False)  # as a minifier leaves it

    @property
    def is_served(self) -> bool:
        """True if the status is below 500."""
        return 0 < self.status < http.client.INTERNAL_SERVER_ERROR


def fetch_front_page(
    hosts: Sequence[str],
    address: str = "127.0.0.1",
    login: Path | None = None,
    path: str = "",
    *,
    is_closed: bool = False,
) -> Page:
    """Request the front page of the first of the site's ``hosts`` from the node at ``address``.

    A redirect proves little, because it is sent before the page is rendered, so those among ``hosts`` are followed on
    the same node. If only a proxy offers HTTPS, the request is sent as that proxy would send it. A redirect that leads
    elsewhere or in a circle is returned. ``login`` is a configuration file of curl with a user and a password.

    With ``path``, request that page for an update's check. With ``is_closed``, it skips the maintenance page.
    """
    site_url = re.compile(rf"https?://({'|'.join(map(re.escape, hosts))})(:80|:443)?([/?]|$)", re.IGNORECASE)
    page, url = Page(0), f"http://{hosts[0]}{path or '/'}"
    options = ["--config", str(login)] if login else []
    if path:
        options += ["-H", f"X-Webha-Update-Check: {'closed' if is_closed else 'open'}"]
    for _attempt in range(MAX_REDIRECTS + 1):
        scheme, _, rest = url.partition(":")
        headers = ("-H", "X-Forwarded-Proto: https") if scheme.lower() == "https" else ()
        result = _run_curl(url, address, *options, *headers)
        if headers and result.returncode == _CURL_CONNECTION_REFUSED:
            result = _run_curl(f"http:{rest}", address, *options, *headers)
        if result.returncode:
            return Page(0, result.stderr.strip())
        body, _, last_line = result.stdout.rpartition("\n")
        status, url, state = last_line.split("\t", 2)
        page = _parse_page(int(status), body, state, site_url)
        if not site_url.match(url):
            break
    return page


def _parse_page(status: int, body: str, state: str, site_url: re.Pattern[str]) -> Page:
    text, fatal_error = body.lower(), _FATAL_ERROR_PATTERN.search(body)
    is_aborted = 'class="wp-die-message"' in text or not text.strip() or ("<html" in text and "</html>" not in text)
    targets = (site_url.sub(r"\3", html.unescape(link), count=1) for link in _LINK_PATTERN.findall(body))
    return Page(
        status,
        body[:300].strip(),
        state,
        is_aborted and status == http.client.OK,
        ascii(unquote(fatal_error[1])[:300])[1:-1] if fatal_error else "",
        list(filter(_PAGE_PATH_PATTERN.fullmatch, targets)),
        "<body" in text and "</head>" not in text,
    )


def _run_curl(url: str, address: str, *options: str) -> CompletedProcess[str]:
    return run(
        *("curl", "-q", "--noproxy", "*", "-sSkg", "-m", str(REQUEST_TIMEOUT_SECONDS), "-b", CACHE_BYPASS_COOKIE),
        *("--max-filesize", "100M", "--connect-to", f"::{address}:{PORTS[url.partition(':')[0].lower()]}"),
        *("-w", "\n%{http_code}\t%{redirect_url}\t%header{x-webha-state}", *options, url),
        seconds=REQUEST_TIMEOUT_SECONDS + 5,
    )
