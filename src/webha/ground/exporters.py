"""Debian's Prometheus exporters, defined once for their packages, their ports and their services."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Exporter:
    """A Prometheus exporter; ``command`` is set if its executable is not named after its package."""

    name: str
    port: int
    package: str
    command: str = ""

    @property
    def unit(self) -> str:
        return f"{self.command or self.package}.service"

    @property
    def program(self) -> str:
        return f"/usr/bin/{self.command or self.package}"

    @property
    def process(self) -> str:
        """The process name as the kernel reports it, truncated to 15 characters."""
        return (self.command or self.package)[:15]


NODE_EXPORTER = Exporter("node", 9100, "prometheus-node-exporter")
DATABASE_EXPORTER = Exporter("database", 9104, "prometheus-mysqld-exporter")
WEB_EXPORTER = Exporter("web", 9117, "prometheus-apache-exporter")
CLUSTER_EXPORTER = Exporter("cluster", 9664, "prometheus-hacluster-exporter", "ha_cluster_exporter")
EXPORTERS = (NODE_EXPORTER, DATABASE_EXPORTER, WEB_EXPORTER, CLUSTER_EXPORTER)
