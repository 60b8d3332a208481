"""An operation for the certificate that the nodes order with ``https = "acme"``."""

from collections.abc import Generator, Iterable

from pyinfra.api.command import PyinfraCommand

from webha.ground.conversions import to_tuple
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, run_or_refuse
from webha_node import protocol
from webha_node.acme.renewal import FINGERPRINT_PREFIX
from webha_node.system.hints import TaskHint


@operation()
def renew_certificate(nodes: Iterable[str]) -> Generator[PyinfraCommand]:
    """Order a certificate with a new key now, and wait until all nodes serve it.

    Run it on one node only. It is not idempotent: every call counts against the CA's rate limits. It fails instead of
    giving up a name that the current certificate covers.

    + nodes: names of all nodes in the cluster
    """
    names, runner = to_tuple(nodes), NodeRunner()

    def order_and_wait() -> None:
        lines = "\n".join(runner.call_program_on_all(names, protocol.RenewCertificate()).values()).splitlines()
        fingerprints = [line.removeprefix(FINGERPRINT_PREFIX) for line in lines if line.startswith(FINGERPRINT_PREFIX)]
        if not fingerprints:
            raise ValueError(
                f"no node is active (has the virtual IP), so none can order a certificate: run {TaskHint('status')}"
            )
        runner.call_program_on_all(names, protocol.RenewCertificate(fingerprints[0]))

    yield from run_or_refuse(order_and_wait)
