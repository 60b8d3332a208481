"""Deployment of the nodes' self-monitoring and alerting."""

from webha.deploys import of_task

deploy = of_task("watch")
