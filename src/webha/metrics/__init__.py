"""Deployment of exporters for your own Prometheus server.

The state and decisions modules do not depend on pyinfra.
"""

from webha.deploys import of_task

deploy = of_task("metrics")
