"""Helpers with which facts read the certificates in a file on a node."""

from shlex import quote

from webha.ground import probe
from webha.secrets.certificates import Certificate, parse_pem_certificates


def build_read_certificates_command(path: str) -> str:
    """Return a shell command that prints the certificates in a file, but never a private key.

    The command prints nothing if the file does not exist.
    """
    return f"[ ! -e {quote(path)} ] || sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' {quote(path)}"


def parse_certificates(answer: probe.Answer) -> tuple[Certificate, ...] | None:
    """Parse the output of the command from :func:`build_read_certificates_command`.

    Return an empty tuple if there are no certificates, and None if the command failed or its output cannot be parsed.
    """
    if not answer.ok:
        return None
    try:
        return tuple(parse_pem_certificates(answer.text)) if answer.text.strip() else ()
    except ValueError:
        return None
