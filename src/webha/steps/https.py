"""Install the site's certificate, the status page's password, and the service that orders certificates."""

from collections.abc import Sequence

from webha.apache import files, manifest
from webha.apache.validation import TLS_VALIDATOR
from webha.ground.inventory import Node
from webha.machine import operations as machine
from webha.machine import validation
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.reset.operations import remove_part
from webha.run import context, summary
from webha.secrets.certificates import Certificate, parse_pem_certificates
from webha.secrets.decisions import describe_missing_issuer
from webha.settings.schema import Settings


def read_custom_chain(data: Settings, certificate: str | None) -> Sequence[Certificate]:
    """Return the certificates of ``https = "files"``, and warn if an issuer is missing."""
    if not certificate or data.https != "files":
        return []
    chain = parse_pem_certificates(certificate)
    warning = describe_missing_issuer(chain)
    if warning and context.is_first_node():
        summary.add_deploy_note(warning)
    return chain


def install_credentials(data: Settings, certificate: str | None, custom_chain: Sequence[Certificate]) -> None:
    """Add the operations that install the site's certificate and the pages' passwords, if they are in use."""
    if certificate:
        certificate_file = machine.File(manifest.SITE_CERTIFICATE_PATH, certificate, mode="600")

        validation.validate_config(
            name="Apache: OpenSSL accepts the site's certificate", file=certificate_file, trial=TLS_VALIDATOR
        )

        machine.managed_files(name="Apache: site's key and certificate", files=[certificate_file])

    if uncovered := [name for name, site in data.by_site.items() if files.is_uncovered_staging(site, custom_chain)]:
        machine.managed_files(name="Apache: staging sites' certificate", files=[files.render_staging_certificate(data)])

        summary.add_deploy_note(
            f"https_certificate does not cover the staging site {', '.join(uncovered)}, so browsers warn there. Its "
            "certificate is from secrets/ca.crt."
        )

    if data.status_page:
        machine.managed_files(name="Apache: status page's password", files=[files.render_status_password(data)])

    if passwords := files.render_installer_passwords(data):
        machine.managed_files(name="Apache: password of the web installer", files=passwords)


def configure_acme(data: Settings, nodes: Sequence[Node]) -> None:
    """Add the operations that run the ACME service with ``https = "acme"``, and otherwise remove it."""
    if data.https == "acme":
        acme_unit = build_daemon_unit(
            manifest.ACME_UNIT,
            "acme",
            task="apache",
            description="Order, renew and distribute the site's certificate",
            docroot=data.volume_mount,
        )

        machine.managed_files(name="Apache: ACME service files", files=[*build_program_files(nodes), acme_unit])

        machine.daemon(name="Apache: ACME service", unit=manifest.ACME_UNIT, program="acme")
    else:
        remove_part(name="Apache: unused ACME service removed", part=manifest.ACME_PART)
