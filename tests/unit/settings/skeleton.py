"""The structure of a rendered file: its sections, keys and directives. No setting's value may change it."""

import json
import re
from configparser import RawConfigParser
from xml.etree import ElementTree as ET

from webha.cluster.corosync_conf import parse_dotted_keys

_OPENING = re.compile(
    r"(?:(ip saddr \{ [0-9./, ]+ \}|ip6 saddr \{ [0-9a-f:./, ]+ \}) )?(ip daddr [0-9.]+ )?(tcp|udp) dport \d+(-\d+)? "
    r"accept"
)
_PHP = re.compile(r"'(?:[^'\\]|\\.)*'|//[^\n]*|/\*.*?\*/", re.DOTALL)


class BrokenError(AssertionError):
    """The text is not valid in its format."""


def _parse_my_cnf(text: str) -> list[str]:
    structure = []
    for line in text.splitlines():
        key, _, value = line.partition(" = ")
        structure.append(key if not line.startswith("#") else "#")
        if not re.fullmatch(r'"[^"\\]*"|[^"\'#;\\]*', value):
            raise BrokenError(line)
    return structure


def _parse_php_ini(text: str) -> list[str]:
    structure = []
    for line in text.splitlines():
        key, _, value = line.partition(" = ")
        structure.append(key)
        constants = r"[A-Z0-9_ ()~!&|^-]+"
        if not line.startswith("; ") and not re.fullmatch(rf"'[^']*'|[A-Za-z0-9_.,:/+-]*|{constants}", value):
            raise BrokenError(line)
    return structure


def _parse_unit(text: str) -> list[str]:
    parser = RawConfigParser(delimiters="=", comment_prefixes="#", strict=False, allow_no_value=False)
    parser.optionxform = str  # type: ignore[assignment,method-assign]
    parser.read_string(text)
    if re.search(r"%(?!N)", text) or re.search(r"\\$", text, re.MULTILINE):
        raise BrokenError("a specifier of systemd's, or a line that goes on")
    lines = [line for line in text.splitlines() if line and not line.startswith("#")]
    return [line.partition("=")[0] if "=" in line else line for line in lines]


def _parse_nft(text: str) -> list[str]:
    """Return the fixed rules. Rules that open ports come from the settings, so only their syntax is checked."""
    structure = []
    for line in map(str.strip, text.splitlines()):
        if line.startswith("#"):
            if not line.isprintable():
                raise BrokenError(line)
        elif not _OPENING.fullmatch(line) and not re.fullmatch(r"udp sport \d+ accept", line):
            structure.append(re.sub(r"[0-9.]{7,}|\{ \d+(, \d+)* \}", "*", line))
    return structure


def _parse_apache(text: str) -> list[str]:
    structure = []
    for line in text.splitlines():
        if line.count('"') % 2:
            raise BrokenError(line)
        structure.append(line.split()[0] if line.split() else "")
    return structure


def _parse_php(text: str) -> list[str]:
    code = _PHP.sub("''", text)
    if code.replace("''", "").count("'"):
        raise BrokenError(code)
    return re.sub(r"(''|\s)+", " ", code).split(",")


def _parse_corosync(text: str) -> list[str]:
    for line in text.splitlines():
        if not re.fullmatch(r"\s*(#.*|[a-z_]+ \{|\}|[a-z_0-9]+: \S+)?", line):
            raise BrokenError(line)
    return [key for key in parse_dotted_keys(text) if key != "totem.token_coefficient"]


def _parse_tmpfiles(text: str) -> list[str]:
    return [str(len(line.split())) for line in text.splitlines() if not line.startswith("#")]


def extract_structure(template: str, text: str) -> list[str]:
    """Return the structure of ``text``, which was rendered from ``template``. Raise if its syntax is invalid."""
    parsers = {
        ".yml.j2": str.splitlines,  # it has no values
        ".cnf.j2": _parse_my_cnf,
        ".ini.j2": _parse_php_ini,
        "corosync.conf.j2": _parse_corosync,
        "tmpfiles.conf.j2": _parse_tmpfiles,
        ".service.conf.j2": _parse_unit,
        ".service.j2": _parse_unit,
        ".slice.j2": _parse_unit,
        "sessions.conf.j2": _parse_unit,
        ".timer.j2": _parse_unit,
        ".mount.j2": _parse_unit,
        ".conf.j2": _parse_apache,
        "haproxy.cfg.j2": _parse_apache,  # also one directive per line
        ".nft.j2": _parse_nft,
        ".php.j2": _parse_php,
        "sendmail.sh.j2": lambda text: re.sub(r"HOME=[\w/.-]+ ", "", text).splitlines(),
        ".sh.j2": str.splitlines,
    }
    return next(parse for ending, parse in parsers.items() if template.endswith(ending))(text)


def json_keys(text: str) -> list[str]:
    """Return the keys of a JSON object."""
    return sorted(json.loads(text))


def xml_text(element: ET.Element) -> str:
    """Serialize an element and parse it again, as Pacemaker would."""
    return ET.tostring(ET.fromstring(ET.tostring(element)), encoding="unicode")  # noqa: S314 (our own)
