"""The systemd drop-ins that configure Debian's exporter units."""

from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

from webha.ground import render
from webha.ground.exporters import Exporter
from webha.ground.manifest import get_drop_in_path
from webha.machine.operations import File
from webha.metrics.decisions import build_exporter_options, build_service_directives
from webha.metrics.state import DIGEST_VARIABLE


@dataclass(frozen=True)
class ExporterUnit:
    """The desired configuration of an exporter: its unit name, drop-in file and the drop-in's digest.

    The running process has the digest in its environment.
    """

    unit: str
    digest: str = field(repr=False)  # hidden from output, like a file's content
    file: File


def build_exporter_unit(
    exporter: Exporter, *, debian: int, address: str, health_port: int, rights: Any, docroot: str
) -> ExporterUnit:
    """Render the drop-in for an exporter that listens on ``address``.

    ``rights`` are the unit's sandbox settings (see ``webha.programs.rights``).
    """
    text = render.render(
        "metrics/exporter.service.conf.j2",
        exporter=exporter,
        options=build_exporter_options(exporter, debian, address, health_port),
        service=build_service_directives(exporter, debian),
        rights=rights,
        docroot=docroot,
    )
    digest = sha256(text.encode()).hexdigest()
    return ExporterUnit(
        exporter.unit,
        digest,
        File(get_drop_in_path(exporter.unit), f"{text.rstrip()}\nEnvironment={DIGEST_VARIABLE}={digest}\n"),
    )
