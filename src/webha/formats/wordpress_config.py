"""Read the constants in a wp-config.php, or in Bedrock's .env, without running any PHP."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from hashlib import md5
from io import StringIO

from dotenv.parser import parse_stream

SALT_NAMES = tuple(
    f"{scheme}_{kind}" for scheme in ("AUTH", "SECURE_AUTH", "LOGGED_IN", "NONCE") for kind in ("KEY", "SALT")
)
# The cluster sets these itself (templates/wordpress/wp-config.php.j2), or they have no effect on it.
_MANAGED_NAME = re.compile(
    r"DB_\w+|ABSPATH|WP_HOME|WP_SITEURL|COOKIEHASH|DISALLOW_FILE_(MODS|EDIT)|AUTOMATIC_UPDATER_DISABLED"
    r"|WP_AUTO_UPDATE_CORE|DISABLE_WP_CRON|FS_METHOD|FTP_\w+"
    r"|WP_DEBUG\w*|SCRIPT_DEBUG|SAVEQUERIES|WP_CACHE|WPLANG|FS_CHMOD_\w+"
)
_MULTISITE_NAME = re.compile(r"(WP_ALLOW_)?MULTISITE|SUBDOMAIN_INSTALL|\w+_CURRENT_SITE|SUNRISE")
_LAYOUT_NAME = re.compile(r"UPLOADS|(WP_CONTENT|WP_PLUGIN|WPMU_PLUGIN)_(DIR|URL)")
_TOKEN = re.compile(
    r"""(?P<skipped>\s+|/\*.*?\*/|(?://|\#)(?:(?!\?>)[^\r\n])*|\?>.*?(?:<\?(?i:php)?|\Z))
    |<<<[ \t]*['"]?(?P<label>\w+).*?\n[ \t]*(?P=label)\b
    |'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|\$?\w+|.""",
    re.DOTALL | re.VERBOSE,
)
_INTERPOLATION = re.compile(r"\\|\$[A-Za-z_{\x80-\U0010ffff]|\{\$")  # in double quotes


@dataclass(frozen=True)
class WordpressConfig:
    """The constants that a file defines, and the files that it loads.

    A constant's value is None unless it is one plain string, and the same in each definition.
    """

    constants: dict[str, str | None] = field(repr=False)
    includes: tuple[str, ...] = ()

    @property
    def salts(self) -> dict[str, str]:
        """The constants on which cookies, encrypted values and the stored texts depend."""
        values = {name: self.constants.get(name) for name in (*SALT_NAMES, "COOKIEHASH")}
        if not (self.constants.get("DB_CHARSET") or "utf8").lower().startswith("utf8"):
            values |= {name: self.constants.get(name) for name in ("DB_CHARSET", "DB_COLLATE")}
        if values["COOKIEHASH"] is None and (url := self.constants.get("WP_SITEURL")):
            # wp_cookie_constants in default-constants.php
            values["COOKIEHASH"] = md5(url.rstrip("/").encode(errors="replace"), usedforsecurity=False).hexdigest()
        return {name: value for name, value in values.items() if value is not None}

    @property
    def own_names(self) -> list[str]:
        """The constants that the cluster neither keeps nor sets, and that the owner may copy."""
        patterns = (_MANAGED_NAME, _MULTISITE_NAME, _LAYOUT_NAME)
        return [
            name
            for name in self.constants
            if name not in SALT_NAMES and not any(pattern.fullmatch(name) for pattern in patterns)
        ]

    @property
    def layout_names(self) -> list[str]:
        """The constants that move the uploads or the plugins to other folders."""
        return list(filter(_LAYOUT_NAME.fullmatch, self.constants))


def parse_config(code: str) -> WordpressConfig:
    tokens = [match[0] for match in _TOKEN.finditer(f"?>{code}") if not match["skipped"]]
    constants: dict[str, str | None] = {}
    for name, value in _find_definitions(tokens):
        constants[name] = value if constants.get(name, value) == value else None
    return WordpressConfig(constants, tuple(name for name in _find_includes(tokens) if name != "wp-settings.php"))


def parse_env(text: str) -> WordpressConfig:
    """Return the salts in Bedrock's .env. The file itself is deployed, so its other values are not lost."""
    # phpdotenv expands ${NAME}, except in single quotes. It does so with the old server's variables.
    values = {
        line.key: line.value
        for line in parse_stream(StringIO(text.removeprefix("\ufeff")))
        if line.value and ("${" not in line.value or f"'{line.value}'" in line.original.string)
    }
    return WordpressConfig({name: values.get(name) for name in SALT_NAMES})


def _find_definitions(tokens: list[str]) -> Iterator[tuple[str, str | None]]:
    for index, token in enumerate(tokens):
        following = [*tokens[index + 1 : index + 6], *[""] * 5]
        if token.lower() == "define" and following[0] == "(" and (name := _parse_string(following[1])):
            if re.fullmatch(r"\w+", name):
                yield name, _parse_string(following[3]) if following[4] in (")", ",") else None
        elif token.lower() == "const" and following[1] == "=":
            yield following[0], _parse_string(following[2]) if following[3] == ";" else None


def _find_includes(tokens: list[str]) -> Iterator[str]:
    """Yield the last part of each loaded file's name."""
    for index, token in enumerate(tokens):
        if re.fullmatch(r"(?i)(require|include)(_once)?", token):
            statement = tokens[index : [*tokens, ";"].index(";", index)]
            names = re.findall(r"[\w.-]+\.(?:php|inc)\b", " ".join(statement))
            yield names[-1] if names else "another file"


def _parse_string(token: str) -> str | None:
    """Return the value of a string literal, or None if the token is anything else or has variables."""
    if re.fullmatch(r"'.*'", token, re.DOTALL):
        return re.sub(r"\\([\\'])", r"\1", token[1:-1])
    return token[1:-1] if re.fullmatch(r'".*"', token, re.DOTALL) and not _INTERPOLATION.search(token) else None
