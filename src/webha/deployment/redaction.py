"""Remove the secrets from a setting's value, so that it can be shown and recorded."""

import re
from typing import Any

from webha.settings.declaration import Trait
from webha.settings.tables import has_trait

HIDDEN = "[hidden]"
_SECRET_NAME = r"[\w.-]*(?:pass|pwd|secret|token|key|auth(?!\.|oritative)|licen[cs]e|community|credential|dsn)[\w.-]*"
_SHELL_WORD = r"""(?!"?\$)(?:"[^"]*"|'[^']*'|[^\s"';&|])+"""  # but not a variable
_URL = re.compile(r"""\b([a-z][a-z0-9+]*)://([^/\s"']*@)?([^/?#\s"']*)([^?#\s"']*)([?#][^\s"']*)?""", re.IGNORECASE)
# A long run of letters and digits, or a UUID.
_TOKEN = re.compile(r"(?=[a-z]*\d)[a-z0-9]{20,}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_NAMED_SECRET = re.compile(
    rf"""((?<![\w.-])(?:{_SECRET_NAME}=|--{_SECRET_NAME} +(?!-)|(?:-u|--user) +(?=\S+:))){_SHELL_WORD}"""
    rf"""|((?<![\w.-]){_SECRET_NAME}: +)[^"']+""",
    re.IGNORECASE,
)


def hide_secrets(key: str, value: Any) -> Any:
    """Return the value of the setting ``key`` with ``HIDDEN`` in place of each part that may be a secret."""
    if isinstance(value, list):
        return [hide_secrets(key, item) for item in value]
    if isinstance(value, dict):
        return {name: _hide_entry(key, name, item) for name, item in value.items()}
    if not isinstance(value, str) or key == "backup_target":  # its validator allows no password
        return value
    if not has_trait(key, Trait.COMMAND) and re.fullmatch(r"https?://\S+", value, re.IGNORECASE):
        # Nothing follows this URL, so a quote or a slash may be part of its password.
        value = re.sub(r"(?<=://)(?:[^/]*|[^/]*:(?!\d+/).*)@", f"{HIDDEN}@", value, count=1)
        value = re.sub(r"([?#]).*", rf"\1{HIDDEN}", value)
    if has_trait(key, Trait.WEBHOOK) and (url := _URL.match(value)):
        return f"{url[1]}://{_TOKEN.sub(HIDDEN, url[3])}/{HIDDEN}"
    text = _URL.sub(_hide_in_url, value)
    if has_trait(key, Trait.COMMAND):
        text = _NAMED_SECRET.sub(lambda match: f"{match[1] or match[2]}{HIDDEN}", text)
        text = _TOKEN.sub(HIDDEN, text)
    return text


def has_hidden_part(value: Any) -> bool:
    return HIDDEN in repr(value)


def _hide_entry(key: str, name: str, value: Any) -> Any:
    if has_trait(key, Trait.FREE_FORM) and isinstance(value, str) and re.fullmatch(_SECRET_NAME, name, re.IGNORECASE):
        return HIDDEN
    return hide_secrets(key, value)


def _hide_in_url(url: re.Match[str]) -> str:
    scheme, login, server, path, query = url.groups("")
    is_ssh_account = scheme.lower() in ("ssh", "sftp") and ":" not in login
    if login and not is_ssh_account:  # over HTTP, the user name is often an access token
        login = f"{HIDDEN}@"
    if query:
        query = f"{query[0]}{HIDDEN}"
    return f"{scheme}://{login}{server}{_TOKEN.sub(HIDDEN, path)}{query}"
