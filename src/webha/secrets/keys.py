"""Storage of the cluster's CA and of the site's and the nodes' certificates on the control machine.

``secrets/ca.pem`` holds the CA, ``secrets/site.pem`` the site's certificate and ``secrets/node-NAME.pem`` a node's.
Each file also holds the private key, so that a key and its certificate can never get out of step. ``secrets/ca.crt`` is
the CA's certificate alone, for distribution. While the CA is being rotated, the nodes trust a second one:
``ca-next.pem`` or ``ca-former.crt``.

A folder without the CA's key can issue nothing, and works with the certificates that the nodes have.
"""

import re
import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from webha.ground.inventory import Node
from webha.ground.manifest import MANAGED_HEADER
from webha.secrets import certificates, credentials, pem
from webha.secrets.decisions import build_pem_bundle, find_certificate_problems
from webha_node.system.hints import TaskHint

SECRETS_DIR = credentials.SECRETS_DIR
CA_FILE, CA_CERTIFICATE_FILE, SITE_FILE = "ca.pem", "ca.crt", "site.pem"
NEXT_CA_FILE, FORMER_CA_FILE = "ca-next.pem", "ca-former.crt"
OWN_SITE_FILE = "https.pem"  # the key and chain of https = "files", as they are read from a node
MISSING_CA_KEY_ADVICE = (
    f"this folder does not have the key of the cluster's CA: get the current secrets/{CA_FILE}. If that is lost, "
    f"create a new CA with {TaskHint('rotate', part='ca')}"
)


@dataclass(frozen=True)
class NodeCertificate:
    """A node's key and certificate and the CA certificates it trusts, all as PEM."""

    pair: str  # the key and the certificate in one text
    key: str
    certificate: str
    trusted: str  # the CA certificates that the node is to trust
    accepted: str  # the CAs that the nodes may be using before a run; a foreign CA is never overwritten


def get_or_issue_node_certificate(node: Node, cluster: str, extend: bool = False) -> NodeCertificate:
    """Return a node's key and certificate, issuing them if they are missing or about to expire.

    With ``extend``, a certificate that ends before the CA is replaced too. Versions up to 0.5.0 issued such ones.
    Raise ValueError if the CA cannot sign, or if the stored certificate is from another CA.
    """
    names = list(dict.fromkeys((node.name, node.fqdn, node.address)))
    folder = _get_secrets_directory()
    pair = _get_or_issue_certificate(cluster, names, folder, get_node_file(node.name), client=True, extend=extend)
    key, certificate = certificates.split_key_and_certificate(pair)
    trusted_cas = read_trusted_cas(folder)
    accepted_cas = trusted_cas if folder == SECRETS_DIR else trusted_cas + read_trusted_cas(SECRETS_DIR)
    return NodeCertificate(pair, key, certificate, trusted_cas, accepted_cas)


def get_node_file(node: str) -> str:
    return f"node-{node}.pem"


def list_pem_blocks(text: str) -> list[str]:
    """Return the keys and certificates in a PEM text, each once."""
    blocks = re.findall(r"-----BEGIN [^-]+-----[^-]+-----END [^-]+-----", text)
    return [f"{block}\n" for block in dict.fromkeys(blocks)]


def is_ca_key_missing(directory: Path) -> bool:
    """Return True if the nodes use a CA whose key is not in secrets/, and a rotation's stage has no new one."""
    has_new_ca = directory != SECRETS_DIR and (directory / CA_FILE).exists()
    return CA_CERTIFICATE_FILE in credentials.DEPLOYED and not has_new_ca


def is_ca_expired(directory: Path) -> bool:
    """Return True if the folder has the cluster's CA, and that has expired."""
    if is_ca_key_missing(directory) or not (directory / CA_FILE).exists():
        return False
    try:
        return certificates.parse_pem_certificates(read_current_ca(directory))[0].ends <= datetime.now(UTC).timestamp()
    except TypeError, ValueError:  # the attempt to sign explains a damaged file
        return False


def read_current_ca(directory: Path) -> str:
    """Return the CA's certificate. Without its key, return all CAs that the nodes trust."""
    if is_ca_key_missing(directory):
        return "".join(list_pem_blocks(credentials.DEPLOYED[CA_CERTIFICATE_FILE]))
    return certificates.extract_ca_certificate((directory / CA_FILE).read_text(encoding="utf-8"))


def _get_secrets_directory() -> Path:
    return credentials.STAGE_DIR.get() or SECRETS_DIR


def list_node_common_names(nodes: Iterable[Node]) -> list[str]:
    return [certificates.make_common_name(node.name) for node in nodes]


def read_trusted_cas(directory: Path) -> str:
    """Return the certificates of the CAs that the nodes trust as PEM, with the signing CA first."""
    ca_certificates = [read_current_ca(directory)]
    if (directory / NEXT_CA_FILE).exists():
        next_pair = (directory / NEXT_CA_FILE).read_text(encoding="utf-8")
        ca_certificates.append(certificates.extract_ca_certificate(next_pair))
    if (directory / FORMER_CA_FILE).exists():
        ca_certificates.append((directory / FORMER_CA_FILE).read_text(encoding="utf-8"))
    return "".join(list_pem_blocks("".join(ca_certificates)))


def build_site_pem(
    https: str, cluster: str, names: Sequence[str], chain: str | None, key: str | None, *, aliases: Sequence[str] = ()
) -> str | None:
    """Return the PEM file with the site's key and certificates for Apache, or None if HTTPS is off.

    With ``https="files"``, ``chain`` and ``key`` are the paths of the user's own files on the control machine, and the
    certificate must cover the first name and the ``aliases``. Otherwise the cluster's CA issues a certificate for
    ``names``, and reissues it if the names change or it is about to expire. Raise ValueError if the certificate or key
    cannot be used for the site.
    """
    if https == "off":
        return None
    if https == "files" and OWN_SITE_FILE in credentials.DEPLOYED:
        text = f"{credentials.DEPLOYED[OWN_SITE_FILE]}\n"
    elif https == "files":
        text = _load_user_certificate(chain, key, names[0], aliases)
    else:
        text = _get_or_issue_certificate(cluster, names, _get_secrets_directory(), SITE_FILE)
    return (
        f"# {MANAGED_HEADER} (tasks/apache.py): the site's key, its certificate, "
        f"and those that lead to its authority.\n{text}"
    )


def validate_hsts(https: str, hsts: int | None) -> int | None:
    """Return ``hsts`` unchanged, or raise ValueError if it is set while ``https`` is neither ``acme`` nor ``files``.

    With HSTS, a certificate that browsers do not trust would lock visitors out.
    """
    if hsts is not None and https not in ("acme", "files"):
        raise ValueError(
            f"https_hsts is {hsts}, but https is {https!r}: with HSTS browsers refuse a certificate that they do not "
            "know. Use https_hsts only with https = 'acme' or 'files'"
        )
    return hsts


def _get_or_issue_certificate(
    cluster: str, names: Iterable[str], directory: Path, file: str, *, client: bool = False, extend: bool = False
) -> str:
    now, name_list = datetime.now(UTC), list(names)
    if is_ca_key_missing(directory):
        return _get_deployed_certificate(name_list, file, client=client)
    ca_pair = credentials.read_or_create_secret_file(CA_FILE, lambda: certificates.generate_ca(cluster, now), directory)
    try:
        ca_certificate = certificates.extract_ca_certificate(ca_pair)
        pair = credentials.read_or_create_secret_file(
            file, lambda: certificates.issue_certificate(ca_pair, name_list, now, client=client), directory
        )
        _reject_foreign_certificate(directory / file, pair, ca_certificate)
        reason = certificates.describe_renewal_reason(pair, ca_pair, name_list, now, client=client)
        if reason or (extend and certificates.is_ending_before_ca(pair, ca_pair)):
            pair = certificates.issue_certificate(ca_pair, name_list, now, client=client)
            if "--dry" not in sys.argv or directory != SECRETS_DIR:
                credentials.write_secret_file(file, pair, directory)
    except certificates.ExpiredCaError as error:
        raise ValueError(f"{error}: create a new one with {TaskHint('rotate', part='ca')}") from error
    except (TypeError, ValueError) as error:
        if str(directory / file) in str(error):
            raise
        raise ValueError(
            f"{directory / CA_FILE} cannot sign ({error}): it must hold the cluster's CA, an elliptic curve key "
            "and its certificate as PEM. Restore the original file, or delete it to generate a new CA"
        ) from error
    ca_path = directory / CA_CERTIFICATE_FILE
    if not ca_path.exists() or ca_path.read_text(encoding="utf-8") != ca_certificate:
        credentials.write_secret_file(CA_CERTIFICATE_FILE, ca_certificate, directory)
    return build_pem_bundle(pair, pair)


def _get_deployed_certificate(names: Sequence[str], file: str, *, client: bool) -> str:
    """Return the pair that the nodes have. Raise ValueError if it does not cover the site's names.

    A new node borrows another node's pair, because a new CA can only be introduced once all nodes are up. Galera checks
    only who has signed a certificate, and Gluster accepts every node's name from any node (auth.ssl-allow).
    """
    node_files = sorted(name for name in credentials.DEPLOYED if name.startswith("node-"))
    if client and node_files and file not in node_files:
        file = node_files[0]
    pair = credentials.DEPLOYED.get(file)
    if pair and (client or certificates.parse_pem_certificates(pair)[0].names >= {name.lower() for name in names}):
        return build_pem_bundle(pair, pair)
    raise ValueError(f"a new certificate is needed for {', '.join(names)}, but {MISSING_CA_KEY_ADVICE}")


def _reject_foreign_certificate(path: Path, pair: str, ca_certificate: str) -> None:
    """Raise ValueError if the issuer of ``pair`` is not named like the cluster's CA.

    This keeps a user's own certificate from being overwritten.
    """
    try:
        issuer = certificates.parse_pem_certificates(pair)[0].issuer
    except ValueError:
        return  # the file holds no certificate, so there is nothing to protect
    if issuer != certificates.parse_pem_certificates(ca_certificate)[0].subject:
        raise ValueError(
            f"{path} is signed by {issuer!r} and not by the cluster's CA: "
            "to use your own certificate, move it elsewhere and set https = 'files'; "
            "otherwise delete it to get a new one"
        )


def _load_user_certificate(chain_path: str | None, key_path: str | None, name: str, aliases: Sequence[str]) -> str:
    if not chain_path or not key_path:
        raise ValueError(
            "https is 'files', but a path is missing: https_certificate and https_key name the files on this machine "
            "with the site's certificate chain and its private key. Set both"
        )
    key_pem = pem.read_key_file(key_path)
    chain_pem = pem.sort_certificate_chain(pem.read_certificate_file(chain_path), key_pem)
    if problems := find_certificate_problems(chain_pem, key_pem, name, datetime.now(UTC).timestamp()):
        raise ValueError(f"{chain_path} with {key_path} cannot be used for the site: {'; '.join(problems)}")
    certificate = certificates.parse_pem_certificates(chain_pem)[0]
    if missing := [alias for alias in aliases if not certificate.is_valid_for_host(alias)]:
        raise ValueError(
            f"{chain_path} does not cover {', '.join(missing)}: get a certificate for the server_name and "
            "server_aliases of each site that is not staging, or remove that name"
        )
    return build_pem_bundle(chain_pem, key_pem)
