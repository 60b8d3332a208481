"""A bundle: the site's key and certificate chain in one PEM file, with a header that says where it came from."""

import hashlib
import re
import ssl
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path

from webha_node.system.commands import EXIT_TIMED_OUT, run

OPENSSL_TIMEOUT_SECONDS = 60.0
_HEADER = "# Written by pyinfra-webha (webha-acme).\n# directory {directory}\n# ordered {ordered_at:.0f}\n"
_HEADER_PATTERN = re.compile(r"^# directory (\S+)\n# ordered (\d+)$", re.MULTILINE)
_CERTIFICATE_PATTERN = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)


class OpensslError(Exception):
    """openssl did not finish, so it is unknown whether the bundle is intact."""


@dataclass(frozen=True)
class Bundle:
    """A parsed bundle. Times are Unix times, and ``lifetime`` is in seconds."""

    text: str = field(repr=False)
    directory: str
    ordered_at: float
    names: frozenset[str]
    expires_at: float
    lifetime: float

    @property
    def renew_at(self) -> float:
        """The time at which a third of the lifetime is left.

        It is counted from the order, so that a wrong clock cannot make every new certificate due at once.
        """
        return self.ordered_at + self.lifetime * 2 / 3

    @property
    def der(self) -> bytes:
        """The site's certificate in DER form."""
        return ssl.PEM_cert_to_DER_cert(_CERTIFICATE_PATTERN.findall(self.text)[0])

    @property
    def fingerprint(self) -> str:
        """The SHA-256 of the site's certificate."""
        return hashlib.sha256(self.der).hexdigest()


def format_bundle(key: str, chain: str, directory: str, ordered_at: float) -> str:
    return _HEADER.format(directory=directory, ordered_at=ordered_at) + key + chain


def read_bundle(path: Path) -> Bundle | None:
    """Return the bundle in a file, or None if it is missing or damaged. Raises OSError or OpensslError."""
    try:
        return parse_bundle(path.read_text(errors="replace"))
    except (FileNotFoundError, ValueError):
        return None


@lru_cache(maxsize=4)
def parse_bundle(text: str) -> Bundle:
    """Parse a bundle; raise ValueError if it is incomplete or its key does not fit its certificate."""
    header = _HEADER_PATTERN.search(text)
    details = _run_openssl(text, "x509", "-noout", "-pubkey", "-dates", "-ext", "subjectAltName")
    public_key = _run_openssl(text, "pkey", "-pubout")
    is_complete = text.rstrip().endswith("-----END CERTIFICATE-----")
    if header is None or not is_complete or not public_key or public_key not in details:
        raise ValueError("the key and the certificate are incomplete or do not belong together")
    begins, ends = map(ssl.cert_time_to_seconds, re.findall(r"^not(?:Before|After)=(.+)$", details, re.MULTILINE))
    names = frozenset(re.findall(r"dns:([^\s,]+)", details.lower()))
    return Bundle(text, header[1], float(header[2]), names, ends, ends - begins)


def _run_openssl(text: str, *arguments: str) -> str:
    """Return openssl's output for the given input. The output is empty if openssl rejects the input."""
    result = run("openssl", *arguments, stdin_text=text, seconds=OPENSSL_TIMEOUT_SECONDS)
    if result.returncode < 0:
        raise OpensslError(f"cannot check the certificate: openssl was killed by signal {-result.returncode}")
    if result.returncode == EXIT_TIMED_OUT:
        raise OpensslError(f"cannot check the certificate: {result.stderr}")
    return result.stdout
