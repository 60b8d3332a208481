"""Replace the certificate now, for tasks/rotate.py.

Every node gets two requests. With the first, the active node orders and prints the new certificate's fingerprint. With
the second, each node waits until it serves that certificate.
"""

import json
import sys

from webha_node.acme import program
from webha_node.acme.bundle import OpensslError, read_bundle
from webha_node.acme.dehydrated import OrderError
from webha_node.acme.program import Values
from webha_node.protocol import RenewCertificate
from webha_node.system import vip
from webha_node.system.commands import run, wait_until
from webha_node.system.hints import TaskHint
from webha_node.web import apache

FINGERPRINT_PREFIX = "fingerprint "
DISTRIBUTION_TIMEOUT_SECONDS = 90.0


def main(values: Values) -> None:
    """Run the request on standard input."""
    fingerprint = RenewCertificate(**json.load(sys.stdin)).fingerprint
    if run("systemctl", "-q", "is-active", "webha-acme.service").returncode:
        sys.exit(f"webha-acme is not running: run {TaskHint('apache')}")
    if fingerprint:
        if not wait_until(lambda: _is_served(values, fingerprint), DISTRIBUTION_TIMEOUT_SECONDS, 1):
            sys.exit("Apache does not serve the new certificate yet: journalctl -u webha-acme")
    elif vip.is_vip_local(values.vip):
        try:
            print(FINGERPRINT_PREFIX + program.CertificateManager(values).renew_now().fingerprint)
        except (OrderError, OpensslError, OSError) as error:
            sys.exit(f"the certificate was not replaced: {error}")


def _is_served(values: Values, fingerprint: str) -> bool:
    try:
        bundle = read_bundle(program.LOCAL_BUNDLE_PATH)
    except OpensslError:
        return False
    if bundle is None or bundle.fingerprint != fingerprint:
        return False
    try:
        return apache.fetch_served_certificate(values.names.split()[0]) == bundle.der
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)  # A stopped Apache reads the file when it starts.
