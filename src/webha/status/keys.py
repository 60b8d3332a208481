"""Status checks for the TLS certificates of the site and of the nodes: use, reload and expiry."""

import time

from webha.galera.encryption import find_tls_mismatches
from webha.gluster.encryption import describe_tls_mismatches
from webha.ground.problem import (
    Problem,
    build_problem,
)
from webha.secrets import certificates
from webha.secrets.decisions import (
    describe_expiry,
    describe_missing_issuer,
    find_node_certificate_problems,
    find_site_certificate_problems,
)
from webha.status.diagnosis import merge_problems
from webha.status.state import ExpectedStack, NodeStatuses
from webha_node.system.hints import TaskHint


def find_galera_tls_problems(statuses: NodeStatuses, expected: ExpectedStack) -> list[Problem]:
    """Return each TLS problem of MariaDB.

    The problems are: TLS differs from ``galera_tls``, the keys on disk have not been loaded, or a certificate is
    missing or about to expire.
    """
    members = {name: status.galera for name, status in statuses.items() if status.galera is not None}
    problems = find_tls_mismatches(members, encrypted=expected.data.galera_tls)
    if expected.data.galera_tls:
        chains = {name: member.certificates for name, member in members.items()}
        problems += find_node_certificate_problems(chains, TaskHint("galera"), time.time())
        text = "MariaDB still uses older TLS keys than those on disk"
        problems += [
            build_problem("settings-differ", text, TaskHint("galera")).found_on(name)
            for name, member in members.items()
            if member.tls_mode not in (None, "off") and member.keys is not None and member.keys != member.keys_taken
        ]
    return problems


def find_site_tls_problems(statuses: NodeStatuses, expected: ExpectedStack) -> list[Problem]:
    """Return each problem with the site's certificate.

    The problems are: the certificate is missing, differs between nodes or from the one Apache serves, is about to
    expire, or comes from a public CA and lacks its intermediate certificate.
    """
    if expected.data.https == "off":
        return []
    if expected.data.https == "acme":
        return _find_acme_problems(statuses)
    problems = find_site_certificate_problems(
        {name: status.apache.certificate for name, status in statuses.items()}, time.time()
    )
    text, step = "Apache serves another certificate than the one on disk", TaskHint("apache")
    problems += [
        build_problem("certificate-copies", text, step).found_on(name)
        for name, status in statuses.items()
        if status.apache.certificate
        and status.apache.served
        and status.apache.served[0] != status.apache.certificate[0]
    ]
    incomplete_chains = _find_incomplete_chains(statuses, expected)
    return problems + [
        build_problem("certificate-chain", describe_missing_issuer(chain), step, "")
        for chain in incomplete_chains
        if chain[0].public
    ]


def _find_acme_problems(statuses: NodeStatuses) -> list[Problem]:
    """Return the problems that webha-acme reports, and name the nodes that are late in serving a new certificate."""
    command, problems = "journalctl -u webha-acme", []
    for name, status in statuses.items():
        if status.apache.acme and status.apache.acme.problem:
            problems.append(build_problem("acme", status.apache.acme.problem, command, f"see {command}").found_on(name))
    problems = list(merge_problems(problems))
    stored = [status.apache.certificate[0] for status in statuses.values() if status.apache.certificate]
    newest = max(stored, key=lambda certificate: certificate.begins, default=None)
    if newest is None:
        text = "no node has a certificate for the site"
        return [*problems, build_problem("certificate-copies", text, TaskHint("apache"))]
    for name, status in statuses.items():
        if status.apache.served and status.apache.served[0] != newest:
            text = "Apache does not serve the newest certificate; if that lasts for a minute"
            problems.append(build_problem("certificate-copies", text, command).found_on(name))
    if warning := describe_expiry([newest], time.time()):
        problems.append(build_problem("certificate", warning, command, ""))
    return problems


def describe_acme_state(statuses: NodeStatuses) -> str:
    """Return webha-acme's summary, preferably the active node's, or an empty string without ACME."""
    by_role = sorted(statuses.values(), key=lambda status: not status.vip.held)
    return next((status.apache.acme.summary for status in by_role if status.apache.acme), "")


def describe_private_ca_chains(statuses: NodeStatuses, expected: ExpectedStack) -> str:
    """Return a note if a site certificate from a private CA is served without its issuer.

    This is not reported as a problem, because a private root CA may sign the certificate directly.
    """
    incomplete_chains = _find_incomplete_chains(statuses, expected)
    return "; ".join(describe_missing_issuer(chain) for chain in incomplete_chains if not chain[0].public)


def _find_incomplete_chains(
    statuses: NodeStatuses, expected: ExpectedStack
) -> list[tuple[certificates.Certificate, ...]]:
    """Return the distinct site certificate chains that lack the issuer's certificate."""
    if expected.data.https != "files":
        return []
    return [
        chain
        for chain in dict.fromkeys(status.apache.certificate or () for status in statuses.values())
        if describe_missing_issuer(chain)
    ]


def find_gluster_tls_problems(statuses: NodeStatuses, expected: ExpectedStack) -> list[Problem]:
    """Return each TLS problem of Gluster.

    The problems are: TLS differs from ``gluster_tls``, a process uses older keys than those on disk, or a certificate
    is missing or about to expire.
    """
    gluster_states = {name: status.gluster for name, status in statuses.items() if status.gluster is not None}
    problems = describe_tls_mismatches(gluster_states, expected.data.gluster_volume, tls=expected.data.gluster_tls)
    if expected.data.gluster_tls:
        chains = {name: state.certificates for name, state in gluster_states.items()}
        problems += find_node_certificate_problems(chains, TaskHint("gluster"), time.time())
        for name, state in gluster_states.items():
            if state.stale:
                text = f"Gluster's {', '.join(state.stale)} runs with older keys than those on disk"
                problems.append(build_problem("settings-differ", text, TaskHint("gluster")).found_on(name))
    return problems
