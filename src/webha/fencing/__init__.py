"""The fencing layer: a device for each node, with which Pacemaker switches it off."""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("fencing")
