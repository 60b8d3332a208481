"""Validation of user-supplied certificates and keys, and checks of the certificates on the nodes."""

import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from webha.ground.problem import (
    Problem,
    build_problem,
    build_unknown,
)
from webha.secrets.certificates import (
    RENEW_BEFORE_DAYS,
    Certificate,
    encode_certificates,
    encode_private_key,
    encode_public_key,
    is_signed_by,
    parse_pem_certificates,
)
from webha_node.system.hints import TaskHint

MIN_RSA_BITS = 2048  # Debian's OpenSSL rejects shorter keys
EXPIRY_WARNING_DAYS = 30  # a short-lived certificate is reported only in the last quarter of its lifetime
_SECONDS_PER_DAY = 86400
_PRIVATE_KEY_HEADER = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----")


def find_certificate_problems(chain: str, key: str, name: str, now: float) -> list[str]:
    """Return the reasons why a certificate chain and key cannot be used for the host ``name``.

    ``chain`` and ``key`` are PEM texts. The site's certificate must come first in ``chain``.
    """
    try:
        parsed = parse_pem_certificates(chain)
        certificates = x509.load_pem_x509_certificates(chain.encode())
    except ValueError as error:
        return [f"the file has no readable PEM certificate ({error})"]
    problems = _find_key_problems(key, parsed)
    for certificate in dict.fromkeys(parsed):
        if certificate.begins > now:
            problems.append(
                f"the certificate {certificate.subject!r} is not valid before {_format_date(certificate.begins)}"
            )
        if certificate.ends <= now:
            problems.append(_describe_end(certificate, now))
    if not parsed[0].is_valid_for_host(name):
        listed = ", ".join(sorted(parsed[0].names)) or "no host name at all"
        problems.append(f"the certificate is for {listed}, but server_name is {name}")
    return problems + _find_chain_order_problems(certificates)


def _find_key_problems(key: str, chain: Sequence[Certificate]) -> list[str]:
    try:
        private_key = load_pem_private_key(key.encode(), None)
    except TypeError:
        return [
            (
                "the key has a password, but Apache starts unattended: "
                "remove the password with openssl pkey -in KEY -out privkey.pem"
            )
        ]
    except (ValueError, UnsupportedAlgorithm) as error:
        return [f"there is no readable PEM private key ({error})"]
    problems = []
    public_key = encode_public_key(private_key.public_key())
    if public_key != chain[0].key:
        subjects = [certificate.subject for certificate in chain if certificate.key == public_key]
        order_hint = f", but matches {subjects[0]!r}: put the site's certificate first" if subjects else ""
        problems.append(f"the private key does not match the first certificate in the chain{order_hint}")
    if isinstance(private_key, rsa.RSAPrivateKey) and private_key.key_size < MIN_RSA_BITS:
        problems.append(f"the private key has {private_key.key_size} bits: OpenSSL needs {MIN_RSA_BITS} or more")
    elif not isinstance(private_key, (rsa.RSAPrivateKey, ec.EllipticCurvePrivateKey)):
        problems.append("the private key is neither RSA nor ECDSA")
    if len(_PRIVATE_KEY_HEADER.findall(key)) > 1:
        problems.append("the key file has more than one private key")
    return problems


def build_pem_bundle(chain: str, key: str) -> str:
    """Return the key and the certificates as one PEM text, without duplicates or surrounding text.

    The input must be acceptable to :func:`find_certificate_problems`.
    """
    private_key = load_pem_private_key(key.encode(), None)
    certificates = dict.fromkeys(x509.load_pem_x509_certificates(chain.encode()))
    return encode_private_key(private_key) + encode_certificates(certificates)


def _find_chain_order_problems(chain: list[x509.Certificate]) -> list[str]:
    """Return a message for the first certificate in the chain that is not signed by the next one."""
    for certificate, next_certificate in pairwise(dict.fromkeys(chain)):
        if not is_signed_by(certificate, next_certificate):
            subject = certificate.subject.rfc4514_string()
            issuer = certificate.issuer.rfc4514_string()
            next_subject = next_certificate.subject.rfc4514_string()
            return [f"the chain is out of order: {subject} is signed by {issuer}, and {next_subject} comes next"]
    return []


def describe_expiry(certificates: Iterable[Certificate], now: float) -> str:
    """Return a warning about the certificate that expires first, if it has expired or soon will.

    "Soon" means within :data:`EXPIRY_WARNING_DAYS` days or the last quarter of its lifetime, whichever is shorter. The
    result is empty if no certificate is affected.
    """
    expiring = []
    for certificate in certificates:
        lifetime = certificate.ends - certificate.begins
        warning_period = min(EXPIRY_WARNING_DAYS * _SECONDS_PER_DAY, lifetime / 4)
        if certificate.ends - now < warning_period:
            expiring.append(certificate)
    first = min(expiring, key=lambda certificate: certificate.ends, default=None)
    return _describe_end(first, now) if first else ""


def _describe_end(certificate: Certificate, now: float) -> str:
    if certificate.ends <= now:
        return f"the certificate {certificate.subject!r} expired on {_format_date(certificate.ends)}"
    return (
        f"the certificate {certificate.subject!r} expires in {(certificate.ends - now) // _SECONDS_PER_DAY:.0f} days, "
        f"on {_format_date(certificate.ends)}"
    )


def describe_missing_issuer(chain: Sequence[Certificate]) -> str:
    """Return a warning if the chain consists of a single certificate without that of its issuer.

    The result is empty if the chain is longer or the certificate is self-signed.
    """
    if len(chain) != 1 or chain[0].issuer == chain[0].subject:
        return ""
    private_ca_hint = "" if chain[0].public else " (your own root may sign directly)"
    return (
        f"the site's certificate is signed by {chain[0].issuer!r}, which is not in the file "
        f"https_certificate{private_ca_hint}: curl, phones and payment services refuse the site; name fullchain.pem "
        f"instead of cert.pem and run {TaskHint('apache')}"
    )


def find_site_certificate_problems(
    chains_by_node: Mapping[str, Sequence[Certificate] | None], now: float
) -> list[Problem]:
    """Return each problem with the copies of the site's certificate on the nodes.

    The problems are: a copy is unreadable, is missing, differs from the most common one, or is about to expire.
    ``chains_by_node`` holds each node's copy of the chain: None if unknown, empty if there is none.
    """
    step, problems = TaskHint("apache"), []
    chains = [chain for chain in chains_by_node.values() if chain]
    most_common = max(chains, key=chains.count, default=None)
    for name, chain in chains_by_node.items():
        if chain is None:
            problem = build_unknown("cannot read the site's certificate", "ls -l /etc/apache2/webha-site.pem")
        elif not chain:
            problem = build_problem("certificate-copies", "the site's key and certificate are not there", step)
        elif chain != most_common:
            text = "the site's certificates differ from those on the other nodes"
            problem = build_problem("certificate-copies", text, step)
        else:
            continue
        problems.append(problem.found_on(name))
    advice = f"run {step}, with a new one where https is 'files'"
    warnings = sorted({describe_expiry(chain, now) for chain in chains} - {""})
    return problems + [build_problem("certificate", warning, step, advice) for warning in warnings]


def get_trusted_cas(nodes: Mapping[str, Any]) -> dict[str, Sequence[Certificate] | None]:
    """Return the CA certificates that each node trusts, or None for a node whose state is unknown.

    ``nodes`` maps each node name to its Galera or Gluster state.
    """
    return {name: None if state is None else state.authorities for name, state in nodes.items()}


def find_foreign_ca_problems(chains_by_node: Mapping[str, Sequence[Certificate] | None], local_cas: str) -> list[str]:
    """Return messages about nodes that trust none of the local CAs, or whose CAs cannot be read.

    ``local_cas`` is a PEM text. If such nodes were given new certificates, they would reject each other during the
    change.
    """
    local_keys = {ca.key for ca in parse_pem_certificates(local_cas)}
    problems = []
    foreign_nodes = []
    for name, chain in chains_by_node.items():
        if chain is None:
            problems.append(f"{name}: cannot read which CAs it trusts: run {TaskHint('status')}")
        elif chain and not any(ca.key in local_keys for ca in chain):
            foreign_nodes.append(name)
    if foreign_nodes:
        problems.append(
            f"{', '.join(foreign_nodes)}: the nodes trust another CA than the one in secrets/ca.pem here: restore the "
            "secrets/ folder that this cluster was deployed with. If it is lost, run webha pull (docs/rebuild.md)"
        )
    return problems


def find_node_certificate_problems(
    chains_by_node: Mapping[str, Sequence[Certificate] | None], task: TaskHint, now: float
) -> list[Problem]:
    """Return a problem for each node whose own certificate is unreadable, missing or about to expire.

    ``task`` is the step that installs the certificate. No certificate outlasts its CA, so that needs no check.
    """
    problems = []
    for name, chain in chains_by_node.items():
        if chain is None:
            problem = build_unknown("cannot read its node certificate", task)
        elif not chain:
            problem = build_problem("node-certificate", "its node certificate is missing", task)
        elif chain[0].ends - now < RENEW_BEFORE_DAYS * _SECONDS_PER_DAY:
            code = "node-certificate" if chain[0].ends > now else "node-certificate-expired"
            problem = build_problem(code, _describe_end(chain[0], now), TaskHint("rotate", part="ca"))
        else:
            continue
        problems.append(problem.found_on(name))
    return problems


def _format_date(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, UTC).strftime("%Y-%m-%d")
