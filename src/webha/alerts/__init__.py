"""Deployment of the nodes' self-monitoring and alerting."""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("watch")
