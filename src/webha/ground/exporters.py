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


NODE = Exporter("node", 9100, "prometheus-node-exporter")
DATABASE = Exporter("database", 9104, "prometheus-mysqld-exporter")
WEB = Exporter("web", 9117, "prometheus-apache-exporter")
CLUSTER = Exporter("cluster", 9664, "prometheus-hacluster-exporter", "ha_cluster_exporter")
EXPORTERS = (NODE, DATABASE, WEB, CLUSTER)
