"""Storage of the cluster's CA and of the site's and the nodes' certificates on the control machine.

``secrets/ca.pem`` holds the CA, ``secrets/site.pem`` the site's certificate and ``secrets/node-NAME.pem`` a node's.
Each file also holds the private key, so that a key and its certificate can never get out of step. ``secrets/ca.crt`` is
the CA's certificate alone, for distribution. While the CA is being rotated, the nodes trust a second one:
``ca-next.pem`` or ``ca-former.crt``.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from webha.ground.inventory import Node
from webha.ground.manifest import HEADER
from webha.secrets import certificates, credentials, pem
from webha.secrets.decisions import unfit, whole

SECRETS = credentials.SECRETS
AUTHORITY, PUBLIC, SITE = "ca.pem", "ca.crt", "site.pem"
NEXT, FORMER = "ca-next.pem", "ca-former.crt"


@dataclass(frozen=True)
class NodeCertificate:
    """A node's key and certificate and the CA certificates it trusts, all as PEM."""

    pair: str  # the key and the certificate in one text
    key: str
    certificate: str
    trusted: str  # the CA certificates that the node is to trust
    accepted: str  # the CAs that the nodes may be using before a run; a foreign CA is never overwritten


def node(node: Node, cluster: str) -> NodeCertificate:
    """Return a node's key and certificate, issuing them if they are missing or about to expire.

    Raise ValueError if the CA cannot sign, or if the stored certificate is from another CA.
    """
    names = list(dict.fromkeys((node.name, node.fqdn, node.address)))
    folder = _folder()
    pair = _ours(cluster, names, folder, f"node-{node.name}.pem", client=True)
    key, certificate = certificates.key_and_certificate(pair)
    trusted_cas = trusted(folder)
    return NodeCertificate(pair, key, certificate, trusted_cas, trusted_cas if folder == SECRETS else trusted_cas + trusted(SECRETS))


def _folder() -> Path:
    return credentials.STAGE.get() or SECRETS


def allowed(nodes: Iterable[Node]) -> list[str]:
    return [certificates.common_name(node.name) for node in nodes]


def trusted(directory: Path) -> str:
    """Return the certificates of the CAs that the nodes trust as PEM, with the signing CA first."""
    ca_certificates = [certificates.public((directory / AUTHORITY).read_text())]
    if (directory / NEXT).exists():
        ca_certificates.append(certificates.public((directory / NEXT).read_text()))
    if (directory / FORMER).exists():
        ca_certificates.append((directory / FORMER).read_text())
    return "".join(ca_certificates)


def site(https: str, cluster: str, names: Sequence[str], chain: str | None, key: str | None) -> str | None:
    """Return the PEM file with the site's key and certificates for Apache, or None if HTTPS is off.

    With ``https="self-signed"``, the cluster's CA issues a certificate for ``names``, and reissues it if the names
    change or it is about to expire. With ``https="files"``, ``chain`` and ``key`` are the paths of the user's own files
    on the control machine. Raise ValueError if the certificate or key cannot be used for the site.
    """
    if https == "off":
        return None
    text = _theirs(chain, key, names[0]) if https == "files" else _ours(cluster, names, _folder(), SITE)
    return (
        f"# {HEADER} (tasks/apache.py): the site's key, its certificate, and those that lead to its authority.\n{text}"
    )


def lasting(https: str, hsts: int | None) -> int | None:
    """Return ``hsts`` unchanged, or raise ValueError if it is set while ``https`` is not ``files``.

    With HSTS, a certificate that browsers do not trust would lock visitors out.
    """
    if hsts is not None and https != "files":
        raise ValueError(
            f"https_hsts is {hsts}, but https is {https!r}: with HSTS browsers refuse a certificate that they do not know. Use https_hsts only "
            "with https = 'files'"
        )
    return hsts


def _ours(cluster: str, names: Iterable[str], directory: Path, file: str, *, client: bool = False) -> str:
    now, name_list = datetime.now(UTC), list(names)
    ca_pair = credentials.kept(AUTHORITY, lambda: certificates.authority(cluster, now), directory)
    try:
        ca_certificate = certificates.public(ca_pair)
        pair = credentials.kept(file, lambda: certificates.issue(ca_pair, name_list, now, client=client), directory)
        _refuse_somebodys(directory / file, pair, ca_certificate)
        if certificates.due(pair, ca_pair, name_list, now, client=client):
            pair = certificates.issue(ca_pair, name_list, now, client=client)
            credentials.replace(file, pair, directory)
    except (TypeError, ValueError) as error:
        if str(directory / file) in str(error):
            raise
        raise ValueError(
            f"{directory / AUTHORITY} cannot sign ({error}): it is the cluster's authority, a key of an elliptic curve and its certificate in "
            "PEM. Bring back the one that was there, or remove it to have a new one made"
        ) from error
    if not (directory / PUBLIC).exists() or (directory / PUBLIC).read_text() != ca_certificate:
        credentials.replace(PUBLIC, ca_certificate, directory)
    return whole(pair, pair)


def _refuse_somebodys(path: Path, pair: str, ca_certificate: str) -> None:
    """Raise ValueError if the issuer of ``pair`` is not named like the cluster's CA.

    This keeps a user's own certificate from being overwritten.
    """
    try:
        issuer = certificates.read(pair)[0].issuer
    except ValueError:
        return  # the file holds no certificate, so there is nothing to protect
    if issuer != certificates.read(ca_certificate)[0].subject:
        raise ValueError(
            f"{path} is signed by {issuer!r} and not by the cluster's authority: one of your own goes with https = 'files', at another place; "
            "remove this one to have it made"
        )


def _theirs(chain_path: str | None, key_path: str | None, name: str) -> str:
    if not chain_path or not key_path:
        raise ValueError(
            "https is 'files': https_certificate and https_key name the files of the site's certificate, with those that sign it, and of "
            "its key, on this machine"
        )
    key_pem = pem.key(key_path)
    chain_pem = pem.in_order(pem.certificates(chain_path), key_pem)
    if problems := unfit(chain_pem, key_pem, name, datetime.now(UTC).timestamp()):
        raise ValueError(f"{chain_path} with {key_path} cannot be used for the site: {'; '.join(problems)}")
    return whole(chain_pem, key_pem)
