"""Reduce text from the logs to what a report may show: no values, no secrets and no control characters."""

import re
from functools import lru_cache
from urllib.parse import unquote

BROWSER = "a browser"
MAX_KEY_LENGTH = 200
_MAX_SEGMENTS, _MAX_PARAMETERS, _MAX_QUERY_LENGTH = 3, 3, 4000
_ACTION_PARAMETERS = ("action", "wc-ajax", "wc-api")  # their values name code, not data
# A mail address, a long word with digits or mixed case, or a UUID. Names and slugs have none of these.
_SECRET_PATTERN = re.compile(
    r"[\w.+-]*@[\w.-]*|\b(?:[0-9a-f]{4,}-){2,}[0-9a-f]+"
    r"|(?<![A-Za-z0-9])(?:(?=[A-Za-z]*\d)[A-Za-z0-9]{8,}|[a-z]{24,}|[A-Z]{24,})"
)
_MIXED_CASE_PATTERN = re.compile(r"(?:[a-z][A-Z].*){2}|[A-Z]{2}.*[a-z]")
_CRAWLER_PATTERN = re.compile(r"(?i)[\w.-]*(?:bot|crawl|spider|scrap|slurp|external|headless)[\w.-]*")
_SQL_TEXT_PATTERN = re.compile(
    r"""(?s)'(?:[^'\\]|\\.?)*+(?:'|$)|"(?:[^"\\]|\\.?)*+(?:"|$)|/\*.*?(?:\*/|$)|(?:#|-- )[^\n]*"""
)
_SQL_NUMBER_PATTERN = re.compile(r"(?i)(?<![\w`])(?:0x[0-9a-f]+|\d[\d.]*(?:e[+-]?\d+)?)")
_QUOTED_TABLE_PATTERN = re.compile(r"""(?i)^[^']*?\b(?:FROM|INTO|UPDATE|TABLE)[\s(]+"|^\s*SELECT\s+"\w+"\.""")
# In a message: quoted text, a URL, the details of an SQL error, and a long number.
_MESSAGE_VALUE_PATTERN = re.compile(r"""(?<!\w)(?:'[^']*'?|"[^"]*"?)|(?<=://)\S+|(?<=SQLSTATE\[.{5}\]).*|\b\d{4,}\b""")


def make_printable(text: str) -> str:
    """Shorten a text, and replace its control characters by their escape sequences."""
    text = text if len(text) <= MAX_KEY_LENGTH else f"{text[: MAX_KEY_LENGTH - 3]}..."
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def _is_plain_word(text: str) -> bool:
    return not (text.isdigit() or _SECRET_PATTERN.search(text) or _MIXED_CASE_PATTERN.search(text))


@lru_cache(maxsize=4096)
def redact_url(target: str) -> str:
    """Return the beginning of the path, up to the first part that may be a secret, and the parameters' names."""
    path, _, query = re.sub(r"^\w+://[^/]*", "", target)[: 4 * MAX_KEY_LENGTH].partition("?")
    segments = unquote(path).removeprefix("/").split("/")
    for index, segment in enumerate(segments):
        if segment and (index >= _MAX_SEGMENTS or not _is_plain_word(segment) or re.search("[=;?]", segment)):
            segments[index:] = ["*"]
            break
    parameters = set()
    for name, has_value, value in (unquote(pair).partition("=") for pair in query.split("&")):
        if has_value and re.fullmatch(r"[\w\[\].-]{1,30}", name) and _is_plain_word(name):
            is_shown = name in _ACTION_PARAMETERS and re.fullmatch(r"[a-z_-]{1,50}", value)
            parameters.add(f"{name}={value if is_shown else '*'}")
    shown = "&".join(sorted(parameters, key=lambda text: (text.endswith("*"), text))[:_MAX_PARAMETERS])
    return make_printable("/" + "/".join(segments) + (f"?{shown}" if shown else ""))


@lru_cache(maxsize=1024)
def name_agent(user_agent: str) -> str:
    """Return the word in a User-Agent header that names a crawler or a program."""
    without_links = re.sub(r"\S*(?:://|@)\S*", "", user_agent[: 2 * MAX_KEY_LENGTH])
    if crawler := _CRAWLER_PATTERN.search(without_links) or re.search(
        r"(?<=compatible; )(?!MSIE)[\w.-]+", without_links
    ):
        return crawler[0][:40]
    return BROWSER if user_agent.startswith("Mozilla/") else make_printable(re.split("[/ ]", user_agent)[0][:40])


def is_crawler(agent: str) -> bool:
    return "headless" not in agent.lower() and _CRAWLER_PATTERN.search(agent) is not None


def redact_query(sql: str) -> str:
    """Return a statement without its values and comments. Drupal writes names, not values, in double quotes."""
    sql = sql[:_MAX_QUERY_LENGTH]
    has_quoted_names = _QUOTED_TABLE_PATTERN.search(sql) is not None

    def replace_text(match: re.Match[str]) -> str:
        if has_quoted_names and re.fullmatch(r'"\w+"', match[0]):
            return match[0][1:-1]
        return "?" if match[0][0] in "'\"" else " "

    text = " ".join(_SQL_NUMBER_PATTERN.sub("?", _SQL_TEXT_PATTERN.sub(replace_text, sql)).split())
    text = re.sub(r"\(\?\)(?: ?, ?\(\?\))+", "(?)", re.sub(r"\?(?: ?,? ?-?\?)+", "?", text))
    # What is searched says more than which columns are fetched.
    return make_printable(re.sub(r"(?i)^(SELECT) .{40,}? (FROM) ", r"\1 ... \2 ", text).rstrip(";"))


def redact_message(message: str) -> str:
    """Return the first line of an error message without the values that it may quote."""
    text = message.partition("\n")[0][: 4 * MAX_KEY_LENGTH]
    text = re.sub(r'(Class|Interface|Trait|constant) "([\w\\:]+)"', r"\1 \2", text)
    without_folders = re.sub(r"(?<![\w.])(?:/[\w.@-]+){2,}/", "", _MESSAGE_VALUE_PATTERN.sub("?", text))
    return make_printable(redact_name(without_folders))


def redact_name(name: str) -> str:
    """Replace the tokens and checksums in a text, such as those in a cookie's name."""
    return _SECRET_PATTERN.sub("*", name)
