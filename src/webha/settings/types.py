"""Annotated types for the settings, each pairing a Python type with its validator."""

import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from datetime import date
from ipaddress import IPv6Address, ip_network
from itertools import accumulate
from math import isfinite
from pathlib import PurePath
from typing import Annotated, Any
from unicodedata import normalize

from webha.ground.ports import parse_allow_rule
from webha.settings.validators import (
    FORBIDDEN_CHARACTERS,
    Validator,
    accept_choices,
    accept_either,
    accept_list,
    accept_mapping,
    accept_number,
    accept_text,
    add_normalizer,
    allow_none,
    get_type_validator,
)
from webha_node.site.apps import APPS
from webha_node.site.writable import KINDS

SFTP_URL_PATTERN = (
    r"sftp://[A-Za-z0-9._-]+@(?!-)[A-Za-z0-9.-]+(:[1-9]\d{0,4})?//[^\x00-\x20\x7f'\"\\]*[^\x00-\x20\x7f'\"\\/]"
)
S3_URL_PATTERN = r"s3:https?://(?!-)[A-Za-z0-9.-]+(:[1-9]\d{0,4})?/[a-z0-9][a-z0-9.-]+(/[A-Za-z0-9._-]+)*"
REST_URL_PATTERN = r"rest:https://[A-Za-z0-9._-]+@(?!-)[A-Za-z0-9.-]+(:[1-9]\d{0,4})?(/[A-Za-z0-9._-]+)*"
_TIME_OF_DAY_PATTERN = r"([01]\d|2[0-3]):[0-5]\d"
_HOST_NAME_PATTERN = r"(?!-)[A-Za-z0-9-]{1,63}(\.(?!-)[A-Za-z0-9-]{1,63})*"
_SSH_KEY_TYPE_PATTERN = r"(ssh|ecdsa|sk)-[a-z0-9@.-]+"
_OCTET_PATTERN = r"(25[0-5]|2[0-4]\d|1?\d?\d)"
_BROWSER_WORDS = (
    "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/ Mobile Safari/537.36 "
    "Firefox/ Edg/ Version/ Macintosh; Intel Mac OS X iPhone Linux; Android"
)


def _strip_trailing_slash(path: str) -> str:
    """Return a path without the trailing slash that shell completion adds to a directory."""
    return path.rstrip("/") or path


def _encode_idna_host_name(name: str) -> str:
    """Return a host name in the ASCII form that DNS uses.

    A name that Python's older rules (IDNA 2003) would alter is returned unchanged, and then fails validation.
    """
    try:
        encoded = name.encode("idna").decode()
        return encoded if name.isascii() or encoded.encode().decode("idna") == normalize("NFC", name).lower() else name
    except UnicodeError:
        return name


def _normalize_ssh_host_key(text: str) -> str:
    """Return only the type and the key of an SSH public key.

    Accepts the output of ssh-keyscan, which starts with the host, and a .pub file, which ends with a comment.
    """
    lines = [line.split() for line in text.splitlines() if line.strip() and not line.startswith("#")]
    if len(lines) != 1:
        return text
    index = next((index for index, word in enumerate(lines[0][:2]) if re.fullmatch(_SSH_KEY_TYPE_PATTERN, word)), 0)
    return " ".join(lines[0][index : index + 2])


def _make_parse_predicate(parse: Callable[[str], object]) -> Callable[[Any], bool]:
    """Return a predicate that is true for ASCII strings that ``parse`` accepts without a ValueError."""

    def can_parse(value: Any) -> bool:
        try:
            parse(value)
        except ValueError:
            return False
        return True

    return lambda value: isinstance(value, str) and value.isascii() and can_parse(value)


def _is_command_line(value: Any) -> bool:
    try:
        return accept_text().fits(value) and bool(shlex.split(value))
    except ValueError:
        return False


def _validate_network(address: str) -> None:
    if "%" in address:  # an interface suffix, which Python accepts but nft does not
        raise ValueError(address)
    ip_network(address, strict=False)


def _validate_client(text: str) -> None:
    if re.match(r"\d+\.\d|[0-9A-Fa-f]*:", text):
        _validate_network(text)
    elif not re.fullmatch(r"[A-Za-z0-9][\w .:/+()-]{2,99}", text) or text.strip().lower() in _BROWSER_WORDS.lower():
        raise ValueError(text)


def _normalize_ipv6_address(address: str) -> str:
    """Return an IPv6 address in the short form that ip(8) prints, or any other text unchanged."""
    try:
        return str(IPv6Address(address))
    except ValueError:
        return address


def _is_valid_host_pattern(value: Any) -> bool:
    """Return True if ``value`` is a regular expression that Drupal can use with braces as delimiters."""
    if not accept_text().fits(value):
        return False
    try:
        re.compile(value)
    except re.error, OverflowError, RecursionError:
        return False
    depths = list(accumulate({"{": 1, "}": -1}.get(character, 0) for character in re.sub(r"\\.", "", value)))
    return not depths or (min(depths) >= 0 and depths[-1] == 0)


def _is_valid_release_table(value: Any) -> bool:
    return (
        isinstance(value, Mapping)
        and {"12", "13"} <= set(value)
        and all(
            isinstance(entry, (list, tuple))
            and len(entry) in (2, 3)
            and all(map(accept_text().fits, entry))
            and all(map(_make_parse_predicate(date.fromisoformat), entry[2:]))
            for entry in value.values()
        )
    )


def _is_valid_fence_device(entry: tuple[Any, Any]) -> bool:
    node, device = entry
    return (
        accept_text().fits(node)
        and accept_mapping(accept_text()).fits(device)
        and accept_text(r"fence_[a-z0-9_]+").fits(device.get("agent"))
    )


def _is_valid_writable_folder(entry: tuple[Any, Any]) -> bool:
    folder, kind = entry
    return accept_text(r"(\.\./)?\w[\w.-]*(/\w[\w.-]*)*").fits(folder) and folder.isascii() and kind in (*KINDS, None)


def _is_valid_destination(value: Any) -> bool:
    is_name = accept_text(_HOST_NAME_PATTERN).fits(value) and not value.rpartition(".")[2].isdigit()
    return is_name or _make_parse_predicate(_validate_network)(value)


_IPV4_VALIDATOR = accept_text(rf"{_OCTET_PATTERN}(\.{_OCTET_PATTERN}){{3}}", "an IPv4 address")
_DURATION_VALIDATOR = accept_text(r"\d+(ms|s|m|min|h)?", "a time such as 20s")
_NUMBER_OR_BOOL_VALIDATOR = Validator(
    "a number, True or False", lambda value: isinstance(value, (int, float)) and isfinite(value)
)
# Option values must be strings, because they are compared with a daemon's text output.
_OPTION_VALUE_VALIDATOR = accept_text(f"[^{FORBIDDEN_CHARACTERS}]*", "a text (a number in quotes)")
# Galera's provider options are written on one quoted line, separated by semicolons.
_PROVIDER_VALUE_VALIDATOR = accept_either(
    accept_text(r"[A-Za-z0-9_.:/?=@,+*%!-]*", "a text of letters, digits and _.:/?=@,+*%!-"), _NUMBER_OR_BOOL_VALIDATOR
)
# php.ini has no way to escape a single quote.
_PHP_VALUE_VALIDATOR = accept_either(
    accept_text(f"[^'{FORBIDDEN_CHARACTERS}]*", "a text of one line without '"), _NUMBER_OR_BOOL_VALIDATOR
)
# A trailing "-" is rejected because it would make apt remove the package.
_PACKAGE_NAME_VALIDATOR = accept_text(r"[a-z0-9][a-z0-9.+-]*[a-z0-9.+]", "a Debian package's name")

Address = Annotated[str, _IPV4_VALIDATOR]
Application = Annotated[str, accept_choices(*APPS)]
BackupTarget = Annotated[
    str,
    add_normalizer(
        _strip_trailing_slash,
        accept_text(
            r"(?!/(home|root|usr|boot|efi|etc|tmp|var/tmp|run|proc|sys|dev)(/|$))/[^\x00-\x1f\x7f'\"\\]*[^\x00-\x1f\x7f'\"\\/]"
            f"|{SFTP_URL_PATTERN}|{S3_URL_PATTERN}|{REST_URL_PATTERN}",
            (
                "the path of a folder, not in /home, /root, /usr, /etc, /tmp or /run; sftp://user@host//path; "
                "s3:https://host/bucket; or rest:https://user@host:8000/path, whose password belongs in "
                "secrets/backup_rest_password"
            ),
        ),
    ),
]
BindAddress = Annotated[str, accept_text(r"[0-9A-Fa-f.:,*]+", "an address, several with commas, or *")]
GitReference = Annotated[
    str, accept_text(r"(?!.*\.\.)(?u:\w[\w./+@#-]*)", "the name of a branch or tag, or a commit's ID")
]
CommandLine = Annotated[str, Validator("a command with balanced quotes", _is_command_line)]
Checksum = Annotated[str, accept_text(r"sha(256:[0-9A-Fa-f]{64}|512:[0-9A-Fa-f]{128})", "sha256:… or sha512:…")]
Destination = Annotated[str, Validator("a host name, an address or a network", _is_valid_destination)]
FurtherSites = Annotated[
    Mapping[str, Mapping[str, Any]],
    Validator(
        'a dictionary of settings for each name, such as {"shop": {"server_name": "shop.example.org"}}',
        lambda value: isinstance(value, Mapping) and all(isinstance(entry, Mapping) for entry in value.values()),
    ),
]
FenceDevices = Annotated[
    Mapping[str, Mapping[str, str]],
    Validator(
        'a dictionary for each node, with "agent" such as "fence_ipmilan" and its parameters as texts',
        lambda value: isinstance(value, Mapping) and all(map(_is_valid_fence_device, value.items())),
    ),
]
FilePath = Annotated[PurePath, Validator("a path", lambda value: isinstance(value, PurePath))]
Fingerprint = Annotated[
    str, accept_text(r"([0-9A-Fa-f] *){40}|([0-9A-Fa-f] *){64}", "a fingerprint of 40 or 64 hexadecimal digits")
]
FloatingAddress = Annotated[str | None, allow_none(_IPV4_VALIDATOR, empty=True)]
FolderPath = Annotated[
    str,
    add_normalizer(
        _strip_trailing_slash,
        accept_text(
            r"(/(?!\.{1,2}(/|$))[A-Za-z0-9._-]+)+",
            "an absolute path of letters, digits, ., - and _, without . and .. in it",
        ),
    ),
]
S3Region = Annotated[str, accept_text(r"[A-Za-z0-9][A-Za-z0-9_-]*", 'the name of a region, such as "eu-central-1"')]
HostKey = Annotated[
    str,
    add_normalizer(
        _normalize_ssh_host_key,
        accept_text(rf"{_SSH_KEY_TYPE_PATTERN} [A-Za-z0-9+/]+=*", "one public key: ssh-ed25519 AAAA…"),
    ),
]
HostName = Annotated[
    str,
    add_normalizer(
        _encode_idna_host_name, accept_text(_HOST_NAME_PATTERN, "a host name (one with letters such as ß: as xn--…)")
    ),
]
HostPattern = Annotated[str, Validator("a regular expression for a host's name", _is_valid_host_pattern)]
InterfaceName = Annotated[str, accept_text(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,14}", "an interface name such as eth1")]
Ipv6Address = Annotated[
    str,
    add_normalizer(
        _normalize_ipv6_address,
        Validator(
            "an IPv6 address without a prefix length",
            lambda value: _make_parse_predicate(IPv6Address)(value) and "%" not in value,
        ),
    ),
]
Retention = Annotated[Mapping[str, int], accept_mapping(accept_number(0, 10000), ("daily", "weekly", "monthly"))]
# RFC 5322's special characters would end the address, or begin another one.
_MAIL_ADDRESS_PART = rf'[^@\s,;:<>()\[\]\\"{FORBIDDEN_CHARACTERS}]+'
MailAddress = Annotated[str, accept_text(f"{_MAIL_ADDRESS_PART}@{_MAIL_ADDRESS_PART}", "a single mail address")]
MailRelay = Annotated[str, accept_text(rf"{_HOST_NAME_PATTERN}(:[1-9]\d{{0,4}})?", "a host, or a host and its port")]
ModuleName = Annotated[str, accept_text(r"[a-z0-9_.]+", "a module's name")]
MountOptions = Annotated[str, accept_text(r"[A-Za-z0-9_=.,:/-]+", "options of mount(8), with commas between")]
NamePatterns = Annotated[
    Sequence[str], accept_list(accept_text(r"[A-Za-z0-9_.-]+\*?", 'a name such as "ref", or the start of one and "*"'))
]
Network = Annotated[
    str, Validator("an address or a network such as 10.0.0.0/24", _make_parse_predicate(_validate_network))
]
Client = Annotated[
    str,
    Validator(
        "an address, a network, or a part of a user agent such as BadBot (no pattern, and nothing that browsers send)",
        _make_parse_predicate(_validate_client),
    ),
]
Networks = Annotated[Sequence[str], accept_list(get_type_validator(Network), min_length=1)]
FirewallRule = Annotated[
    str,
    Validator(
        'a text such as "tcp 9100" or "udp 60000-61000 from 10.0.0.0/8" or "vrrp from 10.0.0.0/24"',
        _make_parse_predicate(parse_allow_rule),
    ),
]
Options = Annotated[Mapping[str, str], accept_mapping(_OPTION_VALUE_VALIDATOR)]
PackageSource = Annotated[
    str | None,
    allow_none(accept_text(r"[a-z]+:/[!-~]+", "a repository's URL, such as https://example.org/debian"), empty=True),
]
Packages = Annotated[Sequence[str], accept_list(_PACKAGE_NAME_VALIDATOR, min_length=1)]
PhpExtension = Annotated[
    str, accept_text(r"(?!php[\d.]*-)[A-Za-z][A-Za-z0-9_-]*", 'an extension\'s own name, such as "soap"')
]
PhpVersion = Annotated[str, accept_text(r"8\.[1-9]\d?|9\.\d", 'a version from 8.1 on, in quotes, such as "8.5"')]
PhpSettings = Annotated[
    Mapping[str, str | float | None],
    accept_mapping(accept_either(_PHP_VALUE_VALIDATOR, Validator("None", lambda value: value is None))),
]
Port = Annotated[int, accept_number(1, 65535)]
PrefixLength = Annotated[
    int | str, accept_either(accept_number(1, 30), accept_text(r"[1-9]|[12]\d|30", "the same as a text"))
]
Subfolder = Annotated[str, accept_text(r"(?!(.*/)?\.\.(/|$))[^/\x00-\x1f][^\x00-\x1f]*", "a relative path without ..")]
Language = Annotated[str, accept_text(r"[a-z]{2,3}([_-][A-Za-z0-9]+)*", "a language's code such as es or es_ES")]
UrlPath = Annotated[str, accept_text(r"/[^\s\x00-\x1f]*", "a path that begins with /, such as /shop/")]
PathPattern = Annotated[str, accept_text(r'[^"\\\x00-\x1f]+', "a path below the web root, such as downloads/*.zip")]
ProfileName = Annotated[str, accept_text(r"[a-z][a-z0-9_]*", "a profile's name")]
ProviderOptions = Annotated[Mapping[str, str | float], accept_mapping(_PROVIDER_VALUE_VALIDATOR)]
FallbackReleases = Annotated[
    Mapping[str, Sequence[str]],
    Validator(
        (
            'for "12" and "13" an archive and its checksum, and the day on which it was the newest ("2026-07-15") '
            "where "
            "that is known"
        ),
        _is_valid_release_table,
    ),
]
SITE_NAME_VALIDATOR = accept_text(
    r"[a-z]([a-z0-9-]{0,18}[a-z0-9])?", "a lower-case letter, then lower-case letters, digits and -, 20 at most"
)
SiteName = Annotated[str, SITE_NAME_VALIDATOR]
Size = Annotated[
    str | int, accept_either(accept_text(r"\d+[KMGTkmgt]?", "a size such as 128M"), accept_number(1, 10**15))
]
SqlName = Annotated[str, accept_text(r"[A-Za-z][A-Za-z0-9_]{0,31}", "a letter, then letters, digits and _, 32 at most")]
Duration = Annotated[str, _DURATION_VALIDATOR]
TimeOfDay = Annotated[str, accept_text(_TIME_OF_DAY_PATTERN, "a time such as 03:15")]
TimeOfWeek = Annotated[
    str,
    accept_text(
        f"(Mon|Tue|Wed|Thu|Fri|Sat|Sun) {_TIME_OF_DAY_PATTERN}", "a day of the week and a time such as Sun 05:15"
    ),
]
Timeouts = Annotated[Mapping[str, str], accept_mapping(_DURATION_VALIDATOR, ("start", "stop", "monitor"))]
HttpsUrl = Annotated[str, accept_text(r"https://[!-~]+", "a URL of https")]
Version = Annotated[str, accept_text(r"\d{1,3}\.\d{1,3}\.\d{1,3}", "a version such as 11.4.7")]
WebUrl = Annotated[
    str, accept_text(r"https?://(?![^/?#]*@)[!-~]+", "a URL of http or https, without a user's name in it")
]
Identifier = Annotated[str, accept_text(r"[A-Za-z][A-Za-z0-9_-]{0,62}", "a letter, then letters, digits, - and _")]
WritableFolders = Annotated[
    Mapping[str, str | None],
    Validator(
        'a dictionary such as {"wp-content/exports": "private"}, with relative paths of letters, digits, ., - and _, '
        f"and for each of them {', '.join(KINDS)} or None",
        lambda value: isinstance(value, Mapping) and all(map(_is_valid_writable_folder, value.items())),
    ),
]
