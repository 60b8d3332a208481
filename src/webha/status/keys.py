"""Status checks for the TLS certificates of the site and of the nodes: use, reload and expiry."""

import time
from collections.abc import Mapping

from webha.galera.encryption import unencrypted
from webha.gluster.encryption import not_yet
from webha.secrets import certificates
from webha.secrets.decisions import of_the_nodes, on_the_nodes, without_signer
from webha.status.state import Expected, Seen


def of_galera(statuses: Mapping[str, Seen], expected: Expected) -> list[str]:
    """Return a message for each TLS problem of MariaDB.

    The problems are: TLS differs from ``galera_tls``, the keys on disk have not been loaded, or a certificate is
    missing or about to expire.
    """
    members = {name: status.galera for name, status in statuses.items() if status.galera is not None}
    problems = unencrypted(members, encrypted=expected.data.galera_tls)
    if expected.data.galera_tls:
        chains = {name: member.certificates for name, member in members.items()}
        problems += of_the_nodes(chains, "tasks/galera.py", time.time())
        problems += [
            f"{name}: MariaDB still uses older TLS keys than those on disk: run tasks/galera.py"
            for name, member in members.items()
            if member.encryption not in (None, "off") and member.keys is not None and member.keys != member.keys_taken
        ]
    return problems


def of_site(statuses: Mapping[str, Seen], expected: Expected) -> list[str]:
    """Return a message for each problem with the site's certificate.

    The problems are: the certificate is missing, differs between nodes or from the one Apache serves, is about to
    expire, or comes from a public CA and lacks its intermediate certificate.
    """
    if expected.data.https == "off":
        return []
    problems = on_the_nodes({name: status.apache.certificate for name, status in statuses.items()}, time.time())
    problems += [
        f"{name}: Apache serves another certificate than the one on disk: run tasks/apache.py"
        for name, status in statuses.items()
        if status.apache.certificate and status.apache.served and status.apache.served[0] != status.apache.certificate[0]
    ]
    incomplete_chains = _without_signer(statuses, expected)
    return problems + [without_signer(chain) for chain in incomplete_chains if chain[0].public]


def noted_of_site(statuses: Mapping[str, Seen], expected: Expected) -> str:
    """Return a note if a site certificate from a private CA is served without its issuer.

    This is not reported as a problem, because a private root CA may sign the certificate directly.
    """
    incomplete_chains = _without_signer(statuses, expected)
    return "; ".join(without_signer(chain) for chain in incomplete_chains if not chain[0].public)


def _without_signer(statuses: Mapping[str, Seen], expected: Expected) -> list[tuple[certificates.Certificate, ...]]:
    """Return the distinct site certificate chains that lack the issuer's certificate."""
    if expected.data.https != "files":
        return []
    return [
        chain for chain in dict.fromkeys(status.apache.certificate or () for status in statuses.values()) if without_signer(chain)
    ]


def of_gluster(statuses: Mapping[str, Seen], expected: Expected) -> list[str]:
    """Return a message for each TLS problem of Gluster.

    The problems are: TLS differs from ``gluster_tls``, a process uses older keys than those on disk, or a certificate
    is missing or about to expire.
    """
    gluster_states = {name: status.gluster for name, status in statuses.items() if status.gluster is not None}
    problems = [
        f"{problem}: run tasks/gluster.py"
        for problem in not_yet(gluster_states, expected.data.gluster_volume, tls=expected.data.gluster_tls)
    ]
    if expected.data.gluster_tls:
        chains = {name: state.certificates for name, state in gluster_states.items()}
        problems += of_the_nodes(chains, "tasks/gluster.py", time.time())
        problems += [
            f"{name}: Gluster's {', '.join(state.stale)} runs with older keys than those on disk: run tasks/gluster.py"
            for name, state in gluster_states.items()
            if state.stale
        ]
    return problems
