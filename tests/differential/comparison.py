"""Find the differences between two answers."""

import re
from dataclasses import dataclass
from difflib import unified_diff

from tests.differential.client import Request, Response

# These describe the connection, the server or the time, and not the answer.
_IGNORED_HEADERS = re.compile(
    r"date|server|connection|keep-alive|upgrade|transfer-encoding|content-length|age|x-cache(-reason)?|x-webha-.*"
    r"|x-drupal-(dynamic-)?cache"
)
_TIMED_HEADERS = ("etag", "last-modified", "expires")  # only their presence is compared
# Tokens, checksums, identifiers that contain the time, and times.
_RANDOM_TEXT = re.compile(r"[\w-]{32,}|[0-9a-f]{10,}|\d\d:\d\d(:\d\d)?|(?<=<address>)Apache.*?(?=</address>)")


@dataclass(frozen=True)
class Difference:
    """One difference. ``aspect`` is "status", "body", "streaming" or the name of a header."""

    role: str
    request: Request
    aspect: str
    cluster: str
    reference: str

    def __str__(self) -> str:
        return (
            f"{self.role} {self.request}: {self.aspect} is {self.cluster[:200]!r} instead of {self.reference[:200]!r}"
        )


def compare_responses(role: str, request: Request, cluster: Response, reference: Response) -> list[Difference]:
    """Return the differences. If the status differs, nothing else is compared."""
    if cluster.status != reference.status:
        return [Difference(role, request, "status", str(cluster.status), str(reference.status))]
    names = [name for name in sorted({*cluster.headers, *reference.headers}) if not _IGNORED_HEADERS.fullmatch(name)]
    pairs = {name: (_normalize_header(cluster, name), _normalize_header(reference, name)) for name in names}
    pairs["streaming"] = (str(cluster.is_streamed), str(reference.is_streamed))
    changes = list(unified_diff(_split_body(reference), _split_body(cluster), n=0, lineterm=""))[2:]
    added, removed = ("\n".join(line[1:] for line in changes if line[0] == sign) for sign in "+-")
    pairs["body"] = (added, removed)
    return [Difference(role, request, aspect, *pair) for aspect, pair in pairs.items() if pair[0] != pair[1]]


def _normalize_header(response: Response, name: str) -> str:
    value = response.headers.get(name, "")
    if name in _TIMED_HEADERS:
        return "present" if value else ""
    if name == "set-cookie":
        return " ".join(re.findall(r"(?:^|, )([^ ;,=]+)=", value))
    if name in ("vary", "cache-control", "allow"):  # mod_deflate's Vary depends on how the output is split
        return ", ".join(
            sorted(
                {word.strip() for word in filter(None, value.split(",")) if word.strip().lower() != "accept-encoding"}
            )
        )
    return _RANDOM_TEXT.sub("…", value)


def _split_body(response: Response) -> list[str]:
    text = _RANDOM_TEXT.sub("…", response.body.decode("latin-1"))
    return [part.strip() for part in re.split(r'\n|(?<=>)\s*(?=<)|,(?=")', text) if part.strip()]
