"""Deployment of exporters for your own Prometheus server.

The state and decisions modules do not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("metrics")
